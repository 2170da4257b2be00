using System.Net;
using System.Net.Sockets;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Tells a process that has ended from one that is cut off: its host says that nobody has the port. Only a connected socket hears that, and
/// those of QUIC are not.
/// </summary>
internal static class PortKnock
{
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(700);

    /// <summary>Sends one byte, which a node would ignore. False also where nothing is known.</summary>
    public static async Task<bool> IsClosedAsync(IPEndPoint port, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(Patience, TimeProvider.System);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        try
        {
#pragma warning disable RS0030 // see the summary; simulated nodes do not knock
            using var socket = new Socket(port.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            await socket.ConnectAsync(port, end.Token).ConfigureAwait(false);
            await socket.SendAsync(new byte[1], end.Token).ConfigureAwait(false);
            await socket.ReceiveAsync(new byte[1], end.Token).ConfigureAwait(false);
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
