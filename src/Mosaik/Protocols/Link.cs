using System.Runtime.CompilerServices;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;

namespace Mosaik.Protocols;

/// <summary>
/// A typed point-to-point link to one peer. It delivers messages reliably and in order over a dedicated encrypted
/// connection.
/// </summary>
/// <remarks>
/// Any number of tasks can send concurrently, but only one can receive at a time. Links apply backpressure: if the peer
/// stops reading, sends wait. Cancelling a partly sent message or a pending receive closes the link with
/// <see cref="CloseCode.Cancelled"/>, because the two sides would be out of sync.
/// </remarks>
/// <typeparam name="TSend">The type of the messages that this node sends.</typeparam>
/// <typeparam name="TReceive">The type of the messages that the peer sends.</typeparam>
public sealed class Link<TSend, TReceive> : IAsyncDisposable
{
    private const ulong MinApplicationCode = 200, MaxCode = (1UL << 62) - 1;

    private readonly SynchronizedLink _link;
    private readonly MessageCodec<TSend> _sendCodec;
    private readonly MessageCodec<TReceive> _receiveCodec;

    internal Link(SynchronizedLink link, MessageCodec<TSend> sendCodec, MessageCodec<TReceive> receiveCodec) =>
        (_link, _sendCodec, _receiveCodec) = (link, sendCodec, receiveCodec);

    /// <summary>The authenticated id of the peer. Use it to look up the peer's tags in the catalog.</summary>
    public PeerId PeerId => _link.Connection.RemoteId;

    /// <summary>The smoothed round-trip time; null if unknown.</summary>
    public TimeSpan? Rtt => _link.Connection.Rtt;

    /// <summary>
    /// A task that completes when the link is closed, with the side that closed it, the code and the reason. The task
    /// never fails.
    /// </summary>
    public Task<TransportCloseInfo> Closed
    {
        get
        {
            // A task for each read would retain a waiter for each poll. The one task completes only when the scheduler has run its waiter.
            field ??= _link.Connection.WaitClosedAsync().AsTask();
            return !field.IsCompleted && _link.Connection.CloseInfo is { } info ? Task.FromResult(info) : field;
        }
    }

    /// <summary>Sends a message. Waits while too much data is in flight (backpressure).</summary>
    /// <param name="message">The message.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A task that completes when the message is queued for sending, not when the peer has received it.</returns>
    /// <exception cref="LinkException">
    /// The link is closed, or the message is too large or cannot be encoded. A rejected message leaves the link open.
    /// </exception>
    public ValueTask SendAsync(TSend message, CancellationToken cancellationToken = default) =>
        _link.SendAsync(message, _sendCodec, cancellationToken);

    /// <summary>Receives the next message. Messages that arrived before the link was closed are still delivered.</summary>
    /// <param name="cancellationToken">A token that cancels the wait and closes the link.</param>
    /// <returns>The message.</returns>
    /// <exception cref="LinkException">
    /// The link is closed. <see cref="LinkException.RemoteCode"/> has the peer's close code.
    /// </exception>
    /// <exception cref="InvalidOperationException">Another task is receiving.</exception>
    public ValueTask<TReceive> ReceiveAsync(CancellationToken cancellationToken = default) =>
        _link.ReceiveAsync(_receiveCodec, cancellationToken);

    /// <summary>
    /// Receives messages until the peer closes the link with <see cref="CloseCode.Success"/>, or this node closes it
    /// gracefully.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the enumeration and closes the link.</param>
    /// <returns>
    /// The messages. The enumeration throws <see cref="LinkException"/> if the link is closed in any other way.
    /// </returns>
    public async IAsyncEnumerable<TReceive> ReadAllAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (true)
        {
            TReceive message;
            try
            {
                message = await ReceiveAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (LinkException error) when (_link.IsGracefulClose(error))
            {
                yield break;
            }

            yield return message;
        }
    }

    /// <summary>
    /// Waits until the peer has received all sent messages, and then closes the link. Has no effect on a closed link.
    /// </summary>
    /// <param name="code"><see cref="CloseCode.Success"/>, or an application-defined code of 200 or above.</param>
    /// <param name="reason">A human-readable reason for the peer. It is truncated to 256 bytes.</param>
    /// <returns>
    /// True if the peer's node has received all sent messages. False if the link was already closed, or if the messages
    /// were not received within <see cref="ProtocolDefinition{TRequest, TResponse}.DrainTimeout"/>. After a timeout,
    /// <see cref="CloseCode.Cancelled"/> is sent instead of <see cref="CloseCode.Success"/>.
    /// </returns>
    public ValueTask<bool> CloseAsync(CloseCode code, string reason = "")
    {
        ArgumentNullException.ThrowIfNull(reason);
        if (code.Value is < MinApplicationCode or > MaxCode)
            throw new ArgumentOutOfRangeException(nameof(code), code.Value, "An application close code must be between 200 and 2^62 - 1.");
        return _link.CloseAsync(code, reason);
    }

    /// <summary>Closes the link with <see cref="CloseCode.Success"/>, unless it is already closed. Never throws.</summary>
    /// <returns>A task that completes when the link is closed.</returns>
    public ValueTask DisposeAsync() => _link.DisposeAsync();
}
