using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>The outbound catalog syncs in progress. <see cref="SyncTable"/> uses the counts to enforce its concurrency limits.</summary>
internal sealed class RunningSyncs
{
    private readonly Dictionary<PeerId, List<RunningSync>> _byPeer = [];
    private readonly Dictionary<long, RunningSync> _byId = [];
    private long _lastId;

    public int Background { get; private set; }

    public int Refreshing { get; private set; }

    public int Learning { get; private set; }

    public int Reconnecting { get; private set; }

    public int CountOf(PeerId peer) => Of(peer).Count;

    /// <summary>Returns the most recently started sync with a peer, or null.</summary>
    public RunningSync? LatestOf(PeerId peer) => Of(peer) is [.., var latest] ? latest : null;

    /// <summary>
    /// Returns a sync with the peer that another caller can still share, because it has not sent its snapshot yet. Returns null if there is
    /// none.
    /// </summary>
    public RunningSync? JoinableOf(PeerId peer) => Of(peer).FindLast(static sync => !sync.IsSent);

    /// <summary>Returns a sync by id, or null if it has finished.</summary>
    public RunningSync? Find(long id) => _byId.GetValueOrDefault(id);

    public SyncStart Start(PeerId peer, SyncKind kind, bool isBackground)
    {
        var sync = new RunningSync(++_lastId, peer, kind);
        Count(kind, 1);
        if (!_byPeer.TryGetValue(peer, out var running))
            _byPeer[peer] = running = [];
        running.Add(sync);
        _byId[sync.Id] = sync;
        if (isBackground)
            MoveToBackground(sync);
        return new SyncStart(sync.Id, peer, IsNew: true);
    }

    /// <summary>Counts the sync as a background sync from now on, even if it was started by an explicit request.</summary>
    public void MoveToBackground(RunningSync sync)
    {
        if (!sync.IsBackground)
            Background++;
        sync.IsBackground = true;
    }

    /// <summary>Removes and returns a sync, or returns null if it was not running.</summary>
    public RunningSync? End(long id)
    {
        if (!_byId.Remove(id, out var sync))
            return null;
        var running = Of(sync.Peer);
        running.Remove(sync);
        if (running.Count == 0)
            _byPeer.Remove(sync.Peer);
        if (sync.IsBackground)
            Background--;
        Count(sync.Kind, -1);
        return sync;
    }

    private void Count(SyncKind kind, int change)
    {
        switch (kind)
        {
            case SyncKind.Refresh:
                Refreshing += change;
                break;
            case SyncKind.Learned:
                Learning += change;
                break;
            case SyncKind.Reconnect:
                Reconnecting += change;
                break;
        }
    }

    private List<RunningSync> Of(PeerId peer) => _byPeer.GetValueOrDefault(peer) ?? [];
}
