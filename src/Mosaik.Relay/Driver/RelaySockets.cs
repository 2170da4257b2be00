using System.Net;
using System.Net.Sockets;

namespace Mosaik.Relay.Driver;

/// <summary>Binds the relay's sockets, in dual-stack mode where possible.</summary>
internal static class RelaySockets
{
    /// <summary>Selects the address to bind. The IPv6 wildcard becomes dual-stack, or falls back to IPv4 on a host without IPv6.</summary>
    /// <param name="endPoint">The configured endpoint.</param>
    /// <param name="allEndPoints">All configured endpoints. If an IPv4 endpoint uses the same port, the wildcard stays IPv6-only.</param>
    /// <returns>The endpoint to bind, and whether it is dual-stack.</returns>
    public static (IPEndPoint Local, bool IsDual) SelectBindEndPoint(IPEndPoint endPoint, IEnumerable<IPEndPoint> allEndPoints)
    {
        var isDualStack = endPoint.Address.Equals(IPAddress.IPv6Any)
            && !allEndPoints.Any(e => e.AddressFamily == AddressFamily.InterNetwork && e.Port == endPoint.Port && e.Port != 0);
        return isDualStack && !Socket.OSSupportsIPv6 ? (new IPEndPoint(IPAddress.Any, endPoint.Port), false) : (endPoint, isDualStack);
    }

    /// <summary>Creates and binds a TCP socket.</summary>
    /// <inheritdoc cref="SelectBindEndPoint"/>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public static Socket Bind(IPEndPoint endPoint, IEnumerable<IPEndPoint> allEndPoints)
    {
        var (local, isDualStack) = SelectBindEndPoint(endPoint, allEndPoints);
        var socket = new Socket(local.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (local.AddressFamily == AddressFamily.InterNetworkV6)
                socket.DualMode = isDualStack;
            socket.Bind(local);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
