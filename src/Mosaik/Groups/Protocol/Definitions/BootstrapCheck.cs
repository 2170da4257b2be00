using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Decides whether a voter may bootstrap (create) a quorum-based group. The group must not start empty if its data exists elsewhere: on a
/// peer, in a backup, or in a conversion source (docs/protocol/definitions.md#bootstrapping).
/// </summary>
/// <remarks>
/// <para>A <i>conversion source</i> is a log that a node stored before the <c>Replicas</c> setting made the group require a quorum.
/// The voter with the latest source converts it into the initial state of the quorum-based group.</para>
/// <para>A group's id depends on its settings, so peers may announce a <i>variant</i>: a group with the same name but another id.</para>
/// <para>The Describe methods return a reason not to proceed, or null if there is none. The reasons are written for operators, and call
/// the group "it" and a voter a "replica".</para>
/// </remarks>
internal sealed record BootstrapCheck
{
    public required PeerId LocalId { get; init; }

    public required GroupDefinition Definition { get; init; } // the group as this node's settings define it

    public required ResolvedGroup Group { get; init; } // the group to join, which may be an existing one with other settings

    /// <summary>The groups with the same name that peers have announced. Only peers that may still be alive are included.</summary>
    public required IReadOnlyList<DiscoveredGroup> PeerGroups { get; init; }

    public required IReadOnlyCollection<PeerId> ConnectedVoters { get; init; }

    /// <summary>The peers that this node waits for, because they may have a more recent conversion source.</summary>
    public IReadOnlyCollection<PeerId> AwaitedPeers { get; init; } = [];

    /// <summary>
    /// Whether the operator has set <c>ClusterId</c>, which declares that the cluster already exists. A group on a peer then counts as existing
    /// even if the peer holds it only in memory.
    /// </summary>
    public bool IsClusterIdConfigured { get; init; }

    /// <summary>Whether <c>ClusterId</c> is set but the node has no data from that cluster.</summary>
    public bool IsOutsideCluster { get; init; }

    /// <summary>Whether to wait for or restore a backup, or null if the group may start empty.</summary>
    public BackupLookupResult? Backup { get; init; }

    /// <summary>A connected voter whose handshake says that it has the group's data. Its announcement may arrive later than its handshake.</summary>
    public PeerId? ConnectedVoterWithData { get; init; }

    // The configured voter count, or a majority of the configured maximum number of members if that is larger.
    private int RequiredVoters => BootstrapQuorum.ComputeSize(Group.Safety.VoterCount, (Group.Safety as Safety.MajorityProfile)?.Members ?? 0);

    /// <summary>
    /// Checks, in this order, whether the group exists, whether it has a backup, and whether enough voters are ready. The resulting permit
    /// governs only an election that starts the group empty: <c>Wait</c> forbids campaigning, and <c>Refuse</c> also forbids voting.
    /// A group with a conversion source or a backup must never start empty, so even the node that converts or restores it gets <c>Refuse</c>.
    /// </summary>
    public BootstrapDecision Evaluate()
    {
        if (DescribeExistingGroup() is { } refusalReason)
            return new(BootstrapPermit.Refuse, refusalReason);
        var members = PeerGroups.Where(group => group.Id == Group.Id && group.HasFlags(GroupStateFlags.Voter)).ToList(); // one per voting peer
        var needsConversion = Group.ConversionSource is not null || members.Exists(static s => s.ConversionSourceEnd is not null);
        if (Backup is { } backup && !needsConversion)
            return DecideRestore(backup, members);
        if (IsOutsideCluster && !needsConversion)
            return BootstrapDecision.OutsideCluster;

        var waitPermit = needsConversion ? BootstrapPermit.Refuse : BootstrapPermit.Wait;
        if (ConnectedVoters.Count + 1 < RequiredVoters) // plus this node
            return new(waitPermit, Reason: null);
        var expectedVoters = members.Select(static member => member.Peer).OfType<PeerId>().Union(ConnectedVoters).Union(AwaitedPeers).ToList();
        // With at most 2n - 1 voters, any n = RequiredVoters of them may bootstrap the group (Bounded). With more, two disjoint sets of n
        // could each do so, so all voters must agree (Unanimous).
        var needsAllVoters = needsConversion || expectedVoters.Count + 1 > (2 * RequiredVoters) - 1;
        if (DescribeBusyPeer() is { } busyPeer)
            return new(waitPermit, busyPeer);
        if (needsAllVoters && DescribeMissingVoters(expectedVoters, needsConversion) is { } missingVoters)
            return new(waitPermit, missingVoters);

        if (!needsConversion)
            return new(needsAllVoters ? BootstrapPermit.Unanimous : BootstrapPermit.Bounded, Reason: null);
        const string ConversionReason = "the replica with the latest data from the time without Replicas is converting it";
        return new(BootstrapPermit.Refuse, ConversionReason) { ShouldConvert = HasLatestConversionSource(members) };
    }

    private static string FormatPeers(List<PeerId> peers) =>
        string.Join(", ", peers.Take(3).Select(static p => p.ToString("N", null))) + (peers.Count > 3 ? " and others" : "");

    /// <summary>
    /// Chooses the one voter that restores the group. A restore has no election in which a member with data could object, so all known
    /// voters must be connected and must have no data.
    /// </summary>
    private BootstrapDecision DecideRestore(BackupLookupResult backup, List<DiscoveredGroup> members)
    {
        if ((ConnectedVoterWithData ?? members.Find(static s => s.HasFlags(GroupStateFlags.Bootstrapped))?.Peer) is { } dataOwner)
            return new(BootstrapPermit.Refuse, $"it exists on {dataOwner:N}, and this node waits for a leader that has its data");
        var obstacle = backup.ShouldRestore ? DescribeRestoreObstacle(members) : backup.Reason;
        return new(BootstrapPermit.Refuse, obstacle ?? backup.Reason) { AwaitsBackup = true, ShouldRestore = obstacle is null };
    }

    // Returns null if this node should restore now. The voter with the smallest id restores.
    private string? DescribeRestoreObstacle(List<DiscoveredGroup> members)
    {
        var absentVoters = members.Select(static member => member.Peer).OfType<PeerId>().Except(ConnectedVoters).ToList();
        if (absentVoters.Count > 0)
            return $"its restore waits for {FormatPeers(absentVoters)}, which is downloading the backup or cannot be reached";
        if (ConnectedVoters.Count + 1 < RequiredVoters)
            return $"its restore starts when {RequiredVoters} replicas are connected";
        return ConnectedVoters.Append(LocalId).Min() is var restorer && restorer != LocalId
            ? $"{restorer:N} restores it, and needs the same Mosaik:RestoreFrom as this node"
            : DescribeBusyPeer();
    }

    private string? DescribeExistingGroup()
    {
        // Among the peers that have the data, prefer a voter, because only a voter can become the leader.
        var dataOwner = PeerGroups
            .Where(group => group.Id == Group.Id && HasGroupData(group))
            .MaxBy(static group => group.HasFlags(GroupStateFlags.Voter));
        if (dataOwner is not null && !dataOwner.HasFlags(GroupStateFlags.Voter))
            return $"{dataOwner.Peer:N} has its data on disk but is stopped or does not have it open; open it there, or set AllowEmptyStart to start it empty";
        var joinsExistingVariant = Group.Id != Definition.Id && Group.ConversionSource is null;
        return dataOwner is not null || joinsExistingVariant
            ? $"it exists on {dataOwner?.Peer?.ToString("N", null) ?? "other nodes"}, and this node waits for a leader that has its data"
            : null;
    }

    // A peer has data in two cases:
    // - It has the log on disk (Stored), but is not participating (Suspended).
    // - It votes in a group that has had a leader (Bootstrapped). The log must be on disk here too, unless ClusterId is set.
    private bool HasGroupData(DiscoveredGroup s) => s.HasFlags(GroupStateFlags.Stored | GroupStateFlags.Suspended)
        || (s.HasFlags(GroupStateFlags.Voter | GroupStateFlags.Bootstrapped) && (IsClusterIdConfigured || s.HasFlags(GroupStateFlags.Stored)));

    // A peer is busy if it may yet find the group's data on its disk, or if it is bootstrapping a variant that takes precedence.
    private string? DescribeBusyPeer()
    {
        if (PeerGroups.FirstOrDefault(static group => group.HasFlags(GroupStateFlags.Opening)) is { } opening)
            return $"{opening.Peer:N} is still reading its data directory";
        return FindSmallerVariant() is { } smaller ? $"{smaller.Peer:N} is bootstrapping it with {smaller.Safety?.SettingValue}" : null;
    }

    /// <summary>
    /// Finds peers that can bootstrap the same group with a smaller configured voter count. They take precedence, and this node joins their
    /// group.
    /// </summary>
    private DiscoveredGroup? FindSmallerVariant() => PeerGroups
        .Where(static group => group.HasFlags(GroupStateFlags.Voter) && !group.HasFlags(GroupStateFlags.Bootstrapped))
        .Where(group => group.Safety is { VoterCount: > 0 } safety && safety.VoterCount < Group.Safety.VoterCount)
        .Where(group => Definition.MatchesIgnoringSafety(group))
        .GroupBy(static group => group.Id)
        .FirstOrDefault(static voters => voters.Count() >= voters.First().Safety?.VoterCount)?.First(); // the variant has all its voters

    private string? DescribeMissingVoters(List<PeerId> expectedVoters, bool needsConversion)
    {
        var missing = expectedVoters.Except(ConnectedVoters).ToList();
        if (missing.Count == 0)
            return null;
        if (needsConversion)
            return $"this node waits for {FormatPeers(missing)}, which may have later data from the time without Replicas";
        var replicaCount = expectedVoters.Count + 1;
        return $"{replicaCount} replicas have it open, so bootstrapping needs all of them, and {FormatPeers(missing)} cannot be reached; restore "
            + $"the connection, or set Safety to Majority:{Group.Safety.VoterCount}:{replicaCount} so that more than half are enough";
    }

    // Among equally recent conversion sources, the node with the smallest id wins.
    private bool HasLatestConversionSource(List<DiscoveredGroup> members) => Group.ConversionSource?.ConversionSourceEnd is { } localEnd
        && members.TrueForAll(other => other.ConversionSourceEnd is not { } end || end < localEnd || (end == localEnd && other.Peer > LocalId));
}

/// <summary>The decision on whether a voter may bootstrap a group.</summary>
/// <param name="Permit">The permission that is passed to the Raft core.</param>
/// <param name="Reason">
/// A sentence fragment that explains why the node is waiting. Null if the node is not waiting, or is only waiting for more voters.
/// </param>
internal sealed record BootstrapDecision(BootstrapPermit Permit, string? Reason)
{
    /// <summary>The decision for a node that has a configured cluster id, but no data from that cluster.</summary>
    public static BootstrapDecision OutsideCluster { get; } = new(
        BootstrapPermit.Refuse,
        "Mosaik:ClusterId is set, and this node has no data of that cluster yet, so it waits for the replicas that do; "
        + "remove the setting only for the first deployment of a service, or to start empty");

    /// <summary>Whether this node turns its conversion source into the group's initial state, and becomes the first voter.</summary>
    public bool ShouldConvert { get; init; }

    /// <summary>Whether the group has, or may have, a backup that must be restored first.</summary>
    public bool AwaitsBackup { get; init; }

    /// <summary>Whether this node restores the backup and becomes the first voter.</summary>
    public bool ShouldRestore { get; init; }
}

/// <summary>The result of looking up the backup of a group that must not start empty.</summary>
/// <param name="ShouldRestore">Whether the backup can be restored. Otherwise the group waits.</param>
/// <param name="Reason">A sentence fragment that explains why the group is not bootstrapped.</param>
internal sealed record BackupLookupResult(bool ShouldRestore, string Reason)
{
    public static BackupLookupResult Restore { get; } = new(ShouldRestore: true, "it is being restored from its backup");
}
