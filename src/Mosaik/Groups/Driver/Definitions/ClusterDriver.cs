using Mosaik.Discovery;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Announces, stores and enforces the cluster id, following the rules in <see cref="ClusterCore"/>. Thread-safe.
/// </summary>
/// <remarks>
/// The first leader of a quorum-based group generates the id. Several leaders may do so at once, so a cluster can have several ids. The
/// operator or a <see cref="IClusterRecord"/> copies one into the configuration.
/// A node then bootstraps nothing until that id is <i>confirmed</i>: found in its data directory
/// or announced by a peer. A replica that cannot reach its cluster therefore never starts empty.
/// Nodes gossip their cluster ids in the announcement that also describes their groups, which <c>context.Definitions</c> manages.
/// </remarks>
internal sealed class ClusterDriver(GroupsContext context) : IReadinessComponent
{
    private readonly Lock _lock = new();
    private readonly ClusterCore _core = new(context.ClusterId);
    private readonly ClusterRecorder? _recorder = context.Policy.ClusterRecord is { } record ? new(context, record) : null;
    private IReadOnlyList<Guid> _announcedIds = [];
    private volatile GroupSuspension? _mismatchSuspension;
    private volatile bool _hasDataAndId; // once true, OnGroupOnline has nothing left to record and skips the lock
    private volatile bool _storesIds; // an id on disk says that stored data exists, so groups that are kept in memory must not cause one
    private long _mergedPeersVersion; // the version of the peers' announcements that was last merged

    public string Kind => "cluster";

    public string Name => $"{context.ClusterId}";

    public bool AffectsReadiness => true;

    /// <summary>The file that persists the cluster ids, or null if the node has no data directory.</summary>
    public IClusterIdStore? File => context.Storage?.ClusterIds;

    /// <summary>The id that the operator should configure: the oldest known id (ids sort by creation time), or null if none is known.</summary>
    public Guid? Id => GetKnownIds().Min(static id => (Guid?)id);

    /// <summary>
    /// The reason for suspending all groups if the cluster id on disk or on the peers differs from the configured id; otherwise null.
    /// </summary>
    public GroupSuspension? MismatchSuspension => _mismatchSuspension;

    /// <summary>Whether the deployment keeps the id outside the data directories, so that the operator need not configure it.</summary>
    public bool IsRecorded => _recorder is { IsFailing: false } && File is not null;

    /// <summary>Where the id with which the node has started comes from, in words for operators.</summary>
    public string IdSource => (context.ClusterId, context.Policy.ClusterRecord) switch
    {
        (null, _) => "the file \"cluster\" in the data directory",
        (_, { } record) => $"{record.Description} (Mosaik:ClusterId)",
        _ => "Mosaik:ClusterId",
    };

    /// <inheritdoc cref="ClusterCore.HasData"/>
    public bool HasData
    {
        get
        {
            lock (_lock)
                return _core.HasData;
        }
    }

    /// <inheritdoc cref="ClusterCore.HasStartedWithId"/>
    public bool HasStartedWithId(bool isPersisted)
    {
        lock (_lock)
            return _core.HasStartedWithId(isPersisted);
    }

    /// <inheritdoc cref="ClusterCore.AllowsBootstrap"/>
    public bool AllowsBootstrap(bool requiresQuorum, bool isPersisted)
    {
        lock (_lock)
            return _core.AllowsBootstrap(requiresQuorum, isPersisted);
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
            _core.Start(File?.Load() ?? [], hasData);
            _storesIds = hasData || _core.HasStartedWithId(isPersisted: true);
            MergeAndAnnounceIds();

            // Announce the configured id even before it is confirmed. Otherwise, new replicas of two different clusters could connect to
            // each other. Their logs would conflict, and one cluster would then refuse all calls.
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
    public List<Guid> GetKnownIds() => [.. GetLocalIds(), .. context.Definitions.PeerDefinitionCache.GetClusterIds().SelectMany(static ids => ids)];

    /// <summary>Adds the cluster ids recorded in a restored backup.</summary>
    public void AddRestoredIds(IEnumerable<Guid> ids)
    {
        lock (_lock)
        {
            StartStoringIds();
            _core.Add(ids);
            MergeAndAnnounceIds();
        }
    }

    /// <summary>Applies the latest changes to the cluster ids that peers announce by gossip.</summary>
    public void Refresh()
    {
        context.Definitions.PeerDefinitionCache.Refresh(() => context.Discovery.Driver.State);
        lock (_lock)
        {
            if (_mergedPeersVersion != context.Definitions.PeerDefinitionCache.Version)
                MergeAndAnnounceIds();
        }
    }

    /// <summary>Called by each quorum-based group after every iteration of its loop while the group is online.</summary>
    public void OnGroupOnline(PeerId leader, bool isStored)
    {
        // A group that is kept in memory must be able to start empty after a full stop.
        if (isStored && _hasDataAndId)
            _recorder?.Start();
        if (isStored && !_storesIds)
        {
            lock (_lock)
                StartStoringIds();
        }

        // Wait until the leader's announcement has arrived, because it contains the leader's cluster ids.
        var isLeader = leader == context.LocalId;
        if (_hasDataAndId || (!isLeader && !context.Discovery.Driver.State.SignedEntries.ContainsKey(leader)))
            return;
        Refresh();
        lock (_lock)
        {
            var previousState = (_core.HasData, _core.Ids);
            _core.OnGroupOnline(createId: isLeader ? () => ClusterCore.NewId(context.TimeProvider.GetUtcNow(), context.Random.NextUInt64()) : null);
            if (previousState != (_core.HasData, _core.Ids))
                MergeAndAnnounceIds();
        }
    }

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        Refresh();
        lock (_lock)
        {
            if (_core.IsConfirmed)
                return ComponentReadiness.Ready;
            if (_mismatchSuspension is { } mismatch)
                return ComponentReadiness.NotReady($"has not been found: {mismatch.Reason}");
            return ComponentReadiness.WaitingForPeers(
                "has not been found on a peer or in the data directory. Check Mosaik:Peers, the firewall and the volume. If all data is lost, set "
                + $"Mosaik:RestoreFrom or, to start empty, remove {IdSource} and restart all replicas");
        }
    }

    // Merges the peers' ids and checks for a mismatch. The caller holds the lock.
    private void MergeAndAnnounceIds()
    {
        _mergedPeersVersion = context.Definitions.PeerDefinitionCache.Version;
        _core.MergePeerIds(context.Definitions.PeerDefinitionCache.GetClusterIds());
        _hasDataAndId = _core is { HasData: true, Ids.Count: > 0 };
        var mismatch = CreateMismatchSuspension();
        if (mismatch != _mismatchSuspension) // an equal instance is kept, because groups detect a change by reference
            _mismatchSuspension = mismatch;

        // Announce and store the ids if they have changed. Log the oldest id, so that the operator can configure it.
        if (!_core.IsConfirmed || _core.Ids.SequenceEqual(_announcedIds))
            return;
        if (context.ClusterId is null && _recorder is null && (_announcedIds.Count == 0 || _announcedIds[0] != _core.Ids[0]))
            DefinitionsLog.ClusterIdKnown(context.Logger, _core.Ids[0]);
        _announcedIds = _core.Ids;
        context.Definitions.AnnounceCluster(_announcedIds, isConfirmed: true, isConfigured: context.ClusterId is not null);
        StoreIds();
    }

    // The caller holds the lock.
    private void StartStoringIds()
    {
        if (_storesIds)
            return;
        _storesIds = true;
        StoreIds();
    }

    private void StoreIds()
    {
        if (_storesIds && _announcedIds.Count > 0)
            File?.Store(_announcedIds);
    }

    private GroupSuspension? CreateMismatchSuspension()
    {
        if (_core.MismatchedId is not { } otherId)
            return null;
        var (source, fix) = _core.Ids.Count > 0 ? ("the data directory belongs", "mount the right volume") : ("the peers belong", "Mosaik:Peers");
        var cause = $"{IdSource} is {context.ClusterId}, but {source} to cluster {otherId}";
        return new(SuspensionKind.DefinitionConflict, cause, $"correct that setting or {fix}");
    }
}
