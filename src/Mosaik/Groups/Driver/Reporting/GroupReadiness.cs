using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>
/// Answers the node's readiness probe for one group. <see cref="ReadinessRule"/> decides. This class collects the rule's inputs, and remembers
/// what the rule needs from earlier probes, such as how long the group has had no leader. Thread-safe.
/// </summary>
internal sealed class GroupReadiness(GroupsContext context, GroupInstance group) : IReadinessComponent
{
    // A new release that migrates a group's data makes the group read-only (sealed). After a rollback to the old release, the group stays
    // sealed until no replica runs the new release. This result still passes the readiness probe, so that the rollback can finish.
    private static readonly ComponentReadiness SealedResult = new(
        ComponentState.AwaitingReplicas,
        "is sealed by a migration, and rejects writes until all its voters are connected and none declares that migration");

    private readonly Lock _lock = new();
    private readonly TimeSpan _openedAt = context.Now;
    private bool _wasReady;
    private ComponentReadiness? _previousResult;
    private TimeSpan? _bootstrappingSince;
    private TimeSpan? _leaderlessSince;

    /// <summary>
    /// The component kind: the first word of a collection's label, or "group". A priority queue's label uses the name from Rust mosaik,
    /// "depq", which is shown as "queue".
    /// </summary>
    public string Kind => group.Options is { Collection: not null, Label: { } label }
        ? label.Split(' ')[0].Replace("depq", "queue", StringComparison.Ordinal)
        : "group";

    public string Name => (group.Options.Collection is { } collection ? collection.Name : group.Options.Name ?? group.Id.Name) ?? $"{group.Id:S}";

    public bool AffectsReadiness { get => field || group.Options.AffectsReadiness; set; }

    public bool HasMultiVoterQuorum => group.Driver.Status.Current is { IsOnline: true, Core.QuorumStatus.QuorumSize: > 1 };

    /// <summary>Whether the group has never been online and too few replicas have opened it, so that a call need not wait for a leader.</summary>
    public bool IsAwaitingReplicas => group.Driver.Status.Current is { OnlineTransitionCount: 0, Core.QuorumStatus.QuorumSize: > 0 }
        && CheckReadiness(context.Discovery.Driver.Readiness.GetContext()).State == ComponentState.AwaitingReplicas;

    /// <summary>Whether this member is loading its data, or a peer has yet to load the data on its disk.</summary>
    public bool IsAwaitingLoad => IsBeingLoaded(group.Driver);

    /// <summary>The migration that must complete before the group's collection is online, if there is one.</summary>
    public IReadinessComponent? Migration { get; set; }

    /// <summary>Whether this group is new while another is being loaded. Its bootstrap may need that group's quorum, or the tables of a database.</summary>
    public bool MayAwaitLoadOf(IEnumerable<GroupDriver> otherGroups) =>
        group.Driver is { Context.RequiresQuorum: true, Status.Current.Voters.Count: 0 } && otherGroups.Where(other => other != group.Driver).Any(IsBeingLoaded);

    /// <summary>Describes the group's state, as the reason why one of its conditions is not met.</summary>
    public string DescribeState()
    {
        var discovery = context.Discovery.Driver;
        var readinessContext = discovery.Readiness.GetContext();
        var status = group.Driver.Status.Current;
        var readiness = CheckReadiness(readinessContext);
        var isHealthy = status.IsOnline && readiness.State == ComponentState.Ready;
        List<string?> sentences = [((IReadinessComponent)this).Describe(isHealthy ? readiness with { Reason = "is online" } : readiness)];
        if (Migration?.CheckReadiness(readinessContext) is { State: not ComponentState.Ready } migration)
            sentences.Add(Migration.Describe(migration));
        if (status.Leader is { } leader)
            sentences.Add($"Its leader is {(leader == context.LocalId ? "this node" : $"{leader:N}")}, and the commit index is {status.Committed.Index}.");
        if (status is { IsOnline: true, IsVoterSetComplete: false })
            sentences.Add($"Not all of its voters are present{VoterRecord.DescribeMissing(status.Core.VoterRecords)}.");
        var memberCount = group.Driver.Bonds.Count;
        sentences.Add(memberCount == 0 ? "No other member is connected." : $"Connected members besides this node: {memberCount}.");
        if ((memberCount == 0 || status.Leader is null) && group.Driver.Context.Loading.Description is null)
            sentences.AddRange(discovery.GetLikelyCauses());
        return WaitReasons.Join(sentences);
    }

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        var inputs = CollectInputs();
        lock (_lock)
        {
            var now = context.Now;
            var quorum = inputs.Status.QuorumStatus;
            var isLeaderlessDespiteQuorum = inputs.Status.Leader is null && quorum.PresentCount >= quorum.QuorumSize;
            _leaderlessSince = isLeaderlessDespiteQuorum ? (_leaderlessSince ?? now) : null;
            inputs = inputs with
            {
                WasReady = _wasReady,
                PreviousResult = _previousResult,
                BootstrapDuration = now - (_bootstrappingSince ?? now),
                TimeWithoutLeader = now - (_leaderlessSince ?? now),
            };
            var result = ReadinessRule.Evaluate(inputs, readinessContext);
            _wasReady |= result.State == ComponentState.Ready;
            _previousResult = result;
            _bootstrappingSince = result.State == ComponentState.Bootstrapping ? _bootstrappingSince ?? now : null;
            if (group.Driver.Context.Migrator is { } migrator)
                result = migrator.AdjustReadiness(result, group.Driver.Status.Current, readinessContext);
            else if (result.State <= ComponentState.AwaitingReplicas && FindAbandonedData(inputs.Status) is { } storedGroup)
                result = ComponentReadiness.NotReady(DescribeAbandonedData(storedGroup));
            var isSealedWithoutLocalMigration = inputs.Status is { IsSealed: true, CanVote: true } && !group.Driver.SealHolders.HasHolders;
            if (!AffectsReadiness || !isSealedWithoutLocalMigration || result.State != ComponentState.Ready)
                return result;
            return context.MigrationTargets.FindNewerCopy((UniqueId)group.Driver.Context.Definition.IdWithoutSafety) is var (cause, fix)
                ? ComponentReadiness.NotReady($"{cause}. {fix}")
                : SealedResult;
        }
    }

    private static List<PeerId> FindLoadingPeers(List<DiscoveredGroup> announcements) =>
        [.. announcements.Where(static s => s.HasFlags(GroupStateFlags.Opening)).Select(static s => s.Peer).OfType<PeerId>()];

    private static string DescribeAbandonedData(GroupId storedGroup) =>
        $"has started empty, although the data directory has the group {storedGroup:S} with the same key or name, which nothing has opened. "
        + "If a release has changed the Signature, restore the earlier one, or keep the state with GroupOptions.Migration and a Signature that "
        + "has not been used yet. If that group is obsolete or belongs to another shard or tenant, set AllowEmptyStart";

    /// <summary>
    /// Returns the stored group that would have suspended an application's new group, if peers had not bootstrapped that group already.
    /// A group that was written before this process started is not new: this node has only returned with an old volume.
    /// </summary>
    private GroupId? FindAbandonedData(in RaftStatus status)
    {
        if (group.Driver.Context is not { Variants: not null, Options.IsMigrationSource: false, UnopenedData: var data })
            return null;
        if (data.DecideForDisk().Obstacle is not { Relation: not (NameRelation.SameName or NameRelation.DroppedName) } stored)
            return null;
        if (!data.HasNewDirectory && !status.IsUnwritten) // a restart alone must not make the empty group ready
            return null;
        return status.History?.FirstWriteAt < (long)context.Discovery.Driver.Local.ProcessStartMs ? null : stored.Group;
    }

    // Learners usually belong to another service than the voters, and say nothing about the capacity of this one.
    private (int Count, int LaggingCount) CountOtherReplicas(bool canVote)
    {
        var replicas = FindAnnouncements(group.Driver).Where(member => member.HasFlags(GroupStateFlags.Voter) == canVote)
            .Select(static member => member.Peer).OfType<PeerId>().Where(group.Driver.Bonds.HasMember).ToList();
        return (replicas.Count, replicas.Count(context.Definitions.PeerDefinitionCache.IsLagging));
    }

    private bool IsBeingLoaded(GroupDriver driver) => driver.Context.Loading.Description is not null || FindLoadingPeers(FindAnnouncements(driver)).Count > 0;

    private List<DiscoveredGroup> FindAnnouncements(GroupDriver driver) =>
        context.Definitions.PeerDefinitionCache.Find(driver.Context.Definition, includeInferred: false).FindAll(s => s.Id == driver.GroupId);

    private GroupReadinessInputs CollectInputs()
    {
        var driver = group.Driver;
        var catalog = context.Discovery.Catalog;
        var status = driver.Status.Current;
        var absentVoters = status.Voters.Select(static voter => voter.PeerId).Where(IsAbsent).ToList();

        // While the group is offline, the peers' gossiped announcements show whether the group already exists on another node.
        // Entries that are only inferred from a peer's list of group ids are excluded.
        var announcements = status.IsOnline ? [] : FindAnnouncements(driver);
        var loadingVoters = FindLoadingPeers(announcements).FindAll(absentVoters.Contains);
        var loadingText = string.Concat(loadingVoters.Select(static voter => $"; {voter:N} is loading its data"));
        var existsNowhere = status.Core is { LastLogEntry.Index.IsZero: true, HasPeerWithLog: false }
            && !announcements.Exists(static s => s.HasFlags(GroupStateFlags.Bootstrapped | GroupStateFlags.Voter));
        var lag = driver.Statistics.LastingLag;
        return new GroupReadinessInputs(status.Core, context.Now - _openedAt)
        {
            IsDiskFullAlone = driver.QuotaPort.IsDiskFullAlone,
            LoadProgress = driver.Context.Loading.Description,
            Lag = lag,
            OtherReplicas = lag is null ? default : CountOtherReplicas(status.Core.CanVote),
            RequiresQuorum = group.Options.Safety.Digest is not null, // only Safety.Available has no digest
            IsNew = existsNowhere && group.Options.AllowBootstrap && context.Cluster.AllowsBootstrap(requiresQuorum: true, driver.Context.IsPersisted),
            HasSettled = status.HasSettled,
            Failure = driver.Statistics.Failure,
            MissingVotersDescription = UnavailabilityText.Describe(status.Core) is { } description ? description + loadingText : null,
            HasUnreachedMembers = catalog.PeersOf(group.Id).Any(peer => IsAbsent(peer.Id)),
            AreAllVotersAccountedFor = absentVoters.TrueForAll(context.Discovery.Driver.Node.Events.HasLeft),
            IsClosedOnPeer = announcements.Exists(static s => s.HasFlags(GroupStateFlags.Closed)),
            AbsentVotersAreRunning = absentVoters.Count > 0 && loadingVoters.Count == 0 && absentVoters.TrueForAll(voter => catalog.GetSigned(voter) is not null),
        };

        bool IsAbsent(PeerId peer) => peer != context.LocalId && !driver.Bonds.HasMember(peer);
    }
}
