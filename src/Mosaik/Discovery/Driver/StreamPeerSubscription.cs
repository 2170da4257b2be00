using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>The kind of a <see cref="StreamPeerDelta"/>.</summary>
internal enum StreamPeerDeltaKind
{
    /// <summary>The peer advertises the stream, either for the first time or in a newer entry.</summary>
    AddedOrUpdated,

    /// <summary>The peer no longer advertises the stream, or has left.</summary>
    Removed,

    /// <summary>This node's peer entry changed, which may affect whether producers accept this node as a consumer.</summary>
    OwnEntryChanged,
}

/// <summary>A change in the producers of a stream.</summary>
/// <param name="Kind">What happened.</param>
/// <param name="PeerId">The peer; this node for <see cref="StreamPeerDeltaKind.OwnEntryChanged"/>.</param>
/// <param name="Entry">The peer's current entry; null when removed.</param>
/// <param name="ContentChanged">Whether the entry's content, and not just its version, changed since the previous delta.</param>
/// <param name="Restarted">Whether the peer restarted since the previous delta.</param>
internal sealed record StreamPeerDelta(
    StreamPeerDeltaKind Kind, PeerId PeerId, PeerEntry? Entry, bool ContentChanged, bool Restarted);

/// <summary>
/// A subscription to the set of peers that produce a stream. A single reader first receives the current producers, and then a delta for
/// each change. Deltas are coalesced per peer, so the queue holds at most one delta per peer even if the reader is slow.
/// </summary>
/// <param name="streams">The stream's id and aliases. A peer is a producer if it advertises any of these ids.</param>
/// <param name="localId">This node.</param>
/// <param name="signal">Set when a delta is available. The reader may share it with other event sources.</param>
/// <param name="onDisposed">Called on disposal.</param>
internal sealed class StreamPeerSubscription(
    IReadOnlyList<StreamId> streams, PeerId localId, Signal signal, Action<StreamPeerSubscription> onDisposed) : IDisposable
{
    private readonly CoalescingQueue<StreamPeerDelta> _pendingDeltas = new(static (queuedDelta, delta) => delta with
    {
        ContentChanged = delta.ContentChanged || queuedDelta.ContentChanged,
        Restarted = delta.Restarted || queuedDelta.Restarted || queuedDelta.Kind == StreamPeerDeltaKind.Removed,
    });

    private volatile bool _isCompleted;

    public IReadOnlyList<StreamId> Streams { get; } = streams;

    /// <summary>Whether the subscription has stopped. Queued deltas can still be read.</summary>
    public bool IsCompleted => _isCompleted;

    public bool TryTake(out StreamPeerDelta? delta) => _pendingDeltas.TryTake(out delta);

    /// <summary>Queues a delta if the catalog change affects the stream.</summary>
    internal void Post(PeerChange change)
    {
        var wasProducer = AdvertisesStream(change.OldEntry);
        var isProducer = AdvertisesStream(change.NewEntry);
        if (isProducer)
        {
            // Version.Start is the peer's start time. An entry that advertises the stream is not null.
            var hasRestarted = wasProducer && change.NewEntry!.Version.Start > change.OldEntry!.Version.Start;
            var hasContentChanged = change.ContentChanged || !wasProducer;
            Add(new StreamPeerDelta(StreamPeerDeltaKind.AddedOrUpdated, change.Id, change.NewEntry, hasContentChanged, hasRestarted));
        }
        else if (wasProducer)
        {
            Add(new StreamPeerDelta(StreamPeerDeltaKind.Removed, change.Id, null, ContentChanged: true, Restarted: false));
        }
    }

    /// <summary>Queues a producer that was already known when the subscription started.</summary>
    internal void PostInitial(PeerEntry entry) =>
        Add(new StreamPeerDelta(StreamPeerDeltaKind.AddedOrUpdated, entry.Id, entry, ContentChanged: true, Restarted: false));

    internal void PostOwnEntryChanged() =>
        Add(new StreamPeerDelta(StreamPeerDeltaKind.OwnEntryChanged, localId, null, ContentChanged: true, Restarted: false));

    internal void Complete()
    {
        _isCompleted = true;
        signal.Set();
    }

    public void Dispose()
    {
        onDisposed(this);
        Complete();
    }

    private bool AdvertisesStream(PeerEntry? entry) => entry is not null && Streams.Any(entry.Streams.Contains);

    private void Add(StreamPeerDelta delta)
    {
        if (_isCompleted)
            return;
        _pendingDeltas.Add(delta.PeerId, delta);
        signal.Set();
    }
}
