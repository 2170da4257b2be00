using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Tracks whether the node has received catalogs from all peers that it expects. After that, a group missing from its catalog probably does
/// not exist (docs/protocol/groups.md#a-new-group). Thread-safe.
/// </summary>
internal sealed class FirstContacts(TimeProvider time)
{
    /// <summary>How long peers have to respond, or to find this node.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly long _epoch = time.GetTimestamp();
    private readonly Dictionary<PeerId, TimeSpan> _unheardUntil = [];
    private TimeSpan _searchesUntil;
    private TimeSpan _aloneUntil;
    private TimeSpan? _metAt;
    private bool _isAwaited;

    /// <summary>Called when the wait last returned by <see cref="TimeLeft"/> has become shorter. Must not block or throw.</summary>
    public Action? Changed { get; set; }

    /// <summary>The time since the node received the first catalog of a peer; null if it has received none.</summary>
    public TimeSpan? SinceFirstContact
    {
        get
        {
            lock (_lock)
                return Now - _metAt;
        }
    }

    /// <summary>Whether the node looks for peers by DNS name, mDNS or the DHT, and so has reason to expect some.</summary>
    public bool LooksForPeers { get; set; }

    private TimeSpan Now => time.GetElapsedTime(_epoch);

    /// <summary>
    /// Returns the remaining wait if no more peers respond: zero when it is over, or null (unbounded) while no expected peer has responded.
    /// </summary>
    public TimeSpan? TimeLeft()
    {
        lock (_lock)
        {
            var now = Now;
            var until = _metAt is not null || _aloneUntil < _searchesUntil ? _searchesUntil : _aloneUntil;
            foreach (var other in _unheardUntil.Values)
                until = other > until ? other : until;
            _isAwaited |= until > now;
            return until == TimeSpan.MaxValue ? null : until > now ? until - now : TimeSpan.Zero;
        }
    }

    /// <summary>Extends the wait by the time that automatic peer discovery needs.</summary>
    public void ExpectSearch(TimeSpan duration)
    {
        lock (_lock)
            _searchesUntil = Now + duration;
    }

    /// <summary>Extends the wait for peers that may know this node from an earlier run and connect to it.</summary>
    public void ExpectCallers()
    {
        lock (_lock)
        {
            if (_aloneUntil == TimeSpan.Zero)
                _aloneUntil = Now + Patience;
        }
    }

    /// <summary>Starts waiting for explicitly specified peers.</summary>
    public void Expect(IEnumerable<PeerId> peers)
    {
        lock (_lock)
        {
            var now = Now;
            foreach (var (peer, until) in _unheardUntil)
            {
                if (until <= now)
                    _unheardUntil.Remove(peer);
            }

            foreach (var peer in peers)
                (_unheardUntil[peer], _aloneUntil) = (now + Patience, TimeSpan.MaxValue);
        }
    }

    /// <summary>Records that a peer's catalog arrived, in an inbound or outbound sync.</summary>
    public void OnHeard(PeerId peer)
    {
        lock (_lock)
        {
            var isNews = _unheardUntil.Remove(peer) || _metAt is null;
            _metAt ??= Now;
            if (!isNews || !_isAwaited)
                return;
            _isAwaited = false;
        }

        Changed?.Invoke();
    }
}
