using System.Net;
using System.Net.Sockets;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>A simulated host on an <see cref="InMemoryDatagramNetwork"/>.</summary>
public sealed class InMemoryHost
{
    private const int FirstPort = 40_000;

    private readonly InMemoryDatagramNetwork _network;
    private readonly List<InMemorySocket> _sockets = [];
    private int _nextPort = FirstPort;

    internal InMemoryHost(InMemoryDatagramNetwork network, IPAddress address)
    {
        _network = network;
        Address = address;
    }

    /// <summary>The host's IP address.</summary>
    public IPAddress Address { get; }

    /// <summary>Opens a socket on this host. Use this method as a node's socket factory.</summary>
    /// <param name="endPoint">A wildcard address or the host's own address. Port 0 selects a free port.</param>
    /// <returns>The socket.</returns>
    /// <exception cref="SocketException">The address does not belong to this host, or the port is in use.</exception>
    public IDatagramSocket OpenSocket(IPEndPoint endPoint)
    {
        ArgumentNullException.ThrowIfNull(endPoint);
        var isWildcard = endPoint.Address.Equals(IPAddress.Any) || endPoint.Address.Equals(IPAddress.IPv6Any);
        if (!isWildcard && !endPoint.Address.Equals(Address))
            throw new SocketException((int)SocketError.AddressNotAvailable);
        while (true)
        {
            var localEndPoint = new IPEndPoint(Address, endPoint.Port == 0 ? _nextPort++ : endPoint.Port);
            var socket = new InMemorySocket(_network, localEndPoint);
            if (_network.TryBind(localEndPoint, socket))
            {
                _sockets.Add(socket);
                return socket;
            }

            if (endPoint.Port != 0)
                throw new SocketException((int)SocketError.AddressAlreadyInUse);
        }
    }

    /// <summary>
    /// Simulates a power failure. The host stops sending and receiving, and its peers are not notified.
    /// </summary>
    public void Crash()
    {
        foreach (var socket in _sockets)
            socket.Dispose();
        _sockets.Clear();
    }

    /// <summary>Simulates NAT rebinding: all sockets of the host appear under new ports.</summary>
    public void Rebind()
    {
        foreach (var socket in _sockets)
        {
            while (!socket.TryMoveTo(new IPEndPoint(Address, _nextPort)))
                _nextPort++;
            _nextPort++;
        }
    }
}
