using System.Diagnostics;
using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Broadcast in one topic: PlumTree (Leitão, Pereira, Rodrigues 2007) as iroh-gossip has it.</summary>
/// <remarks>
/// <para>Every neighbor is <em>eager</em> or <em>lazy</em>. Payloads are pushed to eager ones and announced to lazy
/// ones (IHave). A payload that comes twice makes its second sender lazy on both sides (Prune), so that the eager links
/// become a tree. A payload that was announced and does not come is asked for (Graft), which makes that link eager
/// again: the tree repairs itself. An announcement that was much shorter than the path of the payload replaces that
/// path.</para>
/// <para>Each payload closes every ring of eager links at another place, the one farthest from its sender. If those
/// that are under way together all cut a link there, the tree falls to pieces, and grafts make new rings. So only one
/// payload at a time decides about links: the one with the smallest id of the last second, about which all nodes agree
/// without a word. Repetitions of others are dropped.</para>
/// <para>Use: <see cref="OnNeighborUp"/> and <see cref="OnNeighborDown"/> follow the membership; then any other method;
/// carry out the effects in order; timers come back through <see cref="OnTimer"/>. Who is not a neighbor can deliver a
/// payload, but is never moved, asked or answered, unless the rules of iroh-gossip are wanted exactly.</para>
/// <para>Bounds: 65,536 ids of the last 90 s, 16 MiB of payloads of the last 30 s, 4096 announced payloads with 8
/// sources each; the oldest go first.</para>
/// </remarks>
internal sealed partial class PlumTreeCore
{
    /// <summary>Ids remembered for deduplication.</summary>
    internal const int MaxReceived = 65_536;

    /// <summary>Payloads that were announced and have not come.</summary>
    internal const int MaxMissing = 4096;

    /// <summary>Peers remembered for each of them.</summary>
    internal const int MaxSources = 8;

    /// <summary>Bytes of payloads kept.</summary>
    internal const long MaxCachedBytes = 16 * 1024 * 1024;

    /// <summary>How long a payload decides; longer than it takes to everybody.</summary>
    private static readonly TimeSpan DecisionTime = TimeSpan.FromSeconds(1);

    private readonly GossipOptions _options;
    private readonly Func<PeerId, bool> _isActive;
    private readonly bool _upstreamExact;
    private readonly TopicEffects _effects;
    private readonly SortedPeers _eager = new();
    private readonly SortedPeers _lazy = new();
    private readonly SortedList<PeerId, List<Announced>> _lazyQueue = [];
    private readonly AgedMap<MessageId, List<Source>> _missing = new();
    private readonly RecentPayloads _recent = new();
    private readonly HashSet<MessageId> _graftTimers = [];
    private MessageId? _deciding;
    private TimeSpan _decidingSince;
    private bool _dispatchScheduled;
    private TimeSpan _nextDispatch;
    private bool _sweepScheduled;

    public PlumTreeCore(GossipOptions options, Func<PeerId, bool> isActive, bool upstreamExact, TopicEffects effects)
    {
        _options = options;
        _isActive = isActive;
        _upstreamExact = upstreamExact;
        _effects = effects;
    }

    /// <summary>What timers add to their configured times.</summary>
    public RoundTrips RoundTrips { get; init; } = RoundTrips.None;

    /// <summary>Neighbors that get payloads at once.</summary>
    public IReadOnlyCollection<PeerId> Eager => _eager;

    /// <summary>Neighbors that get announcements.</summary>
    public IReadOnlyCollection<PeerId> Lazy => _lazy;

    /// <summary>Payloads that can be asked for.</summary>
    public int Cached => _recent.Kept;

    /// <summary>Ids that are remembered.</summary>
    public int Remembered => _recent.Count;

    /// <summary>Payloads that were announced and have not come.</summary>
    public int Missing => _missing.Count;

    /// <summary>A neighbor more.</summary>
    public void OnNeighborUp(PeerId peer)
    {
        Begin();
        ToEager(peer);
        Check();
    }

    /// <summary>A neighbor fewer.</summary>
    public void OnNeighborDown(PeerId peer)
    {
        Begin();
        List<MessageId>? emptied = null;
        foreach ((var id, var sources) in _missing.Entries)
        {
            sources.RemoveAll(s => s.Peer == peer);
            if (sources.Count == 0)
                (emptied ??= []).Add(id);
        }

        foreach (var id in emptied ?? [])
            _missing.Remove(id, out _);
        _eager.Remove(peer);
        _lazy.Remove(peer);
        _lazyQueue.Remove(peer);
        Check();
    }

    /// <summary>Originates a broadcast. Its size was checked before.</summary>
    public void Broadcast(ReadOnlyMemory<byte> content, GossipScope scope, TimeSpan now)
    {
        Begin();
        var message = BroadcastMessage.Of(content, scope);
        if (scope.IsSwarm)
        {
            Consider(message.Id, now);
            Keep(message, now);
            LazyPush(message.Id, message.Scope.Round, except: null, now);
        }

        EagerPush(message, except: null);
        Check();
    }

    /// <summary>A broadcast message has come.</summary>
    public void Receive(PeerId from, GossipMessage message, TimeSpan now)
    {
        Begin();
        switch (message)
        {
            case BroadcastMessage broadcast:
                OnBroadcast(from, broadcast, now);
                break;
            case PruneMessage:
                if (IsNeighbor(from))
                    ToLazy(from);
                break;
            case GraftMessage graft:
                OnGraft(from, graft);
                break;
            case IHaveMessage iHave:
                OnIHave(from, iHave, now);
                break;
            default:
                throw new ArgumentException($"{message.Kind} is not a broadcast message.", nameof(message));
        }

        Check();
    }

    /// <summary>A timer is due.</summary>
    public void OnTimer(GossipTimer timer, TimeSpan now)
    {
        Begin();
        switch (timer)
        {
            case GossipTimer.SendGraft graft:
                OnGraftTimer(graft.Id);
                break;
            case GossipTimer.Dispatch:
                Dispatch();
                break;
            case GossipTimer.Sweep:
                Sweep(now);
                break;
        }

        Check();
    }

    private void Begin()
    {
        if (_sweepScheduled)
            return;
        _sweepScheduled = true;
        _effects.Schedule(_options.CacheSweepInterval, new GossipTimer.Sweep());
    }

    private bool IsNeighbor(PeerId peer) => _upstreamExact || _isActive(peer);

    private void ToEager(PeerId peer)
    {
        _lazy.Remove(peer);
        _eager.Add(peer);
    }

    private void ToLazy(PeerId peer)
    {
        _eager.Remove(peer);
        _lazy.Add(peer);
    }

    private void EagerPush(BroadcastMessage message, PeerId? except)
    {
        foreach (var peer in _eager)
        {
            if (peer != except)
                _effects.Send(peer, message);
        }
    }

    private void LazyPush(MessageId id, ushort round, PeerId? except, TimeSpan now)
    {
        foreach (var peer in _lazy)
        {
            if (peer == except)
                continue;
            if (!_lazyQueue.TryGetValue(peer, out var queue))
                _lazyQueue[peer] = queue = [];
            queue.Add(new Announced(id, round));
        }

        if (_dispatchScheduled)
            return;
        _dispatchScheduled = true;
        // A lone announcement leaves soon. Many payloads share their announcements, which would else be most of all
        // messages.
        var wait = _upstreamExact || now + _options.DispatchTimeout >= _nextDispatch
            ? _options.DispatchTimeout
            : _nextDispatch - now;
        _nextDispatch = now + wait + _options.DispatchInterval;
        _effects.Schedule(wait, new GossipTimer.Dispatch());
    }

    private void Dispatch()
    {
        var limit = IHaveMessage.MaxItems(_options.MaxMessageSize);
        for (var at = 0; at < _lazyQueue.Count; at++)
        {
            (var peer, var queue) = (_lazyQueue.GetKeyAtIndex(at), _lazyQueue.GetValueAtIndex(at));
            if (queue.Count <= limit)
            {
                _effects.Send(peer, new IHaveMessage(queue));
                continue;
            }

            for (var i = 0; i < queue.Count; i += limit)
                _effects.Send(peer, new IHaveMessage(queue.GetRange(i, Math.Min(limit, queue.Count - i))));
        }

        _lazyQueue.Clear();
        _dispatchScheduled = false;
    }

    [Conditional("CHECKED")]
    private void Check()
    {
        Invariant.Holds(_recent.Count <= MaxReceived && _recent.KeptBytes <= MaxCachedBytes);
        Invariant.Holds(_missing.Count <= MaxMissing && _graftTimers.Count <= MaxMissing);
        Invariant.Holds(_lazyQueue.Count == 0 || _dispatchScheduled, "announcements that wait will leave");
        foreach (var peer in _eager)
            Invariant.Holds(!_lazy.Contains(peer));
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Source(PeerId Peer, ushort Round);
}
