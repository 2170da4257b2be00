using System.Net;
using System.Net.Sockets;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Distinguishes an exited process from an unreachable one by the ICMP "port unreachable" error of its host. Only a connected UDP socket
/// receives that error, and the QUIC sockets are not connected.
/// </summary>
internal static class ClosedPortProbe
{
    /// <summary>
    /// Many probes are needed: Linux sends each host one such error per second, and connections to the exited process compete for it.
    /// </summary>
    private const int MaxProbes = 40;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Sends one-byte datagrams, which a node ignores, for a few seconds. Returns false if the port is open or the result is inconclusive.
    /// </summary>
    /// <param name="port">The node's last known address.</param>
    /// <param name="isStillNeeded">Whether the result is still needed.</param>
    /// <param name="cancellationToken">Stops the probe.</param>
    public static async Task<bool> IsClosedAsync(IPEndPoint port, Func<bool> isStillNeeded, CancellationToken cancellationToken)
    {
        try
        {
#pragma warning disable RS0030 // needs a connected socket; simulated nodes do not probe
            using var socket = new Socket(port.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            await socket.ConnectAsync(port, cancellationToken).ConfigureAwait(false);
            for (var i = 0; i < MaxProbes && isStillNeeded(); i++)
            {
                await socket.SendAsync(new byte[1], cancellationToken).ConfigureAwait(false);
                await Task.Delay(ProbeInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
                if (socket.Poll(0, SelectMode.SelectRead))
                    await socket.ReceiveAsync(new byte[1], cancellationToken).ConfigureAwait(false); // throws the error on systems where the next send would not
            }
#pragma warning restore RS0030

            return false;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode is SocketError.ConnectionRefused or SocketError.ConnectionReset; // the latter on Windows
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
