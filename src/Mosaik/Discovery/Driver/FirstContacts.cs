using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Whether the node has heard of all that it can expect to hear of, so that what its catalog does not name is probably not there
/// (docs/protocol/groups.md#a-new-group). Thread-safe.
/// </summary>
internal sealed class FirstContacts(TimeProvider time)
{
    /// <summary>How long others get to answer, or to find this node.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly long _epoch = time.GetTimestamp();
    private readonly Dictionary<PeerId, TimeSpan> _unheardUntil = [];
    private TimeSpan _searchesUntil;
    private TimeSpan _aloneUntil;
    private TimeSpan? _metAt;
    private bool _isAwaited;
    private volatile bool _hasListedPeer;

    /// <summary>Told when <see cref="TimeLeft"/> has become shorter than it said. Quick, must not throw.</summary>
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

    /// <summary>Whether the node has never known or expected a peer. Once false, it stays false.</summary>
    public bool IsStandalone
    {
        get
        {
            lock (_lock)
                return !LooksForPeers && !_hasListedPeer && _aloneUntil == TimeSpan.Zero;
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_epoch);

    /// <summary>How long it takes if nobody answers any more; zero = it has heard all, null = it has heard none of those it was told of.</summary>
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

    /// <summary>The node looks for peers by itself, which takes some time.</summary>
    public void ExpectSearch(TimeSpan duration)
    {
        lock (_lock)
            _searchesUntil = Now + duration;
    }

    /// <summary>Others may know the node from an earlier run, and come by themselves.</summary>
    public void ExpectCallers()
    {
        lock (_lock)
        {
            if (_aloneUntil == TimeSpan.Zero)
                _aloneUntil = Now + Patience;
        }
    }

    /// <summary>The node was told of peers.</summary>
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

    /// <summary>The node has the catalog of a peer, whoever has asked.</summary>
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

    /// <summary>Records that a peer is about to appear in the catalog.</summary>
    public void OnPeerListed() => _hasListedPeer = true;
}
