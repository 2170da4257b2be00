using System.Net;
using System.Net.Sockets;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Tells a process that has ended from one that is cut off: its host says that nobody has the port. Only a connected socket hears that, and
/// those of QUIC are not.
/// </summary>
internal static class PortKnock
{
    /// <summary>Linux says it once a second to each host, to whoever asks first; and connections to the dead ask too.</summary>
    private const int Knocks = 40;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Sends single bytes, which a node ignores, for some seconds. False also where nothing is known.</summary>
    /// <param name="port">Where the node was.</param>
    /// <param name="isOpenQuestion">Whether the answer is still wanted.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task<bool> IsClosedAsync(IPEndPoint port, Func<bool> isOpenQuestion, CancellationToken cancellationToken)
    {
        try
        {
#pragma warning disable RS0030 // see the summary; simulated nodes do not knock
            using var socket = new Socket(port.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            await socket.ConnectAsync(port, cancellationToken).ConfigureAwait(false);
            for (var i = 0; i < Knocks && isOpenQuestion(); i++)
            {
                await socket.SendAsync(new byte[1], cancellationToken).ConfigureAwait(false);
                await Task.Delay(Pause, TimeProvider.System, cancellationToken).ConfigureAwait(false);
                if (socket.Poll(0, SelectMode.SelectRead))
                    await socket.ReceiveAsync(new byte[1], cancellationToken).ConfigureAwait(false); // where the next send would not tell it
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
