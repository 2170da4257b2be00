using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>The outbound catalog syncs in progress. <see cref="SyncTable"/> uses the counts to enforce its concurrency limits.</summary>
internal sealed class RunningSyncs
{
    private readonly Dictionary<PeerId, List<RunningSync>> _byPeer = [];
    private readonly Dictionary<long, RunningSync> _byId = [];
    private readonly int[] _countsByKind = new int[Enum.GetValues<SyncKind>().Length];
    private long _lastId;

    public int BackgroundCount { get; private set; }

    public int GetCount(PeerId peer) => GetPeerSyncs(peer).Count;

    public int GetCount(SyncKind kind) => _countsByKind[(int)kind];

    /// <summary>Returns the most recently started sync with a peer, or null.</summary>
    public RunningSync? FindLatest(PeerId peer) => GetPeerSyncs(peer) is [.., var latest] ? latest : null;

    /// <summary>Returns a sync that another caller can share because it has not yet captured the catalog to send, or null.</summary>
    public RunningSync? FindShareable(PeerId peer) => GetPeerSyncs(peer).FindLast(static sync => !sync.HasCapturedSnapshot);

    /// <summary>Returns a sync by id, or null if it has finished.</summary>
    public RunningSync? Find(long id) => _byId.GetValueOrDefault(id);

    public SyncStart Start(PeerId peer, SyncKind kind, bool isBackground)
    {
        var sync = new RunningSync(++_lastId, peer, kind);
        _countsByKind[(int)kind]++;
        if (!_byPeer.TryGetValue(peer, out var peerSyncs))
            _byPeer[peer] = peerSyncs = [];
        peerSyncs.Add(sync);
        _byId[sync.Id] = sync;
        if (isBackground)
            MoveToBackground(sync);
        return new SyncStart(sync.Id, peer, IsNew: true);
    }

    /// <summary>Makes the sync a background sync, which counts toward a shared concurrency limit and is retried on failure.</summary>
    public void MoveToBackground(RunningSync sync)
    {
        if (!sync.IsBackground)
            BackgroundCount++;
        sync.IsBackground = true;
    }

    /// <summary>Removes and returns a sync, or returns null if it was not running.</summary>
    public RunningSync? Remove(long id)
    {
        if (!_byId.Remove(id, out var sync))
            return null;
        var peerSyncs = GetPeerSyncs(sync.Peer);
        peerSyncs.Remove(sync);
        if (peerSyncs.Count == 0)
            _byPeer.Remove(sync.Peer);
        if (sync.IsBackground)
            BackgroundCount--;
        _countsByKind[(int)sync.Kind]--;
        return sync;
    }

    private List<RunningSync> GetPeerSyncs(PeerId peer) => _byPeer.GetValueOrDefault(peer) ?? [];
}
