using Mosaik.Discovery;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Drives the node's <see cref="ClusterCore"/>: announces and stores the cluster id, and enforces the configured id. The id identifies a
/// deployment's data, so that a replica that cannot reach its cluster never starts empty. A cluster can have several ids. Thread-safe.
/// </summary>
internal sealed class ClusterDriver(GroupsContext context) : IReadinessComponent
{
    private readonly Lock _lock = new();
    private readonly ClusterCore _core = new(context.ClusterId);
    private IReadOnlyList<Guid> _announcedIds = [];
    private volatile GroupSuspension? _mismatchSuspension;
    private volatile bool _hasDataAndId;
    private long _peersVersion;

    public string Kind => "cluster";

    public string Name => $"{context.ClusterId}";

    public bool AffectsReadiness => true;

    /// <summary>The file that persists the cluster ids, or null if the node has no data directory.</summary>
    public ClusterFile? File { get; } = context.DataDirectory is { } data ? new(context, data) : null;

    /// <summary>The cluster id that the operator should configure, or null if neither this node nor its peers know a cluster id.</summary>
    public Guid? Id => GetKnownIds().Min(static id => (Guid?)id);

    /// <summary>
    /// The reason for suspending all groups if the cluster id on disk or on the peers differs from the configured id; otherwise null.
    /// </summary>
    public GroupSuspension? MismatchSuspension => _mismatchSuspension;

    /// <summary>
    /// Returns whether the configured cluster id allows this node to bootstrap a group. Groups that need no quorum can be merged later, so
    /// for those groups it is enough that a peer or the data directory has confirmed the id.
    /// </summary>
    public bool AllowsBootstrap(bool requiresQuorum)
    {
        lock (_lock)
            return requiresQuorum ? _core.AllowsBootstrap : _core.IsConfirmed;
    }

    /// <summary>
    /// Returns whether groups may connect to a peer. Returns false if the peer belongs to a different cluster than the configured cluster.
    /// </summary>
    public bool IsPeerAllowed(SignedPeerEntry? peer)
    {
        if (context.ClusterId is null || peer?.Entry.TicketsOf(Descriptions.GroupDefinitionsClass).FirstOrDefault() is not { } announcement)
            return true;
        var ids = DefinitionCodec.DecodeClusterIds(announcement.Data.Span, includesUnconfirmed: true);
        lock (_lock)
        {
            if (!_core.IsForeign(ids))
                return true;
        }

        if (context.LogLimiter.ShouldLog(nameof(DefinitionsLog.PeerInOtherCluster), out _))
            DefinitionsLog.PeerInOtherCluster(context.Logger, peer.Id, ids[0]);
        return false;
    }

    /// <summary>Reads the data directory before the node contacts any peer. The call blocks.</summary>
    /// <param name="hasData">Whether the directory contains log entries of a quorum-based group.</param>
    public void Start(bool hasData)
    {
        if (context.ClusterId is not null)
            context.Discovery.Driver.Readiness.Add(this);
        lock (_lock)
        {
            _core.Restore(File?.Load() ?? [], hasData);
            Update();

            // Announce the configured id even before it is confirmed. Otherwise, new replicas of two different clusters could connect to
            // each other, and one cluster would be fenced (refuse all calls) because their logs conflict.
            if (!_core.IsConfirmed && context.ClusterId is { } configuredId)
                context.Definitions.AnnounceCluster([configuredId], isConfirmed: false);
        }
    }

    /// <inheritdoc cref="ClusterCore.Ids"/>
    public IReadOnlyList<Guid> GetLocalIds()
    {
        Refresh();
        lock (_lock)
            return _core.Ids;
    }

    /// <summary>Returns the ids that this node has or that its peers announce.</summary>
    public List<Guid> GetKnownIds() => [.. GetLocalIds(), .. context.Definitions.Peers.GetClusterIds().SelectMany(static ids => ids)];

    /// <summary>Adds the cluster ids recorded in a restored backup.</summary>
    public void AddRestoredIds(IEnumerable<Guid> ids)
    {
        lock (_lock)
        {
            _core.Restore(ids, _core.HasData);
            Update();
        }
    }

    /// <summary>Applies the latest changes to the cluster ids that peers announce by gossip.</summary>
    public void Refresh()
    {
        context.Definitions.Peers.Refresh(() => context.Discovery.Driver.State);
        lock (_lock)
        {
            if (_peersVersion != context.Definitions.Peers.Version)
                Update();
        }
    }

    /// <summary>Called by each quorum-based group after every iteration of its loop while the group is online.</summary>
    public void OnGroupOnline(PeerId leader)
    {
        if (_hasDataAndId || (leader != context.LocalId && !context.Discovery.Driver.State.SignedEntries.ContainsKey(leader)))
            return;
        Refresh();
        lock (_lock)
        {
            var previousState = (_core.HasData, _core.Ids);
            _core.OnGroupOnline(leader == context.LocalId ? () => ClusterCore.NewId(context.TimeProvider.GetUtcNow(), context.Random.NextUInt64()) : null);
            if (previousState != (_core.HasData, _core.Ids))
                Update();
        }
    }

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        Refresh();
        lock (_lock)
        {
            return _core.IsConfirmed ? ComponentReadiness.Ready
                : _mismatchSuspension is { } mismatch ? ComponentReadiness.NotReady($"has not been found: {mismatch.Reason}")
                : ComponentReadiness.WaitingForPeers("has not been found on a peer or in the data directory. Check Mosaik:Peers, the firewall and the volume");
        }
    }

    private void Update()
    {
        _peersVersion = context.Definitions.Peers.Version;
        _core.MergePeerIds(context.Definitions.Peers.GetClusterIds());
        _hasDataAndId = _core is { HasData: true, Ids.Count: > 0 };
        if (CreateMismatchSuspension() is var mismatch && mismatch != _mismatchSuspension)
            _mismatchSuspension = mismatch;
        if (!_core.IsConfirmed || _core.Ids.SequenceEqual(_announcedIds))
            return;
        if (context.ClusterId is null && (_announcedIds.Count == 0 || _announcedIds[0] != _core.Ids[0]))
            DefinitionsLog.ClusterIdKnown(context.Logger, _core.Ids[0]);
        _announcedIds = _core.Ids;
        context.Definitions.AnnounceCluster(_announcedIds, isConfirmed: true);
        File?.Store(_announcedIds);
    }

    private GroupSuspension? CreateMismatchSuspension() => _core.MismatchedId is not { } otherId ? null : new(
        SuspensionKind.DefinitionConflict,
        $"Mosaik:ClusterId is {context.ClusterId}, but {(_core.Ids.Count > 0 ? "the data directory belongs" : "the peers belong")} to cluster {otherId}",
        $"correct that setting or {(_core.Ids.Count > 0 ? "mount the right volume" : "Mosaik:Peers")}");
}
