using System.Net;
using Mosaik.Quic.Driver;

namespace Mosaik.Quic;

/// <summary>An established QUIC connection, in which both sides have authenticated with their keys.</summary>
/// <remarks>
/// This class is thread-safe and lightweight. After the connection closes, data that was already received can still be
/// read. All other pending and later operations fail with a <see cref="QuicException"/> that carries the
/// <see cref="QuicCloseInfo"/>. Disposing closes the connection with code 0 and does not wait for the peer.
/// </remarks>
public sealed class QuicConnection : IAsyncDisposable
{
    private readonly ConnectionDriver _driver;

    internal QuicConnection(ConnectionDriver driver) => _driver = driver;

    /// <summary>The underlying driver. Tests may inspect the driver's protocol state only while the event loop is not running.</summary>
    internal ConnectionDriver Driver => _driver;

    /// <summary>
    /// Called on the event loop when an ICMP "port unreachable" message arrives for the current path. The connection stays open.
    /// </summary>
    internal Action? PortUnreachableCallback { get; set; }

    /// <summary>An id that is unique among the connections of this process.</summary>
    public long Id => _driver.Id;

    /// <summary>Whether this side initiated the connection.</summary>
    public bool IsClient => _driver.IsClient;

    /// <summary>The peer's authenticated 32-byte public key.</summary>
    public ReadOnlyMemory<byte> PeerKey => _driver.PeerKey;

    /// <summary>The negotiated application protocol (ALPN).</summary>
    public string Alpn => _driver.Alpn;

    /// <summary>The peer's address on the current path. It changes when either side migrates the connection.</summary>
    public IPEndPoint RemoteEndPoint => _driver.RemoteEndPoint;

    /// <summary>
    /// The number of consecutive probe timeouts on the current path (RFC 9002 §6.2), or 0 while the path works. Each
    /// timeout is twice as long as the previous one. An unresponsive path is detected only when something is sent, at
    /// the latest after <see cref="QuicOptions.KeepAliveInterval"/>.
    /// </summary>
    public int UnansweredProbes => _driver.ProbeTimeoutCount;

    /// <summary>The smoothed round-trip time of the current path, sampled at most every 250 ms.</summary>
    public TimeSpan SmoothedRtt => _driver.SmoothedRtt;

    /// <summary>The shortest round-trip time of the current path, or null before the first sample.</summary>
    internal TimeSpan? MinRtt => _driver.MinRtt;

    /// <summary>The number of packets that the peer has acknowledged, and the number of stream bytes that it has sent.</summary>
    internal (long Acknowledgements, long ReceivedBytes) Counters => _driver.Counters;

    /// <summary>The number of stream bytes that the peer has acknowledged or sent.</summary>
    internal long TransferredBytes => _driver.TransferredBytes;

    /// <summary>Sends a PING frame, which the peer acknowledges.</summary>
    internal void Ping() => _driver.Ping();

    /// <summary>The reason why the connection closed, or null while it is open.</summary>
    public QuicCloseInfo? CloseInfo => _driver.CloseInfo;

    /// <summary>
    /// Waits until the connection closes, and returns the reason. Multiple callers may wait concurrently.
    /// </summary>
    public ValueTask<QuicCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) =>
        _driver.WaitClosedAsync(cancellationToken);

    /// <summary>
    /// Tries to migrate the connection to another address of the same peer. Traffic stays on the current path until the
    /// peer responds at the new address. Neither the attempt nor the migration loses data.
    /// </summary>
    /// <remarks>
    /// <para>The method sends three path challenges within 3 s and waits up to 7 s for a response, or longer if the current path is slow. A
    /// new path starts with its own congestion window, round-trip time and datagram size. To return to the previous address, call the
    /// method again with that address.</para> <para>A multipath connection (see <see cref="QuicOptions.IsRelayed"/>) instead sends nine
    /// small challenges within 7 s, opens a new path, and then abandons its other paths. If the new path is direct, the relayed path stays
    /// open as a backup. A multipath connection also switches from a relay to a direct path automatically whenever possible.</para>
    /// <para>Only one attempt runs at a time, and a new call ends the previous attempt. The address may be a virtual address that only the
    /// endpoint's socket implementation can resolve.</para>
    /// </remarks>
    /// <param name="remote">Another address at which the peer may be reachable.</param>
    /// <param name="cancellationToken">Cancels the attempt.</param>
    /// <returns>
    /// True if the connection now uses the address; false if there was no response or the peer does not allow
    /// migration.
    /// </returns>
    /// <exception cref="InvalidOperationException">
    /// This is the server side. Only the client can migrate a connection.
    /// </exception>
    /// <exception cref="QuicException">The connection is closed.</exception>
    public ValueTask<bool> TryMoveAsync(IPEndPoint remote, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(remote);
        return _driver.TryMigrateAsync(remote, cancellationToken);
    }

    /// <summary>
    /// Waits until the current path becomes unresponsive, meaning that <see cref="UnansweredProbes"/> reaches the given count. The caller
    /// can then look for another path. Multiple callers may wait concurrently.
    /// </summary>
    /// <exception cref="QuicException">The connection is closed.</exception>
    public ValueTask WaitSilentAsync(int unansweredProbes = 3, CancellationToken cancellationToken = default) =>
        _driver.WaitUnresponsiveAsync(unansweredProbes, cancellationToken);

    /// <summary>
    /// Opens a stream. While the peer's limit of concurrent streams is reached, callers wait in first-in, first-out
    /// order.
    /// </summary>
    /// <remarks>The peer learns of the stream when the first bytes are written to it.</remarks>
    public ValueTask<QuicStream> OpenStreamAsync(
        QuicStreamDirection direction, CancellationToken cancellationToken = default) =>
        _driver.OpenStreamAsync(direction, cancellationToken);

    /// <summary>
    /// Accepts the next stream of the given direction that the peer opened. Concurrent callers are served in first-in,
    /// first-out order.
    /// </summary>
    public ValueTask<QuicStream> AcceptStreamAsync(
        QuicStreamDirection direction, CancellationToken cancellationToken = default) =>
        _driver.AcceptStreamAsync(direction, cancellationToken);

    /// <summary>
    /// Allows the peer to open more concurrent streams on this connection than the endpoint's default. The limit is never lowered.
    /// </summary>
    /// <param name="direction">The type of stream that the limit applies to.</param>
    /// <param name="count">The maximum number of concurrent streams.</param>
    public void AllowStreams(QuicStreamDirection direction, int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        _driver.RaiseStreamLimit(direction, count);
    }

    /// <summary>
    /// The size in bytes of the largest datagram that the current path can carry. It is 0 if either side has disabled
    /// datagrams (see <see cref="QuicOptions.DatagramQueueLength"/>).
    /// </summary>
    public int MaxDatagramLength => _driver.MaxDatagramLength;

    /// <summary>
    /// The number of incoming and outgoing datagrams that this side dropped because a queue was full or the path MTU
    /// decreased. It does not include datagrams lost in the network.
    /// </summary>
    public long DroppedDatagrams => _driver.DroppedDatagrams;

    /// <summary>
    /// Sends an unreliable, unordered datagram (RFC 9221). Datagrams are encrypted and congestion-controlled like
    /// streams, but are never retransmitted. If the send queue is full, the oldest datagram is dropped.
    /// </summary>
    /// <returns>
    /// False if the datagram is longer than <see cref="MaxDatagramLength"/> or the connection is closed.
    /// </returns>
    public bool TrySendDatagram(ReadOnlySpan<byte> datagram) => _driver.TrySendDatagram(datagram);

    /// <summary>
    /// Receives the next datagram from the peer. Concurrent callers are served in first-in, first-out order.
    /// </summary>
    /// <exception cref="InvalidOperationException"><see cref="QuicOptions.DatagramQueueLength"/> is 0.</exception>
    /// <exception cref="QuicException">The connection is closed, and all received datagrams have been read.</exception>
    public ValueTask<byte[]> ReceiveDatagramAsync(CancellationToken cancellationToken = default) =>
        _driver.ReceiveDatagramAsync(cancellationToken);

    /// <summary>
    /// Closes the connection with an application code, and completes when the close packet has been sent.
    /// Unacknowledged data may be lost; to prevent that, call <see cref="QuicStream.WaitAllAcknowledgedAsync"/> first.
    /// Closing a closed connection has no effect.
    /// </summary>
    public ValueTask CloseAsync(ulong code, string reason = "") => _driver.CloseAsync(code, reason);

    /// <summary>
    /// Closes the connection like <see cref="CloseAsync"/>, but does not wait until the close packet is sent.
    /// </summary>
    public void Abort(ulong code = 0, string reason = "") => _driver.Abort(code, reason);

    /// <summary>Derives a secret from the TLS handshake that is identical on both sides (RFC 8446 §7.5).</summary>
    /// <param name="label">The exporter label: 1 to 249 arbitrary bytes.</param>
    /// <param name="context">Arbitrary context bytes. An empty context is equivalent to no context.</param>
    /// <param name="output">Receives the secret.</param>
    /// <exception cref="ArgumentException">A length is out of range.</exception>
    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        _driver.ExportKeyingMaterial(label, context, output);

    /// <summary>
    /// Closes the connection with code 0 and an empty reason, and waits until the close packet is sent.
    /// </summary>
    public ValueTask DisposeAsync() => _driver.CloseAsync(0, "");
}
