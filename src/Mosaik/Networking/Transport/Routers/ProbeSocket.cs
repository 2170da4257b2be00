using System.Net;
using System.Net.Sockets;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// A lightweight UDP socket for NAT traversal, which opens hundreds of ports and exchanges a few small datagrams on each. Unlike a QUIC
/// socket, it has no thread or large buffers.
/// </summary>
internal sealed class ProbeSocket : IDatagramSocket
{
    private const int MaxDatagramLength = 64;

    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);

    /// <summary>Binds the socket.</summary>
    /// <exception cref="SocketException">The address cannot be bound, or the process is out of sockets.</exception>
    public ProbeSocket(IPEndPoint localEndPoint)
    {
        try
        {
            _socket.Bind(localEndPoint);
            LocalEndPoint = (IPEndPoint)_socket.LocalEndPoint!; // not null after Bind
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    public IPEndPoint LocalEndPoint { get; }

    public int MaxSegments => 1;

    public void Start(IDatagramReceiver receiver) => _ = ReceiveAsync(receiver);

    public DatagramSendResult Send(in OutgoingDatagrams datagrams)
    {
        try
        {
            _socket.SendTo(datagrams.Payload, datagrams.Remote);
            return DatagramSendResult.Sent;
        }
        catch (SocketException)
        {
            return DatagramSendResult.Unreachable;
        }
    }

    public void Dispose() => _socket.Dispose();

    /// <summary>Receives datagrams until the socket is closed.</summary>
    private async Task ReceiveAsync(IDatagramReceiver receiver)
    {
        while (true)
        {
            var buffer = new byte[MaxDatagramLength];
            try
            {
                var result = await _socket.ReceiveFromAsync(buffer.AsMemory(), LocalEndPoint).ConfigureAwait(false);
                receiver.OnReceived(new ReceivedDatagrams(buffer) { Length = result.ReceivedBytes, Remote = (IPEndPoint)result.RemoteEndPoint });
                receiver.OnDrained();
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.ConnectionReset or SocketError.MessageSize)
            {
                // Windows reports a closed port or an oversized datagram this way.
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                return; // closed or failed; losing one of hundreds of ports is harmless
            }
        }
    }
}
