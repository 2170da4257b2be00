using System.Threading.Channels;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Broadcasting;

namespace Mosaik.Streams;

/// <summary>One node's part in a conversation of all: it sends to the others, and hears them. It does not hear itself.</summary>
/// <remarks>
/// <para>Each node's datums arrive in the order in which it sent them, and once; those of two nodes may arrive in different orders at
/// two others. What is said while a node is out of reach arrives late, or a <see cref="BroadcastMessage{T}.IsGap">gap</see> does.</para>
/// <para>One reader at a time; everything else is thread-safe. The fastest listener sets the pace.</para>
/// </remarks>
/// <typeparam name="T">The datum.</typeparam>
public sealed class Broadcast<T> : IAsyncEnumerable<BroadcastMessage<T>>, IAsyncDisposable
{
    private readonly Speaker<T> _speaker;
    private readonly Listener<T> _listener;
    private readonly StreamContext _context;
    private readonly JoiningPart _readiness;

    internal Broadcast(
        NetworkStreams streams, StreamContext context, string name, StreamId stream, IDatumCodec<T> codec, BroadcastOptions options, FormatMismatch? mismatch)
    {
        (Name, _context) = (name, context);
        _speaker = new Speaker<T>(streams, context, stream, codec, options);
        try
        {
            _listener = new Listener<T>(streams, context, stream, codec, options, mismatch);
        }
        catch
        {
            _speaker.Producer.TryComplete();
            throw;
        }

        _readiness = new JoiningPart(context.TimeProvider, () => IsJoining) { Kind = "broadcast", Name = name, AffectsReadiness = options.AffectsReadiness };
        context.Discovery.Driver.Readiness.Add(_readiness);
    }

    /// <summary>The name of the conversation.</summary>
    public string Name { get; }

    /// <summary>The nodes that hear this one now. One that was killed stays among them until its connection has timed out.</summary>
    public IReadOnlyList<PeerId> Listeners => [.. _speaker.Producer.Consumers.Select(static channel => channel.ConsumerId).Distinct()];

    /// <summary>What the nodes that take part list in their entries.</summary>
    internal StreamId StreamId => _speaker.Producer.StreamId;

    /// <summary>Whether a peer that lists the broadcast is not yet connected in both directions.</summary>
    internal bool IsJoining => _context.Discovery.Catalog.PeersOf(StreamId).Select(static peer => peer.Id)
        .Except(Listeners.Intersect(_listener.Speakers)).Any(peer => peer != _context.LocalId);

    /// <summary>Waits until so many other nodes hear this one.</summary>
    /// <param name="count">How many.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ChannelClosedException">The conversation or the network was closed.</exception>
    public ValueTask WaitForListenersAsync(int count, CancellationToken cancellationToken = default) =>
        _speaker.Producer.When.Subscribed().AtLeast(count).WaitAsync(cancellationToken);

    /// <summary>
    /// Sends a datum to all others. Completes at once, also where nobody listens, unless all listeners are behind by
    /// <see cref="BroadcastOptions.BufferSize"/>; if they take nothing, after <see cref="BroadcastOptions.StallTimeout"/>.
    /// </summary>
    /// <param name="datum">The value; encoded, and put in its order, during the call.</param>
    /// <param name="cancellationToken">Ends the waiting, not the sending.</param>
    /// <exception cref="ChannelClosedException">The conversation or the network was closed.</exception>
    /// <exception cref="DatumEncodingException">The codec failed.</exception>
    /// <exception cref="DatumTooLargeException">The encoded datum is above <see cref="StreamsOptions.MaxDatumBytes"/>.</exception>
    public ValueTask SendAsync(T datum, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        var sending = _speaker.SendAsync(datum);
        return sending.IsCompleted || !cancellationToken.CanBeCanceled ? sending : new(sending.AsTask().WaitAsync(cancellationToken));
    }

    /// <summary>
    /// Yields what the others have said since this node opened the conversation, until that or the network is closed. A later loop goes
    /// on where an earlier one has ended.
    /// </summary>
    /// <param name="cancellationToken">Ends the enumeration with an exception.</param>
    /// <exception cref="ChannelClosedException">The node has failed, and everything was read.</exception>
    public async IAsyncEnumerator<BroadcastMessage<T>> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        do
        {
            while (!cancellationToken.IsCancellationRequested && _listener.TryRead(out var message))
                yield return message;
        }
        while (await _listener.WaitToReadAsync(cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Sends what was accepted, within <see cref="StreamsOptions.DrainTimeout"/>, and discards what was not read.</summary>
    public async ValueTask DisposeAsync()
    {
        _context.Discovery.Driver.Readiness.Remove(_readiness);
        _speaker.Producer.TryComplete();
        await _listener.DisposeAsync().ConfigureAwait(false);
        await _speaker.Producer.DisposeAsync().ConfigureAwait(false);
    }
}
