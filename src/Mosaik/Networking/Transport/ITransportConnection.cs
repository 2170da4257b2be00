using System.ComponentModel;
using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport;

/// <summary>A connection to an authenticated peer.</summary>
/// <remarks>
/// Implementations are thread-safe. After the connection has closed, data that had already arrived can still be read.
/// All other operations throw a <see cref="TransportException"/> that contains <see cref="CloseInfo"/>.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ITransportConnection
{
    /// <summary>A number that identifies the connection uniquely within the process.</summary>
    long Id { get; }

    /// <summary>The authenticated id of the peer.</summary>
    PeerId RemoteId { get; }

    /// <summary>The negotiated protocol name (ALPN).</summary>
    string Alpn { get; }

    /// <summary>True if this node initiated the connection.</summary>
    bool IsDialler { get; }

    /// <summary>
    /// The peer's address on the current path. For a relayed path, this is a placeholder and not a real address.
    /// </summary>
    IPEndPoint RemoteEndPoint { get; }

    /// <summary>The current path: either the peer's address or the relay that forwards the traffic.</summary>
    TransportAddress RemoteAddress => new TransportAddress.Ip(RemoteEndPoint);

    /// <summary>The smoothed round-trip time of the current path, or null if it is unknown. Reading it is cheap.</summary>
    TimeSpan? Rtt { get; }

    /// <summary>How the connection was closed, or null while it is open.</summary>
    TransportCloseInfo? CloseInfo { get; }

    /// <summary>Opens a stream. If the peer's stream limit is reached, waits until another stream is allowed.</summary>
    /// <param name="direction">Whether the stream is bidirectional or unidirectional.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>The stream. The peer sees the stream when its first bytes arrive.</returns>
    ValueTask<ITransportStream> OpenStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default);

    /// <summary>Waits for the next stream of the given direction that the peer opens.</summary>
    /// <param name="direction">Whether the stream is bidirectional or unidirectional.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>The stream.</returns>
    ValueTask<ITransportStream> AcceptStreamAsync(
        TransportStreamDirection direction, CancellationToken cancellationToken = default);

    /// <summary>
    /// Raises the number of streams that the peer may have open concurrently. The limit never decreases, and a
    /// transport may enforce its own limit.
    /// </summary>
    /// <param name="direction">Whether the stream is bidirectional or unidirectional.</param>
    /// <param name="count">The number of concurrent streams to allow.</param>
    void AllowStreams(TransportStreamDirection direction, int count)
    {
        // By default, the limit is unchanged.
    }

    /// <summary>
    /// Closes the connection with a code. Unacknowledged data may be lost. Closing a closed connection has no effect.
    /// </summary>
    /// <param name="code">The code.</param>
    /// <param name="reason">A human-readable reason.</param>
    /// <returns>A task that completes when the local side is closed.</returns>
    ValueTask CloseAsync(CloseCode code, string reason);

    /// <summary>
    /// Closes the connection like <see cref="CloseAsync"/>, but does not wait until the close notification has been
    /// sent.
    /// </summary>
    /// <param name="code">The code.</param>
    /// <param name="reason">A human-readable reason.</param>
    void Abort(CloseCode code, string reason);

    /// <summary>Waits until the connection is closed or lost.</summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>How the connection was closed. The task fails only if the token is cancelled.</returns>
    ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default);

    /// <summary>Derives a secret that both peers share, using the TLS exporter (RFC 8446 §7.5).</summary>
    /// <param name="label">The exporter label, 1 to 249 arbitrary bytes.</param>
    /// <param name="context">The exporter context, which can be any bytes.</param>
    /// <param name="output">Receives the secret.</param>
    void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output);
}
