using System.Diagnostics;
using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The broadcast layer of one topic: PlumTree (Leitão, Pereira, Rodrigues 2007), as implemented by iroh-gossip.</summary>
/// <remarks>
/// <para>Full payloads are pushed to <em>eager</em> neighbors. <em>Lazy</em> neighbors receive only an advertisement (IHave). When a node
/// receives a duplicate payload, it makes that link lazy on both sides (Prune), so the eager links converge to a tree. When an advertised
/// payload does not arrive, the node requests it (Graft), which makes that link eager and repairs the tree. A node also switches to a lazy
/// link if advertisements show that its path is much shorter.</para>
/// <para>In a cycle of eager links, the duplicate appears on the link that is farthest from the payload's author. Concurrent payloads from
/// different authors would thus prune different links of the same cycle. That would split the tree, and the repairs would create new
/// cycles. To prevent this, only one payload may trigger Prune: the payload with the smallest id seen in the last second. All nodes make
/// this choice without coordination. Duplicates of other payloads are simply dropped.</para>
/// <para>Report membership changes with <see cref="OnNeighborUp"/> and <see cref="OnNeighborDown"/>, and pass timers to
/// <see cref="OnTimer"/>. After each call, perform the requested actions (effects) in order. Payloads from non-neighbors are accepted, but
/// their other messages are ignored unless iroh-gossip is being emulated.</para>
/// <para>The class keeps up to 65,536 message ids for 90 s and 16 MiB of payloads for 30 s. It tracks up to 4096 missing payloads with 8
/// sources each. The oldest items are evicted first.</para>
/// </remarks>
internal sealed partial class PlumTreeCore(GossipOptions options, Func<PeerId, bool> isNeighbor, bool emulatesIrohGossip, TopicEffects effects)
{
    internal const int MaxRecentIds = 65_536;

    /// <summary>The maximum number of payloads tracked as advertised but not received.</summary>
    internal const int MaxMissingPayloads = 4096;

    /// <summary>The maximum number of advertising neighbors remembered for each missing payload.</summary>
    internal const int MaxSourcesPerPayload = 8;

    internal const long MaxCachedBytes = 16 * 1024 * 1024;

    /// <summary>
    /// How long one payload keeps the exclusive right to trigger Prune. This is longer than a payload needs to reach all nodes.
    /// </summary>
    private static readonly TimeSpan PruningWindow = TimeSpan.FromSeconds(1);

    private readonly List<PeerId> _eagerPeers = [];
    private readonly List<PeerId> _lazyPeers = [];
    private readonly SortedList<PeerId, List<AdvertisedPayload>> _queuedAdvertisements = [];
    private readonly AgeOrderedMap<MessageId, List<Source>> _missingPayloads = new();
    private readonly RecentPayloads _recentPayloads = new();
    private readonly HashSet<MessageId> _graftTimers = [];
    private MessageId? _pruningPayload;
    private TimeSpan _pruningWindowStart;
    private bool _dispatchScheduled;
    private TimeSpan _earliestNextDispatchAt;
    private bool _sweepScheduled;

    /// <summary>Provides the measured round-trip times, which are added to the protocol timeouts.</summary>
    public RttProvider RttProvider { get; init; } = RttProvider.None;

    /// <summary>The neighbors that receive full payloads.</summary>
    public IReadOnlyCollection<PeerId> EagerPeers => _eagerPeers;

    /// <summary>The neighbors that receive only IHave messages.</summary>
    public IReadOnlyCollection<PeerId> LazyPeers => _lazyPeers;

    public int CachedPayloadCount => _recentPayloads.CachedCount;

    /// <summary>The number of ids kept for deduplication.</summary>
    public int RecentIdCount => _recentPayloads.IdCount;

    /// <summary>The number of payloads advertised but not received.</summary>
    public int MissingPayloadCount => _missingPayloads.Count;

    public void OnNeighborUp(PeerId peer)
    {
        EnsureSweepScheduled();
        MakeEager(peer);
        CheckInvariants();
    }

    public void OnNeighborDown(PeerId peer)
    {
        EnsureSweepScheduled();
        foreach ((var id, var sources) in _missingPayloads.Entries) // the map allows removal during enumeration
        {
            sources.RemoveAll(s => s.Peer == peer);
            if (sources.Count == 0)
                _missingPayloads.Remove(id, out _);
        }

        _eagerPeers.Remove(peer);
        _lazyPeers.Remove(peer);
        _queuedAdvertisements.Remove(peer);
        CheckInvariants();
    }

    /// <summary>Originates a broadcast to the whole topic (swarm scope), or only to direct neighbors. The caller has checked its size.</summary>
    public void Broadcast(ReadOnlyMemory<byte> content, GossipScope scope, TimeSpan now)
    {
        EnsureSweepScheduled();
        var message = BroadcastMessage.Create(content, scope);
        if (scope.IsSwarm)
        {
            UpdatePruningPayload(message.Id, now);
            CachePayload(message, now);
            LazyPush(message.Id, message.Scope.Round, except: null, now);
        }

        EagerPush(message, except: null);
        CheckInvariants();
    }

    /// <summary>Handles a message of the broadcast layer.</summary>
    public void Receive(PeerId sender, GossipMessage message, TimeSpan now)
    {
        EnsureSweepScheduled();
        switch (message)
        {
            case BroadcastMessage broadcast:
                OnBroadcast(sender, broadcast, now);
                break;
            case PruneMessage:
                if (TreatsAsNeighbor(sender))
                    MakeLazy(sender);
                break;
            case GraftMessage graft:
                OnGraft(sender, graft);
                break;
            case IHaveMessage iHave:
                OnIHave(sender, iHave, now);
                break;
            default:
                throw new ArgumentException($"{message.Kind} is not a broadcast message.", nameof(message));
        }

        CheckInvariants();
    }

    public void OnTimer(GossipTimer timer, TimeSpan now)
    {
        EnsureSweepScheduled();
        switch (timer)
        {
            case GossipTimer.SendGraft graft:
                OnGraftTimer(graft.Id);
                break;
            case GossipTimer.Dispatch:
                DispatchAdvertisements();
                break;
            case GossipTimer.Sweep:
                Sweep(now);
                break;
        }

        CheckInvariants();
    }

    // The sweep removes expired ids and payloads. Every entry point calls this method, so the first call starts the timer.
    private void EnsureSweepScheduled()
    {
        if (_sweepScheduled)
            return;
        _sweepScheduled = true;
        effects.Schedule(options.CacheSweepInterval, new GossipTimer.Sweep());
    }

    private bool TreatsAsNeighbor(PeerId peer) => emulatesIrohGossip || isNeighbor(peer);

    private void MakeEager(PeerId peer) => Move(peer, _lazyPeers, _eagerPeers);

    private void MakeLazy(PeerId peer) => Move(peer, _eagerPeers, _lazyPeers);

    // The lists stay sorted, so that the order of sends is deterministic. Unlike a SortedSet, a list is enumerated without allocating.
    private static void Move(PeerId peer, List<PeerId> from, List<PeerId> to)
    {
        from.Remove(peer);
        var index = to.BinarySearch(peer);
        if (index < 0)
            to.Insert(~index, peer);
    }

    private void EagerPush(BroadcastMessage message, PeerId? except)
    {
        foreach (var peer in _eagerPeers)
        {
            if (peer != except)
                effects.Send(peer, message);
        }
    }

    private void LazyPush(MessageId id, ushort round, PeerId? except, TimeSpan now)
    {
        foreach (var peer in _lazyPeers)
        {
            if (peer == except)
                continue;
            if (!_queuedAdvertisements.TryGetValue(peer, out var queue))
                _queuedAdvertisements[peer] = queue = [];
            queue.Add(new AdvertisedPayload(id, round));
        }

        if (_dispatchScheduled)
            return;
        _dispatchScheduled = true;
        // Send advertisements promptly when traffic is low. Under load, batch them, because they would otherwise make up most of the
        // messages.
        var delay = emulatesIrohGossip || now + options.DispatchTimeout >= _earliestNextDispatchAt
            ? options.DispatchTimeout
            : _earliestNextDispatchAt - now;
        _earliestNextDispatchAt = now + delay + options.DispatchInterval;
        effects.Schedule(delay, new GossipTimer.Dispatch());
    }

    private void DispatchAdvertisements()
    {
        var limit = IHaveMessage.GetMaxItemCount(options.MaxMessageSize);
        for (var index = 0; index < _queuedAdvertisements.Count; index++)
        {
            (var peer, var queue) = (_queuedAdvertisements.GetKeyAtIndex(index), _queuedAdvertisements.GetValueAtIndex(index));
            if (queue.Count <= limit)
            {
                effects.Send(peer, new IHaveMessage(queue));
                continue;
            }

            for (var i = 0; i < queue.Count; i += limit)
                effects.Send(peer, new IHaveMessage(queue.GetRange(i, Math.Min(limit, queue.Count - i))));
        }

        _queuedAdvertisements.Clear();
        _dispatchScheduled = false;
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_recentPayloads.IdCount <= MaxRecentIds && _recentPayloads.CachedBytes <= MaxCachedBytes);
        Invariant.Holds(_missingPayloads.Count <= MaxMissingPayloads && _graftTimers.Count <= MaxMissingPayloads);
        Invariant.Holds(_queuedAdvertisements.Count == 0 || _dispatchScheduled, "queued IHave items have a dispatch timer");
        foreach (var peer in _eagerPeers)
            Invariant.Holds(!_lazyPeers.Contains(peer));
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Source(PeerId Peer, ushort Round); // an advertising neighbor and the hop count that it reported
}
