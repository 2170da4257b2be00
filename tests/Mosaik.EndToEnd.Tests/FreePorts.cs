using System.Net;
using System.Net.Sockets;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Finds unused ports for samples that need fixed ports, and for unreachable peers.</summary>
internal static class FreePorts
{
    /// <summary>Returns a TCP port that is followed by <paramref name="count"/> free ports, all below the ephemeral range.</summary>
    public static int Tcp(int count) => Find(SocketType.Stream, ProtocolType.Tcp, count);

    /// <summary>Like <see cref="Tcp"/>, for UDP.</summary>
    public static int Udp(int count) => Find(SocketType.Dgram, ProtocolType.Udp, count);

    /// <summary>A UDP socket on loopback that never answers; its address is its <see cref="Socket.LocalEndPoint"/>.</summary>
    public static Socket Silent(int port = 0)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        return socket;
    }

    private static int Find(SocketType type, ProtocolType protocol, int count)
    {
        while (true)
        {
            var port = Random.Shared.Next(10_000, 32_000);
            try
            {
                for (var i = 1; i <= count; i++)
                {
                    using var socket = new Socket(AddressFamily.InterNetwork, type, protocol);
                    socket.Bind(new IPEndPoint(IPAddress.Loopback, port + i));
                }

                return port;
            }
            catch (SocketException)
            {
                // A port is in use, so try another range.
            }
        }
    }
}
