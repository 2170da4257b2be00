using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Schedules port guessing attempts (NAT traversal), and stores the direct paths that they find.</summary>
/// <remarks>
/// In an attempt, one node opens many ports on its NAT, and the other node sends datagrams to guessed ports until one arrives.
/// Each datagram of an attempt occupies a NAT table entry for half a minute. A node therefore runs one attempt at a time, whether inbound
/// or outbound, followed by a cooldown proportional to the number of datagrams sent.
/// </remarks>
/// <param name="localId">This node's id, which breaks the tie when two nodes start attempts simultaneously.</param>
internal sealed class PortGuessSchedule(PeerId localId)
{
    /// <summary>The maximum number of tracked peers. On overflow, the peer whose next attempt is due first is evicted.</summary>
    public const int MaxPeers = 1024;

    public static readonly TimeSpan CooldownPerDatagram = TimeSpan.FromMilliseconds(10);

    /// <summary>The initial delay before retrying the same peer. It grows sixfold with each failure.</summary>
    public static readonly TimeSpan InitialRetryDelay = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(30);

    private static readonly TimeSpan InitialBusyDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBusyDelay = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, Entry> _peers = [];
    private PeerId? _outboundPeer;
    private bool _hasInboundAttempt;
    private TimeSpan _cooldownUntil;

    /// <summary>Returns the direct path last found to a peer, or null.</summary>
    public IPEndPoint? GetPath(PeerId peer) => _peers.GetValueOrDefault(peer)?.Path;

    /// <summary>Starts an outbound attempt if one is due. The caller must then call <see cref="CompleteAttempt"/>.</summary>
    /// <returns>
    /// The number of earlier outbound attempts in which all guesses missed, which the caller sends to the peer. Null if no attempt is due.
    /// </returns>
    public byte? TryStartOutbound(TimeSpan now, PeerId peer)
    {
        if (_outboundPeer is not null || _hasInboundAttempt || now < _cooldownUntil)
            return null;
        if (_peers.TryGetValue(peer, out var entry) && now < entry.NextAttemptAt)
            return null;
        _outboundPeer = peer;
        return GetOrAddEntry(peer).MissCount;
    }

    /// <summary>
    /// Tries to accept a peer's attempt. On success, the caller must call <see cref="CompleteAttempt"/>. If both nodes start an attempt
    /// simultaneously, the node with the greater id accepts.
    /// </summary>
    public bool TryAccept(TimeSpan now, PeerId peer)
    {
        var hasCompetingAttempt = _outboundPeer is { } outboundPeer && (outboundPeer != peer || localId < peer);
        if (_hasInboundAttempt || now < _cooldownUntil || hasCompetingAttempt)
            return false;
        _hasInboundAttempt = true;
        return true;
    }

    public void OnPathFound(PeerId peer, IPEndPoint path) => GetOrAddEntry(peer).Path = path;

    /// <summary>Records the outcome of an attempt, and schedules the cooldown and the next attempt. A busy peer is retried sooner.</summary>
    public void CompleteAttempt(TimeSpan now, PeerId peer, bool isOutbound, PortGuessOutcome outcome, int sentDatagrams)
    {
        if (isOutbound)
            _outboundPeer = null;
        else
            _hasInboundAttempt = false;
        _cooldownUntil = TimeMath.Max(now, _cooldownUntil) + (sentDatagrams * CooldownPerDatagram);
        var entry = GetOrAddEntry(peer);
        entry.Backoff = outcome switch
        {
            PortGuessOutcome.Found => TimeSpan.Zero,
            PortGuessOutcome.Busy => Clamp(2 * entry.Backoff, InitialBusyDelay, TimeMath.Max(entry.Backoff, MaxBusyDelay)), // never shrinks
            _ => Clamp(6 * entry.Backoff, InitialRetryDelay, MaxRetryDelay),
        };
        entry.NextAttemptAt = now + (outcome == PortGuessOutcome.Found ? InitialRetryDelay : entry.Backoff);
        if (outcome != PortGuessOutcome.Missed)
            return;
        entry.Path = null;
        if (isOutbound)
            entry.MissCount++;
    }

    /// <summary>Discards all paths and failures, after the node has moved behind another NAT.</summary>
    public void Clear() => _peers.Clear();

    private static TimeSpan Clamp(TimeSpan time, TimeSpan min, TimeSpan max) => TimeMath.Max(min, TimeMath.Min(time, max));

    private Entry GetOrAddEntry(PeerId peer)
    {
        if (_peers.TryGetValue(peer, out var entry))
            return entry;
        if (_peers.Count == MaxPeers)
            _peers.Remove(_peers.MinBy(static p => (p.Value.NextAttemptAt, p.Key)).Key);
        return _peers[peer] = new Entry();
    }

    private sealed class Entry
    {
        public IPEndPoint? Path { get; set; }

        public TimeSpan Backoff { get; set; }

        public TimeSpan NextAttemptAt { get; set; }

        public byte MissCount { get; set; }
    }
}
