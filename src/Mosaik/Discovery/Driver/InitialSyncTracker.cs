using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Tracks whether the node has received catalogs from all peers that it expects. After that, a group missing from its catalog probably does
/// not exist (docs/protocol/groups.md#a-new-group). Thread-safe.
/// </summary>
internal sealed class InitialSyncTracker(TimeProvider time)
{
    /// <summary>How long peers have to respond, or to find this node.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly long _epoch = time.GetTimestamp();
    private readonly Dictionary<PeerId, TimeSpan> _peerDeadlines = [];
    private TimeSpan _searchDeadline;
    private TimeSpan _isolationDeadline;
    private TimeSpan? _firstSyncAt;
    private bool _isAwaited;
    private volatile bool _hasListedPeer;

    /// <summary>Called when the wait last returned by <see cref="TimeLeft"/> has become shorter. Must not block or throw.</summary>
    public Action? Changed { get; set; }

    /// <summary>The time since the node received the first catalog of a peer; null if it has received none.</summary>
    public TimeSpan? SinceFirstContact
    {
        get
        {
            lock (_lock)
                return Now - _firstSyncAt;
        }
    }

    /// <summary>Whether the node looks for peers by DNS name, mDNS or the DHT, and so has reason to expect some.</summary>
    public bool LooksForPeers { get; set; }

    /// <summary>Whether the node has never known or expected a peer. Once false, it stays false.</summary>
    public bool IsStandalone
    {
        get
        {
            lock (_lock)
                return !LooksForPeers && !_hasListedPeer && _isolationDeadline == TimeSpan.Zero;
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_epoch);

    /// <summary>
    /// Returns the remaining wait if no more peers respond: zero when it is over, or null (unbounded) while no expected peer has responded.
    /// </summary>
    public TimeSpan? TimeLeft()
    {
        lock (_lock)
        {
            var now = Now;
            var until = _firstSyncAt is not null || _isolationDeadline < _searchDeadline ? _searchDeadline : _isolationDeadline;
            foreach (var other in _peerDeadlines.Values)
                until = other > until ? other : until;
            _isAwaited |= until > now;
            return until == TimeSpan.MaxValue ? null : until > now ? until - now : TimeSpan.Zero;
        }
    }

    /// <summary>Extends the wait by the time that automatic peer discovery needs.</summary>
    public void ExpectSearch(TimeSpan duration)
    {
        lock (_lock)
            _searchDeadline = Now + duration;
    }

    /// <summary>Extends the wait for peers that may know this node from an earlier run and connect to it.</summary>
    public void ExpectInboundPeers()
    {
        lock (_lock)
        {
            if (_isolationDeadline == TimeSpan.Zero)
                _isolationDeadline = Now + ResponseTimeout;
        }
    }

    /// <summary>Starts waiting for explicitly specified peers.</summary>
    public void Expect(IEnumerable<PeerId> peers)
    {
        lock (_lock)
        {
            var now = Now;
            foreach (var (peer, until) in _peerDeadlines)
            {
                if (until <= now)
                    _peerDeadlines.Remove(peer);
            }

            foreach (var peer in peers)
                (_peerDeadlines[peer], _isolationDeadline) = (now + ResponseTimeout, TimeSpan.MaxValue);
        }
    }

    /// <summary>Records that a peer's catalog arrived, in an inbound or outbound sync.</summary>
    public void OnCatalogReceived(PeerId peer)
    {
        lock (_lock)
        {
            var shortensWait = _peerDeadlines.Remove(peer) || _firstSyncAt is null;
            _firstSyncAt ??= Now;
            if (!shortensWait || !_isAwaited)
                return;
            _isAwaited = false;
        }

        Changed?.Invoke();
    }

    /// <summary>Records that a peer is about to appear in the catalog.</summary>
    public void OnPeerListed() => _hasListedPeer = true;
}
