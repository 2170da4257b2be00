using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>
/// Decides whether a member may bootstrap (create) its group. A group must not start empty if its data exists elsewhere: on a peer, in a
/// backup, or in a conversion source (docs/protocol/definitions.md#bootstrapping). Drivers record the facts and execute the decision.
/// </summary>
/// <remarks>
/// The Describe methods return a reason not to proceed, or null if there is none. The reasons are written for operators, and call the group
/// "it" and a voter a "replica".
/// </remarks>
internal sealed class BootstrapCore
{
    /// <summary>
    /// The longest wait of a group without a quorum for discovery, from the start of the node, and for members, from the opening of the group.
    /// </summary>
    public static readonly TimeSpan DiscoveryTimeout = TimeSpan.FromSeconds(30);

    // Before a restore, a peer is ignored if it has not renewed its peer entry for this long; a running node renews it twice in that time.
    // After a disaster, the surviving nodes of other services still gossip the entries of the destroyed replicas for minutes.
    private static readonly TimeSpan PeerEntryRenewalTimeout = TimeSpan.FromSeconds(30);

    // Short, because a process that is stopped at a breakpoint never answers.
    private static readonly TimeSpan MachineDiscoveryTimeout = TimeSpan.FromMilliseconds(500);

    private readonly BootstrapFacts _facts;
    private readonly ClusterView _view;
    private readonly List<DiscoveredGroup> _liveGroups; // the announcements of peers that may still be alive

    private BootstrapCore(BootstrapFacts facts, ClusterView view)
    {
        _facts = facts;
        _view = view;
        _liveGroups = [.. view.Announcements.Where(a => MayBeAlive(a) && !IsIgnoredForRestore(a)).Select(static a => a.Group)];
    }

    // The configured voter count, or a majority of the configured maximum number of members if that is larger.
    private int RequiredVoters =>
        BootstrapQuorum.ComputeSize(_view.Group.Safety.VoterCount, (_view.Group.Safety as Safety.MajorityProfile)?.Members ?? 0);

    /// <summary>Returns the final decision. The first rule that applies decides.</summary>
    public static BootstrapDecision Decide(in BootstrapFacts facts)
    {
        if (facts.NeedsClusterView)
            return new BootstrapCore(facts, facts.Cluster ?? throw new ArgumentException("The cluster view must be set.", nameof(facts))).DecideForVoter();
        if (facts.RequiresQuorum)
            return new(facts.IsVoterOfNewGroup ? BootstrapCause.Suspended : BootstrapCause.NotNeeded);
        if (!facts.IsNewWithoutQuorum)
            return new(BootstrapCause.NotNeeded);
        if (facts.ClusterIdSource is { } source)
            return RefuseOutsideCluster(source);
        return FindPermanentBan(facts.Origin) is { } ban ? new(ban) : DecideWithoutQuorum(facts.Discovery ?? new());
    }

    /// <summary>
    /// Returns why a member may never start its group empty, or null. The Raft core needs this part of the decision from its first handshake.
    /// </summary>
    public static BootstrapCause? FindPermanentBan(MemberOrigin origin)
    {
        if (!origin.AllowsBootstrap)
            return BootstrapCause.NotAllowed;
        return origin.ReplacesJournal || origin.AwaitsOtherHistory ? BootstrapCause.LostData : null;
    }

    /// <summary>
    /// Without a quorum, a lone member elects itself, and its commits are rolled back if another member has done the same. So it first waits
    /// for everything that could reveal that member. The wait is limited, because this mode must stay available in a partition.
    /// </summary>
    private static BootstrapDecision DecideWithoutQuorum(DiscoveryProgress discovery)
    {
        var search = discovery.RunningSearch ?? (discovery.UnheardPeers.Count > 0 ? FormatPeers(discovery.UnheardPeers) : discovery.SilentSeeds);
        var members = discovery.ConnectingMembers.Count > 0 ? FormatPeers(discovery.ConnectingMembers) : null;
        var awaited = (discovery.Uptime < DiscoveryTimeout ? search : null) ?? (discovery.Elapsed < DiscoveryTimeout ? members : null);
        if (awaited is null)
            return new(BootstrapCause.NotNeeded) { IgnoredPeers = members ?? search };
        return new(BootstrapCause.AwaitsDiscovery, $"this node waits for an answer from {awaited}, because it may exist already") { PostponesTimeouts = true };
    }

    private static BootstrapDecision RefuseOutsideCluster(string source) => new(
        BootstrapCause.OutsideCluster,
        $"{source} names an existing cluster, and this node has no data of that cluster yet, so it waits for the replicas that do; if all data "
        + $"is lost, set Mosaik:RestoreFrom. For the first deployment of a service, or to start empty, remove {source} and restart all replicas");

    private static string FormatPeers(IReadOnlyList<PeerId> peers) =>
        string.Join(", ", peers.Take(3).Select(static p => p.ToString("N", null))) + (peers.Count > 3 ? " and others" : "");

    /// <summary>
    /// The lock in the machine directory rules out a second group, so its holder needs no witnesses. It only gives the other processes time to
    /// announce a group of the same name with other settings.
    /// </summary>
    private BootstrapDecision DecideForHolder()
    {
        if (_view.Backup is { } source) // the source of a migration, or related data
        {
            var migrates = source.ShouldRestore && _facts.Progress == LocalProgress.None;
            return new(migrates ? BootstrapCause.Migrates : BootstrapCause.AwaitsBackup, source.Reason) { PostponesTimeouts = source.PostponesTimeouts };
        }

        return _view.AreAllMembersConnected || _view.Elapsed >= MachineDiscoveryTimeout
            ? new(BootstrapCause.Allowed)
            : new(BootstrapCause.AwaitsDiscovery, "this node looks for the other processes of its network");
    }

    private BootstrapDecision DecideForVoter()
    {
        if (_facts.HoldsDirectory)
            return DecideForHolder();
        if (_view.UnsupportedPeer is { } unsupportedPeer)
            return new(BootstrapCause.UnsupportedPeer, $"it may exist on {unsupportedPeer}, which {ContactFault.ReleaseCause}");
        if (DescribeExistingGroup() is { } refusalReason)
            return new(BootstrapCause.ExistsElsewhere, refusalReason);
        var members = _liveGroups.FindAll(group => group.Id == _view.Group.Id && group.HasFlags(GroupStateFlags.Voter)); // one per voting peer
        var needsConversion = _view.Group.ConversionSource is not null || members.Exists(static s => s.ConversionSourceEnd is not null);
        if (needsConversion)
            return DecideConversion(members);
        if ((FindPendingRestore(members) ?? _view.Backup) is { } backup)
            return DecideRestore(backup, members);
        if (_facts.ClusterIdSource is { } source)
            return RefuseOutsideCluster(source);
        return FindPermanentBan(_facts.Origin) is { } ban ? new(ban) : DecideEmptyStart(members);
    }

    private BootstrapDecision DecideEmptyStart(List<DiscoveredGroup> members)
    {
        if (_view.ConnectedVoters.Count + 1 < RequiredVoters) // plus this node
            return new(BootstrapCause.TooFewVoters);
        if (DescribeBusyPeer() is { } busyPeer)
            return new(BootstrapCause.PeerIsBusy, busyPeer);

        // A dead peer stays in the catalog for minutes. A partitioned peer looks the same, so only a majority of the known voters stops waiting.
        var expectedVoters = GetExpectedVoters(members);
        var hasMajority = 2 * (_view.ConnectedVoters.Count + 1) > expectedVoters.Count + 1;
        var silentPeers = hasMajority ? FindSilentNewPeers() : [];

        // With at most 2n - 1 voters, any n = RequiredVoters of them may bootstrap the group. With more, two disjoint sets of n could each
        // do so, so all voters must agree.
        var needsAllVoters = expectedVoters.Count + 1 > (2 * RequiredVoters) - 1;
        if (needsAllVoters && DescribeMissingVoters(expectedVoters, needsConversion: false, silentPeers) is { } missingVoters)
        {
            var postponesTimeouts = hasMajority && _view.Elapsed < ReadinessContext.IsolationTimeout;
            return new(BootstrapCause.VotersUnreachable, missingVoters) { PostponesTimeouts = postponesTimeouts };
        }

        var decision = CheckWitnesses();
        if (decision.Cause != BootstrapCause.Allowed)
            return decision;
        if (silentPeers.Count > 0)
            decision = decision with { IgnoredPeers = decision.IgnoredPeers ?? FormatPeers(silentPeers) };
        if (_facts.IsAwaitingTurn)
            return decision with { Cause = BootstrapCause.AwaitsTurn, Reason = "many groups are being created, and this group waits for its turn" };
        return needsAllVoters ? decision with { Cause = BootstrapCause.AllowedWithAllVoters } : decision;
    }

    /// <summary>Chooses the voter with the latest conversion source, which converts it into the initial state of the group.</summary>
    private BootstrapDecision DecideConversion(List<DiscoveredGroup> members)
    {
        if (_facts.IsRunningSource || members.Exists(static member => member.HasFlags(GroupStateFlags.Unmerged)))
            return AwaitMerge(BootstrapCause.AwaitsMerge);
        if (_view.ConnectedVoters.Count + 1 < RequiredVoters)
            return new(BootstrapCause.AwaitsConversion);
        if ((DescribeBusyPeer() ?? DescribeMissingVoters(GetExpectedVoters(members), needsConversion: true)) is { } obstacle)
            return new(BootstrapCause.AwaitsConversion, obstacle);

        if (HasLatestConversionSource(members) && _view.Group.ConversionSource is { } source && !members.TrueForAll(other => ConversionRule.Contains(source, other)))
            return AwaitMerge(BootstrapCause.SourcesDiffer);

        // A member with entries is receiving the result of another node's conversion.
        var mayConvert = _facts.Origin.AllowsBootstrap && _facts.Progress != LocalProgress.HasEntries
            && (_view.Elapsed >= _view.BootstrapDelay || _view.AreAllMembersConnected);
        return new(
            mayConvert && HasLatestConversionSource(members) ? BootstrapCause.Converts : BootstrapCause.AwaitsConversion,
            "the replica with the latest data from the time without Replicas is converting it");
    }

    private BootstrapDecision AwaitMerge(BootstrapCause cause) => new(cause, _facts.CanMerge
        ? "the replicas are merging their different data from the time without Replicas"
        : "the replicas have different commands from the time without Replicas, which a state machine cannot merge; start them with "
            + "Safety.Available on this group until all are online, which rolls one side back unless it has ReexecuteLostCommands, or delete "
            + $"the directory groups/{_view.Definition.IdWithoutSafety} on the replicas whose commands may be lost");

    /// <summary>
    /// Chooses the one voter that restores the group. A restore has no election in which a member with data could object, so all known
    /// voters must be connected and must have no data.
    /// </summary>
    private BootstrapDecision DecideRestore(BackupLookupResult backup, List<DiscoveredGroup> members)
    {
        if ((_view.ConnectedVoterWithData ?? members.Find(static s => s.HasFlags(GroupStateFlags.Bootstrapped))?.Peer) is { } dataOwner)
            return new(BootstrapCause.ExistsElsewhere, $"it exists on {dataOwner:N}, and this node waits for a leader that has its data");
        if ((backup.ShouldRestore ? DescribeRestoreObstacle(members, backup.IsMigration) : backup.Reason) is { } obstacle)
            return new(BootstrapCause.AwaitsBackup, obstacle) { PostponesTimeouts = backup.PostponesTimeouts };
        var decision = CheckWitnesses();
        var restores = decision.Cause == BootstrapCause.Allowed && !_facts.HasLeader && _facts.Progress == LocalProgress.None;
        var action = backup.IsMigration ? BootstrapCause.Migrates : BootstrapCause.RestoresBackup;
        return decision with { Cause = restores ? action : BootstrapCause.AwaitsBackup, Reason = decision.Reason ?? backup.Reason };
    }

    /// <summary>
    /// Gossip may be incomplete, so a new group waits for the nodes that would know whether it already exists: a quorum of the anchor, or
    /// the configured peers if this node knows no anchor with other voters.
    /// </summary>
    private BootstrapDecision CheckWitnesses()
    {
        // Any two quorums overlap. So if two replicas each open a group and then exchange catalogs with a quorum, the second replica learns
        // about the first. The minority side of a partition cannot bootstrap at all.
        if (_view.Anchor is { } anchor)
        {
            var uncontactedVoters = anchor.Voters.Where(peer => peer != _view.LocalId).Except(_view.ConnectedMembers).Except(anchor.SyncedVoters).ToList();
            var hasContactedQuorum = anchor.IsOnline && 2 * uncontactedVoters.Count < anchor.Voters.Count;
            if (!hasContactedQuorum)
            {
                var reason = $"bootstrapping it needs a quorum of \"{anchor.Name}\", which rules out a second group in a network partition";
                return new(BootstrapCause.AwaitsAnchorQuorum, reason) { PeersToContact = anchor.IsOnline ? uncontactedVoters : null };
            }
        }

        // A fixed voter list (Strict), or the quorum of an anchor with other voters, already rules out a second group.
        if (_view.Group.Safety is Safety.StrictProfile || _view.Anchor?.Voters.Any(voter => voter != _view.LocalId) == true)
            return new(BootstrapCause.Allowed);
        var peers = _view.ObservePeers(IsPresumedDead);
        if (peers.Census.SilentNames is { } silent)
        {
            if (peers is { HasTimedOut: true, IsMisconfigured: false } && !_view.WaitsForPeers)
                return new(BootstrapCause.Allowed) { IgnoredPeers = silent };
            return Wait($"this node waits for an answer from {silent}, where it may exist already; restore the connection, or remove that peer from Mosaik:Peers");
        }

        if (!_view.WaitsForPeers || !peers.Census.LacksMajority)
            return new(BootstrapCause.Allowed);
        return Wait($"this node waits until most addresses in Mosaik:Peers run a node, because it may exist behind a firewall at {peers.Census.ClosedNames}, "
            + "where the port is closed; start the nodes there, allow UDP to them, or remove them from Mosaik:Peers");

        BootstrapDecision Wait(string reason) => new(BootstrapCause.AwaitsConfiguredPeers, reason) { PostponesTimeouts = !peers.HasTimedOut };
    }

    // A killed node remains in the catalog for minutes. Unless the node has started with a cluster id, a bootstrapped group is therefore ignored if its
    // node kept the group only in memory and was last seen before this process started.
    private bool MayBeAlive(AnnouncedGroup announcement) =>
        announcement.Group.HasFlags(GroupStateFlags.Stored) || _view.HasClusterId || announcement.Age == PeerEntryAge.Current
        || (announcement.Age == PeerEntryAge.OlderThanProcess && !announcement.Group.HasFlags(GroupStateFlags.Bootstrapped));

    private bool IsIgnoredForRestore(AnnouncedGroup announcement) =>
        _view.Backup is not null && _view.Elapsed >= PeerEntryRenewalTimeout
        && announcement is { Age: PeerEntryAge.OlderThanProcess, Group.Peer: { } peer } && !_view.ConnectedVoters.Contains(peer);

    // The catalog entry of such a peer is no answer, because the announcement in it was ignored.
    private bool IsPresumedDead(PeerId peer) =>
        !_view.ConnectedMembers.Contains(peer) && _view.Announcements.Any(a => a.Group.Peer == peer && !MayBeAlive(a));

    // Returns the peers that have been silent for as long as the node waits for a configured peer, and have never announced a running group.
    // A peer that was still reading its directory may have the data.
    private List<PeerId> FindSilentNewPeers() =>
    [
        .. _view.Announcements.Where(static a => a.Silence >= ReadinessContext.IsolationTimeout && !a.Group.HasFlags(GroupStateFlags.Bootstrapped))
            .Where(static a => !a.Group.HasFlags(GroupStateFlags.Opening))
            .Select(static a => a.Group.Peer).OfType<PeerId>().Except(_view.ConnectedMembers),
    ];

    private List<PeerId> GetExpectedVoters(List<DiscoveredGroup> members)
    {
        var awaitsFormerMembers = _view.RejoinTimeout < TimeSpan.Zero || _view.Elapsed < _view.RejoinTimeout;
        var voters = members.Select(static member => member.Peer).OfType<PeerId>().Union(_view.ConnectedVoters);
        return [.. awaitsFormerMembers ? voters.Union(_view.FormerMembers) : voters];
    }

    // A node that has nothing to restore must neither start the group empty nor advise on the backup while another voter restores it.
    // That voter has no bonds while it downloads, so its announcement counts for as long as it is renewed.
    private BackupLookupResult? FindPendingRestore(List<DiscoveredGroup> members)
    {
        if (_view is { HasRestoreSource: true, Backup: not null })
            return null;
        var restorer = _view.Announcements
            .Where(a => a.Group.HasFlags(GroupStateFlags.AwaitsRestore) && members.Contains(a.Group) && a.Silence < PeerEntryRenewalTimeout)
            .Min(static a => a.Group.Peer);
        return restorer is null ? null : new(ShouldRestore: false, $"{restorer:N} restores it, and reports any problem in its readiness check");
    }

    // Returns null if this node should restore now. The smallest id wins, but a voter with RestoreFrom precedes those that lack it.
    // A setting is fixed for the life of a process, and thus of a bond, so two connected voters never both put themselves first.
    private string? DescribeRestoreObstacle(List<DiscoveredGroup> members, bool isMigration)
    {
        var (operation, work) = isMigration ? ("migration", "converting the state") : ("restore", "downloading the backup");
        var absentVoters = members.Select(static member => member.Peer).OfType<PeerId>().Except(_view.ConnectedVoters).ToList();
        if (absentVoters.Count > 0)
            return $"its {operation} waits for {FormatPeers(absentVoters)}, which is {work} or cannot be reached";
        if (_view.ConnectedVoters.Count + 1 < RequiredVoters)
            return $"its {operation} starts when {RequiredVoters} replicas are connected";
        var restorer = _view.HasRestoreSource
            ? _view.VotersWithRestoreSource.Append(_view.LocalId).Min()
            : (_view.VotersWithRestoreSource.Count > 0 ? _view.VotersWithRestoreSource : _view.ConnectedVoters.Append(_view.LocalId)).Min();
        if (restorer == _view.LocalId)
            return DescribeBusyPeer();
        return isMigration
            ? $"{restorer:N} runs its migration, and reports any problem in its readiness check"
            : $"{restorer:N} restores it with its own Mosaik:RestoreFrom; if that replica lacks the setting or has an outdated value, restart it with the right one";
    }

    private string? DescribeExistingGroup()
    {
        // Among the peers that have the data, prefer a voter, because only a voter can become the leader.
        var dataOwner = _liveGroups
            .Where(group => group.Id == _view.Group.Id && HasGroupData(group))
            .MaxBy(static group => group.HasFlags(GroupStateFlags.Voter));
        if (dataOwner is not null && !dataOwner.HasFlags(GroupStateFlags.Voter))
            return $"{dataOwner.Peer:N} has its data on disk but is stopped or does not have it open; open it there, or set AllowEmptyStart to start it empty";
        var joinsExistingVariant = _view.Group.Id != _view.Definition.Id && _view.Group.ConversionSource is null;
        return dataOwner is not null || joinsExistingVariant
            ? $"it exists on {dataOwner?.Peer?.ToString("N", null) ?? "other nodes"}, and this node waits for a leader that has its data"
            : null;
    }

    // A peer has data in two cases:
    // - It has the log on disk (Stored), but is not participating (Suspended).
    // - It votes in a group that has had a leader (Bootstrapped). The log must be on disk here too, unless the node has a cluster id.
    private bool HasGroupData(DiscoveredGroup s) => s.HasFlags(GroupStateFlags.Stored | GroupStateFlags.Suspended)
        || (s.HasFlags(GroupStateFlags.Voter | GroupStateFlags.Bootstrapped) && (_view.HasClusterId || s.HasFlags(GroupStateFlags.Stored)));

    // A peer is busy if it may yet find the group's data on its disk, or if it is bootstrapping a variant that takes precedence.
    private string? DescribeBusyPeer()
    {
        if (_liveGroups.FirstOrDefault(static group => group.HasFlags(GroupStateFlags.Opening)) is { } opening)
            return $"{opening.Peer:N} is still reading its data directory";
        return FindSmallerVariant() is { } smaller ? $"{smaller.Peer:N} is bootstrapping it with {smaller.Safety?.SettingValue}" : null;
    }

    /// <summary>
    /// Finds peers that can bootstrap the same group with a smaller configured voter count. They take precedence, and this node joins their
    /// group.
    /// </summary>
    private DiscoveredGroup? FindSmallerVariant() => _liveGroups
        .Where(static group => group.HasFlags(GroupStateFlags.Voter) && !group.HasFlags(GroupStateFlags.Bootstrapped))
        .Where(group => group.Safety is { VoterCount: > 0 } safety && safety.VoterCount < _view.Group.Safety.VoterCount)
        .Where(group => _view.Definition.MatchesIgnoringSafety(group))
        .GroupBy(static group => group.Id)
        .FirstOrDefault(static voters => voters.Count() >= voters.First().Safety?.VoterCount)?.First(); // the variant has all its voters

    private string? DescribeMissingVoters(List<PeerId> expectedVoters, bool needsConversion, List<PeerId>? ignoredPeers = null)
    {
        var missing = expectedVoters.Except(_view.ConnectedVoters).Except(ignoredPeers ?? []).ToList();
        if (missing.Count == 0)
            return null;
        if (needsConversion)
            return $"this node waits for {FormatPeers(missing)}, which may have later data from the time without Replicas";
        var replicaCount = expectedVoters.Count + 1;
        return $"{replicaCount} replicas have it open, so bootstrapping needs all of them, and {FormatPeers(missing)} cannot be reached; restore "
            + $"the connection, or set Safety to Majority:{_view.Group.Safety.VoterCount}:{replicaCount} so that more than half are enough";
    }

    // Among equally recent conversion sources, the node with the smallest id wins.
    private bool HasLatestConversionSource(List<DiscoveredGroup> members) =>
        _view.Group.ConversionSource?.ConversionSourceEnd is { } localEnd
        && members.TrueForAll(other => other.ConversionSourceEnd is not { } end || end < localEnd || (end == localEnd && other.Peer > _view.LocalId));
}
