using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>
/// Queues syncs with peers that this node has learned about from other nodes. In a sync, two nodes exchange their catalogs: their lists of
/// peers, with one entry per peer. Peers are dequeued in random order, and a token bucket limits the rate.
/// </summary>
/// <remarks>
/// <para>Normally gossip distributes the entries, and syncs only recover what gossip has missed. The caller then queues only a random sample
/// of the peers. A sync is <i>empty</i> if it finds no new peer. After three empty syncs in a row, the rest of the queue is discarded.</para>
/// <para>The first sync is delayed, so that gossip can deliver most entries first when many nodes start together. The delay is 300 ms for a
/// small catalog, and otherwise 1 s to 3 s. All delays start when the first peer is queued.</para>
/// <para>If the catalog is small when the queue is discarded, one peer is kept for a final sync, with a delay of 2 s. Nodes that start
/// together can briefly form separate partitions, and the earlier syncs may have run before those merged.</para>
/// </remarks>
internal sealed class LearnedPeerQueue(RandomSource random)
{
    /// <summary>The number of catalog entries that one token pays for.</summary>
    public const int EntriesPerToken = 32;

    public const int EmptySyncsBeforeDiscard = 3;

    private const int SampleSize = EntriesPerToken;
    private const int MaxSmallCatalogSize = EntriesPerToken;

    private const int MaxTokens = 16;
    private const double TokensPerSecond = 2;

    private const double MinLongDelaySeconds = 1;
    private const double MaxLongDelaySeconds = 3;

    private static readonly TimeSpan ShortDelay = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan FinalSyncDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan OneTick = TimeSpan.FromTicks(1);

    private readonly List<PeerId> _queue = [];
    private readonly HashSet<PeerId> _queuedIds = [];
    private double _tokens = MaxTokens;
    private TimeSpan _now;
    private TimeSpan? _firstQueuedAt;
    private TimeSpan _longDelay;
    private int _emptySyncCount;
    private bool _wasDiscarded;

    /// <summary>The approximate number of entries that a sync transfers.</summary>
    public int CatalogSize { get; set; }

    private TimeSpan InitialDelay => CatalogSize > MaxSmallCatalogSize ? _longDelay : ShortDelay;

    private TimeSpan DelayedUntil => _firstQueuedAt.GetValueOrDefault() + (_wasDiscarded ? FinalSyncDelay : InitialDelay);

    public bool IsEmpty => _queue.Count == 0;

    /// <summary>Randomly decides whether to include a peer in the sample, which has about <see cref="SampleSize"/> peers.</summary>
    public bool IsRandomlySelected() => CatalogSize <= SampleSize || random.NextBelow(CatalogSize) < SampleSize;

    public void Add(PeerId id)
    {
        if (_queuedIds.Add(id))
            _queue.Add(id);
    }

    /// <summary>Dequeues a random peer if a token is available. Skipped peers cost no token.</summary>
    /// <param name="needsSync">Returns whether a queued peer still needs a sync.</param>
    /// <param name="usesGossip">
    /// Whether this node's entry is distributed by gossip. If false, there is no initial delay and every sync costs one token.
    /// </param>
    /// <param name="peer">The peer.</param>
    public bool TryTake(Predicate<PeerId> needsSync, bool usesGossip, out PeerId peer)
    {
        while (_queue.Count > 0 && _tokens >= 1 && (!usesGossip || _now >= DelayedUntil))
        {
            var index = random.NextBelow(_queue.Count);
            peer = _queue[index];
            _queue[index] = _queue[^1];
            _queue.RemoveAt(_queue.Count - 1);
            _queuedIds.Remove(peer);
            if (!needsSync(peer))
                continue;
            // The balance may go negative, which delays the next sync.
            _tokens -= usesGossip ? Math.Max(1, (double)CatalogSize / EntriesPerToken) : 1;
            return true;
        }
        peer = default;
        return false;
    }

    /// <summary>Returns the time at which the next peer can be dequeued.</summary>
    public TimeSpan GetNextDequeueTime(TimeSpan now, bool usesGossip)
    {
        AdvanceTo(now);
        if (usesGossip && now < DelayedUntil)
            return DelayedUntil;
        // Round up by a tick. The remaining wait may be less than a tick, and waking early would cause a busy loop.
        return _tokens >= 1 ? now : now + TimeSpan.FromSeconds((1 - _tokens) / TokensPerSecond) + OneTick;
    }

    /// <summary>Advances the time. Refills the token bucket, and starts the initial delay when the first peer has been queued.</summary>
    public void AdvanceTo(TimeSpan now)
    {
        if (_firstQueuedAt is null && !IsEmpty)
        {
            _firstQueuedAt = now;
            _longDelay = TimeSpan.FromSeconds(
                MinLongDelaySeconds + (random.NextDouble() * (MaxLongDelaySeconds - MinLongDelaySeconds)));
        }

        if (now <= _now)
            return;
        _tokens = Math.Min(MaxTokens, _tokens + ((now - _now).TotalSeconds * TokensPerSecond));
        _now = now;
    }

    /// <summary>Resets the count of empty syncs, because more unknown peers may exist.</summary>
    public void OnNewPeersFound() => _emptySyncCount = 0;

    /// <summary>Counts a sync that found no new peer. Returns true if the queue should be discarded with <see cref="Discard"/>.</summary>
    public bool RecordEmptySync() => ++_emptySyncCount >= EmptySyncsBeforeDiscard;

    /// <summary>Empties the queue and returns the removed peers. With a small catalog, the first call keeps one peer for a final sync.</summary>
    public PeerId[] Discard()
    {
        PeerId? finalPeer = !_wasDiscarded && CatalogSize <= MaxSmallCatalogSize && !IsEmpty ? _queue[random.NextBelow(_queue.Count)] : null;
        if (finalPeer is not null)
            _emptySyncCount = 0; // keep the syncs in flight from discarding the queue again, which would drop this peer
        _wasDiscarded = true;
        PeerId[] removedPeers = [.. _queue.Where(id => id != finalPeer)];
        _queue.Clear();
        _queuedIds.Clear();
        if (finalPeer is { } finalPeerId)
            Add(finalPeerId);
        return removedPeers;
    }
}
