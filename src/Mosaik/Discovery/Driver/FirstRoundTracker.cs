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
    private readonly SortedDictionary<PeerId, bool> _isAwaitedByPeer = [];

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

    /// <summary>Returns the peers that a search has found, and with which no catalog exchange has succeeded or failed.</summary>
    public List<PeerId> GetAwaitedPeers()
    {
        lock (_lock)
            return [.. _isAwaitedByPeer.Where(static peer => peer.Value).Select(static peer => peer.Key)];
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
            if (_isAwaitedByPeer.Count < MaxFoundPeers)
                _isAwaitedByPeer.TryAdd(peer, value: true);
        }
    }

    /// <summary>Records the success or failure of a catalog exchange. The peer is not awaited again, even if a search reports it again.</summary>
    public void OnSyncFinished(PeerId peer)
    {
        lock (_lock)
        {
            if (_isAwaitedByPeer.ContainsKey(peer))
                _isAwaitedByPeer[peer] = false;
        }
    }
}
