using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>What a consumer learns about a producer of its stream.</summary>
internal enum StreamPeerDeltaKind
{
    /// <summary>The peer lists the stream; or it did and has a newer entry.</summary>
    Current,

    /// <summary>The peer no longer lists the stream, or is gone.</summary>
    Removed,

    /// <summary>Our own entry changed, which may change what producers answer.</summary>
    OwnEntryChanged,
}

/// <summary>One delta.</summary>
/// <param name="Kind">What happened.</param>
/// <param name="PeerId">The peer; this node for <see cref="StreamPeerDeltaKind.OwnEntryChanged"/>.</param>
/// <param name="Entry">Its entry now; null when removed.</param>
/// <param name="ContentChanged">Whether more than the version changed since the delta before.</param>
/// <param name="Restarted">Whether the start of the peer's process advanced since the delta before.</param>
internal sealed record StreamPeerDelta(
    StreamPeerDeltaKind Kind, PeerId PeerId, PeerEntry? Entry, bool ContentChanged, bool Restarted);

/// <summary>
/// The producers of one stream, as deltas: first all there are, then changes. At most one delta per peer is pending,
/// merged, so that a slow reader costs no more memory than there are peers. One reader.
/// </summary>
internal sealed class StreamPeers : IDisposable
{
    private readonly CoalescingQueue<StreamPeerDelta> _pending = new(static (earlier, delta) => delta with
    {
        ContentChanged = delta.ContentChanged || earlier.ContentChanged,
        Restarted = delta.Restarted || earlier.Restarted || earlier.Kind == StreamPeerDeltaKind.Removed,
    });

    private readonly Signal _signal;
    private readonly PeerId _self;
    private readonly Action<StreamPeers> _disposed;
    private volatile bool _ended;

    /// <param name="streams">The ids of the stream: a producer lists at least one of them.</param>
    /// <param name="self">This node.</param>
    /// <param name="signal">Set when there is something to take; of the reader's own, if it waits for other things as
    /// well.</param>
    /// <param name="disposed">Told of the end.</param>
    public StreamPeers(IReadOnlyList<StreamId> streams, PeerId self, Signal signal, Action<StreamPeers> disposed)
    {
        Streams = streams;
        _self = self;
        _disposed = disposed;
        _signal = signal;
    }

    public IReadOnlyList<StreamId> Streams { get; }

    /// <summary>Whether there will be no delta any more besides those that can be taken.</summary>
    public bool IsEnded => _ended;

    /// <summary>Takes the oldest delta.</summary>
    public bool TryTake(out StreamPeerDelta? delta) => _pending.TryTake(out delta);

    /// <summary>A change of the catalog, if it concerns the stream.</summary>
    internal void Post(PeerChange change)
    {
        var before = Lists(change.Old);
        var now = Lists(change.New);
        if (now)
        {
            var restarted = before && change.New!.Version.Start > change.Old!.Version.Start; // both exist
            Add(new StreamPeerDelta(StreamPeerDeltaKind.Current, change.Id, change.New, change.ContentChanged || !before, restarted));
        }
        else if (before)
        {
            Add(new StreamPeerDelta(StreamPeerDeltaKind.Removed, change.Id, null, ContentChanged: true, Restarted: false));
        }
    }

    /// <summary>A producer that is there from the beginning.</summary>
    internal void PostInitial(PeerEntry entry) =>
        Add(new StreamPeerDelta(StreamPeerDeltaKind.Current, entry.Id, entry, ContentChanged: true, Restarted: false));

    internal void PostOwnEntryChanged() =>
        Add(new StreamPeerDelta(StreamPeerDeltaKind.OwnEntryChanged, _self, null, ContentChanged: true, Restarted: false));

    internal void End()
    {
        _ended = true;
        _signal.Set();
    }

    /// <summary>Ends the subscription.</summary>
    public void Dispose()
    {
        _disposed(this);
        End();
    }

    private bool Lists(PeerEntry? entry) => entry is not null && Streams.Any(entry.Streams.Contains);

    private void Add(StreamPeerDelta delta)
    {
        if (_ended)
            return;
        _pending.Add(delta.PeerId, delta);
        _signal.Set();
    }
}
