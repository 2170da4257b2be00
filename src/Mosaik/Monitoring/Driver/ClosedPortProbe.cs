using System.Net;
using System.Net.Sockets;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Detects whether a peer's process has exited, as opposed to being unreachable. After the process exits, its host responds to datagrams
/// with ICMP "port unreachable". The probe uses its own socket, because only connected UDP sockets receive that error and the QUIC sockets
/// are not connected.
/// </summary>
internal static class ClosedPortProbe
{
    /// <summary>
    /// The maximum number of datagrams to send. Linux rate-limits ICMP errors to one per second for each destination host, and QUIC traffic
    /// to the exited process uses up the same limit. Many attempts may therefore be needed.
    /// </summary>
    private const int MaxProbes = 40;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Probes the port for a few seconds with one-byte datagrams, which a running node ignores. Returns true if the port is closed, and
    /// false if it is open or the result is inconclusive.
    /// </summary>
    public static async Task<bool> IsClosedAsync(IPEndPoint endPoint, Func<bool> isStillNeeded, CancellationToken cancellationToken)
    {
        try
        {
#pragma warning disable RS0030 // needs a connected socket; simulated nodes do not probe
            using var socket = new Socket(endPoint.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            await socket.ConnectAsync(endPoint, cancellationToken).ConfigureAwait(false);
            for (var i = 0; i < MaxProbes && isStillNeeded(); i++)
            {
                await socket.SendAsync(new byte[1], cancellationToken).ConfigureAwait(false);
                await Task.Delay(ProbeInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
                if (socket.Poll(0, SelectMode.SelectRead))
                    await socket.ReceiveAsync(new byte[1], cancellationToken).ConfigureAwait(false); // some systems report the error only here
            }
#pragma warning restore RS0030

            return false;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode is SocketError.ConnectionRefused or SocketError.ConnectionReset; // Windows uses ConnectionReset
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
