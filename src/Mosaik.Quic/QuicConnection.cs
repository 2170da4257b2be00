using System.Net;
using Mosaik.Quic.Driver;

namespace Mosaik.Quic;

/// <summary>A connection whose handshake is complete: both sides have proved their keys.</summary>
/// <remarks>
/// Thread-safe and cheap. When the connection ends, every pending and later operation fails with a
/// <see cref="QuicException"/> that carries <see cref="QuicCloseInfo"/>, after data that had arrived was read. Disposal
/// closes with code 0 and does not wait for the peer.
/// </remarks>
public sealed class QuicConnection : IAsyncDisposable
{
    private readonly ConnectionDriver _driver;

    internal QuicConnection(ConnectionDriver driver) => _driver = driver;

    /// <summary>What is behind the handle, for tests. Its core may be looked at between turns only.</summary>
    internal ConnectionDriver Driver => _driver;

    /// <summary>A number that no other connection of this process has.</summary>
    public long Id => _driver.Id;

    /// <summary>True if this side dialled.</summary>
    public bool IsClient => _driver.IsClient;

    /// <summary>The 32-byte public key the peer has proved.</summary>
    public ReadOnlyMemory<byte> PeerKey => _driver.PeerKey;

    /// <summary>The protocol both sides agreed on.</summary>
    public string Alpn => _driver.Alpn;

    /// <summary>The peer's address on the path in use; it changes when either side moves.</summary>
    public IPEndPoint RemoteEndPoint => _driver.RemoteEndPoint;

    /// <summary>
    /// How often in a row the peer has not answered in time on the path in use (probe timeouts, RFC 9002 §6.2); each takes twice
    /// as long as the one before. 0 while the path works. A silent path is noticed when something is sent, at the latest by
    /// <see cref="QuicOptions.KeepAliveInterval"/>.
    /// </summary>
    public int UnansweredProbes => _driver.UnansweredProbes;

    /// <summary>The smoothed round-trip time of the path in use, sampled at most every 250 ms.</summary>
    public TimeSpan SmoothedRtt => _driver.SmoothedRtt;

    /// <summary>How the connection ended; null while it lives.</summary>
    public QuicCloseInfo? CloseInfo => _driver.CloseInfo;

    /// <summary>Completes when the connection has ended, with the reason. Any number may wait.</summary>
    public ValueTask<QuicCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) =>
        _driver.WaitClosedAsync(cancellationToken);

    /// <summary>
    /// Goes on at another address of the same peer, if it answers there. Until then everything stays on the path in use, and
    /// nothing is lost by the attempt, nor by the move.
    /// </summary>
    /// <remarks>
    /// <para>
    /// Three challenges are sent within 3 s, and an answer is waited for until 7 s have passed, longer if the path in use is
    /// slow. A new path begins with its own congestion window, round-trip time and datagram size. To return to the address
    /// before, move there.
    /// </para>
    /// <para>
    /// A connection with several paths (<see cref="QuicOptions.IsRelayed"/>) sends nine small challenges within 7 s and opens a new
    /// path. It gives up all others but a relayed one behind a direct one, and leaves a relay again by itself when it can.
    /// </para>
    /// <para>One attempt at a time: another one ends it. The address may be one that only the endpoint's socket understands.</para>
    /// </remarks>
    /// <param name="remote">Where the peer may be reached, too.</param>
    /// <param name="cancellationToken">Gives the attempt up.</param>
    /// <returns>Whether the connection is at this address; false if nobody answered, or the peer allows no moves.</returns>
    /// <exception cref="InvalidOperationException">The peer has dialled: only it can move.</exception>
    /// <exception cref="QuicException">The connection has ended.</exception>
    public ValueTask<bool> TryMoveAsync(IPEndPoint remote, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(remote);
        return _driver.TryMoveAsync(remote, cancellationToken);
    }

    /// <summary>
    /// Completes as soon as the peer has not answered so often in a row (<see cref="UnansweredProbes"/>): a reason to look for
    /// another path. Any number may wait.
    /// </summary>
    /// <exception cref="QuicException">The connection has ended.</exception>
    public ValueTask WaitSilentAsync(int unansweredProbes = 3, CancellationToken cancellationToken = default) =>
        _driver.WaitSilentAsync(unansweredProbes, cancellationToken);

    /// <summary>
    /// Opens a stream; waits while the peer's limit of concurrent streams is reached, first come first served.
    /// </summary>
    /// <remarks>The peer hears of the stream with the first bytes written to it.</remarks>
    public ValueTask<QuicStream> OpenStreamAsync(
        QuicStreamDirection direction, CancellationToken cancellationToken = default) =>
        _driver.OpenStreamAsync(direction, cancellationToken);

    /// <summary>
    /// The next stream of one direction the peer has opened. Any number may wait, first come first served.
    /// </summary>
    public ValueTask<QuicStream> AcceptStreamAsync(
        QuicStreamDirection direction, CancellationToken cancellationToken = default) =>
        _driver.AcceptStreamAsync(direction, cancellationToken);

    /// <summary>Lets the peer have more streams open on this connection than the options allow on all. The limit never falls.</summary>
    /// <param name="direction">Who sends.</param>
    /// <param name="count">How many at a time.</param>
    public void AllowStreams(QuicStreamDirection direction, int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        _driver.AllowStreams(direction, count);
    }

    /// <summary>
    /// Bytes of the largest datagram that can be sent now: it follows the path. 0 if this side or the peer wants none
    /// (<see cref="QuicOptions.DatagramQueueLength"/>).
    /// </summary>
    public int MaxDatagramLength => _driver.MaxDatagramLength;

    /// <summary>
    /// Datagrams of both directions that were dropped on this side: too many waited, or the path became too narrow. What the
    /// network lost is not among them.
    /// </summary>
    public long DroppedDatagrams => _driver.DroppedDatagrams;

    /// <summary>
    /// Sends a datagram (RFC 9221): encrypted like a stream and under the same congestion control, but only once, whether it
    /// arrives or not, and in no order. When too many wait, the oldest of them is dropped.
    /// </summary>
    /// <returns>False if it is longer than <see cref="MaxDatagramLength"/>, or the connection has ended.</returns>
    public bool TrySendDatagram(ReadOnlySpan<byte> datagram) => _driver.TrySendDatagram(datagram);

    /// <summary>The next datagram of the peer. Any number may wait, first come first served.</summary>
    /// <exception cref="InvalidOperationException"><see cref="QuicOptions.DatagramQueueLength"/> is 0.</exception>
    /// <exception cref="QuicException">The connection has ended, and all that had arrived was received.</exception>
    public ValueTask<byte[]> ReceiveDatagramAsync(CancellationToken cancellationToken = default) =>
        _driver.ReceiveDatagramAsync(cancellationToken);

    /// <summary>
    /// Closes with an application code; completes when the close packet has been handed to the network. Data not yet
    /// acknowledged may be lost: <see cref="QuicStream.WaitAllAcknowledgedAsync"/> comes first where that matters.
    /// Closing a closed connection does nothing.
    /// </summary>
    public ValueTask CloseAsync(ulong code, string reason = "") => _driver.CloseAsync(code, reason);

    /// <summary>Like <see cref="CloseAsync"/>, without waiting for the packet to leave.</summary>
    public void Abort(ulong code = 0, string reason = "") => _driver.Abort(code, reason);

    /// <summary>Derives a secret from the handshake, equal on both sides (RFC 8446 §7.5).</summary>
    /// <param name="label">1 to 249 bytes, not necessarily text.</param>
    /// <param name="context">Any bytes; empty and absent are the same.</param>
    /// <param name="output">Receives the secret.</param>
    /// <exception cref="ArgumentException">A length is out of range.</exception>
    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        _driver.ExportKeyingMaterial(label, context, output);

    /// <summary>Closes with code 0 and an empty reason, and waits until the close packet has left.</summary>
    public ValueTask DisposeAsync() => _driver.CloseAsync(0, "");
}
