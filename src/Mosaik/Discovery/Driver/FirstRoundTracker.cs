using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Records the progress of the node's first round of discovery: which searches still run, and which of the peers that they have found have
/// not answered yet. It measures no time, because on a busy host a timer expires before the work is done. Thread-safe.
/// </summary>
internal sealed class FirstRoundTracker
{
    // Further peers are not awaited. A network of this size answers through the others.
    private const int MaxFoundPeers = 64;

    private readonly Lock _lock = new();
    private readonly List<string> _runningSearches = [];
    private readonly SortedDictionary<PeerId, PeerState> _peers = [];

    /// <summary>The name of a search that has not finished its first round, or null.</summary>
    /// <remarks>A search reports its peers before it finishes, so read this property before <see cref="GetAwaitedPeers"/>.</remarks>
    public string? RunningSearch
    {
        get
        {
            lock (_lock)
                return _runningSearches.FirstOrDefault();
        }
    }

    /// <summary>Returns the peers that a search has found, and that may yet answer.</summary>
    public List<PeerId> GetAwaitedPeers()
    {
        lock (_lock)
            return [.. _peers.Where(static peer => peer.Value != PeerState.Settled).Select(static peer => peer.Key)];
    }

    /// <summary>Registers a search. This must happen while the node starts, before the application can open a group.</summary>
    public void AddSearch(string name)
    {
        lock (_lock)
            _runningSearches.Add(name);
    }

    /// <summary>Records that a search has finished a round, or cannot run. Later calls have no effect.</summary>
    public void OnSearchFinished(string name)
    {
        lock (_lock)
            _runningSearches.Remove(name);
    }

    public void OnPeerFound(PeerId peer)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(peer, out var state))
                _peers[peer] = state == PeerState.Settled ? state : PeerState.FoundAgain;
            else if (_peers.Count < MaxFoundPeers)
                _peers[peer] = PeerState.Found;
        }
    }

    /// <summary>
    /// Records the end of a catalog exchange, after which the peer is not awaited again. A failure does not count if a search has found the
    /// peer again meanwhile, because the peer is then running, and probably only too busy to answer in time.
    /// </summary>
    public void OnSyncFinished(PeerId peer, bool hasFailed)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(peer, out var state))
                _peers[peer] = hasFailed && state == PeerState.FoundAgain ? PeerState.Found : PeerState.Settled;
        }
    }

    private enum PeerState
    {
        Found,
        FoundAgain,
        Settled,
    }
}
