using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Tracks the waiting period after startup, in which a node syncs with the peers that it expects: it receives their catalogs (lists of known
/// nodes). Afterwards, it can assume that a Raft group does not exist if no peer advertises it (docs/protocol/groups.md#a-new-group).
/// Thread-safe.
/// </summary>
internal sealed class InitialSyncTracker(TimeProvider time)
{
    /// <summary>How long to wait for an expected peer to respond or to connect.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan NoPeerExpected = TimeSpan.Zero, NoDeadline = TimeSpan.MaxValue;

    private readonly Lock _lock = new();
    private readonly long _startTimestamp = time.GetTimestamp();

    // The period lasts until the latest of these deadlines, which are relative to _startTimestamp.
    private readonly Dictionary<PeerId, TimeSpan> _peerDeadlines = []; // for each specified peer whose catalog has not arrived
    private TimeSpan _peerSearchDeadline; // for automatic peer discovery
    private TimeSpan _firstSyncDeadline = NoPeerExpected; // applies until any catalog arrives

    private TimeSpan? _firstSyncAt;
    private bool _hasWaiter; // GetRemainingTime has reported a wait since Changed was last called
    private volatile bool _hasCatalogEverHadPeer;

    /// <summary>Called when the waiting period may end sooner than <see cref="GetRemainingTime"/> last reported. Must not block or throw.</summary>
    public Action? Changed { get; set; }

    /// <summary>The time since this node first received a catalog from any peer, or null if that has not happened yet.</summary>
    public TimeSpan? TimeSinceFirstSync
    {
        get
        {
            lock (_lock)
                return Now - _firstSyncAt;
        }
    }

    /// <summary>The time that automatic peer discovery still needs, or zero.</summary>
    public TimeSpan RemainingSearchTime
    {
        get
        {
            lock (_lock)
                return TimeMath.Max(_peerSearchDeadline - Now, TimeSpan.Zero);
        }
    }

    /// <summary>Whether DNS, mDNS or DHT discovery is enabled, which implies that the node expects to have peers.</summary>
    public bool IsPeerSearchEnabled { get; set; }

    /// <summary>Whether the node has never known or expected a peer. Once false, it stays false.</summary>
    public bool IsStandalone
    {
        get
        {
            lock (_lock)
                return !IsPeerSearchEnabled && !_hasCatalogEverHadPeer && _firstSyncDeadline == NoPeerExpected;
        }
    }

    /// <summary>Whether the node neither searches for peers, nor was given one, nor has ever known one. Once false, it stays false.</summary>
    public bool LacksPeerSource
    {
        get
        {
            lock (_lock)
                return !IsPeerSearchEnabled && !_hasCatalogEverHadPeer && _firstSyncDeadline != NoDeadline;
        }
    }

    /// <summary>Whether the node searches for peers or was given one, as opposed to only accepting connections.</summary>
    public bool IsSeekingPeers
    {
        get
        {
            lock (_lock)
                return IsPeerSearchEnabled || _firstSyncDeadline == NoDeadline;
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_startTimestamp);

    /// <summary>
    /// Returns the time until the waiting period ends, assuming that no more peers respond. Returns zero if the period has ended. Returns
    /// null, meaning no deadline, if peers were specified explicitly and no catalog has arrived yet.
    /// </summary>
    public TimeSpan? GetRemainingTime()
    {
        lock (_lock)
        {
            var now = Now;
            var deadline = _firstSyncAt is null ? TimeMath.Max(_peerSearchDeadline, _firstSyncDeadline) : _peerSearchDeadline;
            foreach (var peerDeadline in _peerDeadlines.Values)
                deadline = TimeMath.Max(deadline, peerDeadline);
            _hasWaiter |= deadline > now;
            return deadline == NoDeadline ? null : TimeMath.Max(deadline - now, TimeSpan.Zero);
        }
    }

    /// <summary>Extends the wait by the time that automatic peer discovery needs.</summary>
    public void ExpectSearch(TimeSpan duration)
    {
        lock (_lock)
            _peerSearchDeadline = Now + duration;
    }

    /// <summary>Extends the waiting period, so that peers that knew this node before it restarted have time to reconnect.</summary>
    public void ExpectInboundPeers()
    {
        lock (_lock)
        {
            if (_firstSyncDeadline == NoPeerExpected)
                _firstSyncDeadline = Now + ResponseTimeout;
        }
    }

    /// <summary>Starts waiting for explicitly specified peers.</summary>
    public void ExpectPeers(IEnumerable<PeerId> peers)
    {
        lock (_lock)
        {
            var now = Now;
            foreach (var (peer, deadline) in _peerDeadlines)
            {
                if (deadline <= now)
                    _peerDeadlines.Remove(peer);
            }

            foreach (var peer in peers)
            {
                _peerDeadlines[peer] = now + ResponseTimeout;
                _firstSyncDeadline = NoDeadline;
            }
        }
    }

    /// <summary>Starts waiting for peers that a search has found. The wait is bounded, because such a peer may exit before it responds.</summary>
    public void ExpectFoundPeers(IEnumerable<PeerId> peers)
    {
        lock (_lock)
        {
            foreach (var peer in peers)
                _peerDeadlines[peer] = Now + ResponseTimeout;
        }
    }

    /// <summary>Records that a peer's catalog arrived, in an inbound or outbound sync.</summary>
    public void OnCatalogReceived(PeerId peer)
    {
        lock (_lock)
        {
            var shortensWait = _peerDeadlines.Remove(peer) || _firstSyncAt is null;
            _firstSyncAt ??= Now;
            if (!shortensWait || !_hasWaiter)
                return;
            _hasWaiter = false;
        }

        Changed?.Invoke();
    }

    /// <summary>Records that a peer is about to appear in the catalog.</summary>
    public void OnPeerListed() => _hasCatalogEverHadPeer = true;
}
