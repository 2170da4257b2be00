using System.Runtime.CompilerServices;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;

namespace Mosaik.Protocols;

/// <summary>Messages to and from one peer, complete and in order, on an encrypted connection of their own.</summary>
/// <remarks>
/// Any number of tasks may send while one receives. Who does not receive holds up the sender. Cancelling a message that is under
/// way, or the wait for one, closes the link with <see cref="CloseCode.Cancelled"/>: its ends would be out of step.
/// </remarks>
/// <typeparam name="TSend">What this end sends.</typeparam>
/// <typeparam name="TReceive">What the peer sends.</typeparam>
public sealed class Link<TSend, TReceive> : IAsyncDisposable
{
    private const ulong FirstOwnCode = 200, LastCode = (1UL << 62) - 1;

    private readonly OpenLink _link;
    private readonly MessageCodec<TSend> _outgoing;
    private readonly MessageCodec<TReceive> _incoming;

    internal Link(OpenLink link, MessageCodec<TSend> outgoing, MessageCodec<TReceive> incoming) =>
        (_link, _outgoing, _incoming) = (link, outgoing, incoming);

    /// <summary>The peer, which has proved that it is this one. Its tags are in the catalog.</summary>
    public PeerId PeerId => _link.Connection.RemoteId;

    /// <summary>The smoothed round-trip time; null if unknown.</summary>
    public TimeSpan? Rtt => _link.Connection.Rtt;

    /// <summary>Completes when the link has ended, and tells who has closed it, with which code and reason. Never fails.</summary>
    public Task<TransportCloseInfo> Closed => _link.Connection.WaitClosedAsync().AsTask();

    /// <summary>Sends a message; waits while too much is under way.</summary>
    /// <param name="message">The message.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>A task that completes when the message is taken over, not when it has arrived.</returns>
    /// <exception cref="LinkException">The link has ended; or the message is too large or has no encoding, and the link stays.</exception>
    public ValueTask SendAsync(TSend message, CancellationToken cancellationToken = default) =>
        _link.SendAsync(message, _outgoing, cancellationToken);

    /// <summary>The next message. What had arrived before the link ended is received first.</summary>
    /// <param name="cancellationToken">Ends the wait, and the link.</param>
    /// <returns>The message.</returns>
    /// <exception cref="LinkException">The link has ended; <see cref="LinkException.RemoteCode"/> is the peer's code.</exception>
    /// <exception cref="InvalidOperationException">Another task is receiving.</exception>
    public ValueTask<TReceive> ReceiveAsync(CancellationToken cancellationToken = default) =>
        _link.ReceiveAsync(_incoming, cancellationToken);

    /// <summary>All messages, until the peer closes with <see cref="CloseCode.Success"/>, or this end is closed in order.</summary>
    /// <param name="cancellationToken">Ends the enumeration, and the link.</param>
    /// <returns>The messages. The enumeration throws <see cref="LinkException"/> at any other end.</returns>
    public async IAsyncEnumerable<TReceive> ReadAllAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (true)
        {
            TReceive message;
            try
            {
                message = await ReceiveAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (LinkException end) when (_link.IsOrderly(end))
            {
                yield break;
            }

            yield return message;
        }
    }

    /// <summary>Waits until the peer has all that was sent, and closes. A link that has ended stays as it is.</summary>
    /// <param name="code"><see cref="CloseCode.Success"/>, or a code of the application: from 200 on.</param>
    /// <param name="reason">For people at the other end; cut off after 256 bytes.</param>
    /// <returns>
    /// Whether the peer's node has all that was sent. If it has not within
    /// <see cref="ProtocolDefinition{TRequest, TResponse}.DrainTimeout"/>, a success is closed as <see cref="CloseCode.Cancelled"/>.
    /// False too if the link had ended before.
    /// </returns>
    public ValueTask<bool> CloseAsync(CloseCode code, string reason = "")
    {
        ArgumentNullException.ThrowIfNull(reason);
        if (code.Value is < FirstOwnCode or > LastCode)
            throw new ArgumentOutOfRangeException(nameof(code), code.Value, "An application close code must be between 200 and 2^62 - 1.");
        return _link.CloseAsync(code, reason);
    }

    /// <summary>Closes with <see cref="CloseCode.Success"/>, unless the link has ended. Never throws.</summary>
    /// <returns>A task for that.</returns>
    public ValueTask DisposeAsync() => _link.DisposeAsync();
}
