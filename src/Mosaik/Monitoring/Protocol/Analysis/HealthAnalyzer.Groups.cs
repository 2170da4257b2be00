using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Diagnoses Raft groups that cannot accept writes or are close to losing their quorum, for "mosaik status" and the health checks.
// A problem "explains" the groups in its Subjects, and later rules look at the UnexplainedGroups, so that one failure is reported only once.
// A "degraded" group is missing voters but still has its quorum. A "suspended" member rejects calls, although its node is running.
// A member's Status is null if it has no current report.
internal sealed partial class HealthAnalyzer
{
    private const int MaxLeaderChanges = 5;

    /// <summary>How long a group may lack a leader before it is reported. This exceeds a normal bootstrap or election.</summary>
    private static readonly TimeSpan MaxElectionTime = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan MaxStallTime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan LeaderChangeWindow = TimeSpan.FromMinutes(10);

    /// <summary>A leader change within this time of the old leader's shutdown counts as a planned leadership transfer.</summary>
    private static readonly TimeSpan PlannedTransferWindow = TimeSpan.FromSeconds(30);

    private static string FormatQuorumLossSummary(List<GroupView> groupsWithoutQuorum)
    {
        var first = groupsWithoutQuorum.MinBy(static group => group.Name, Phrases.NaturalOrder) ?? groupsWithoutQuorum[0];
        var voterCount = IsVoterSetBelowQuorum(first) ? first.TargetVoterCount : first.Voters.Count;
        var missingCount = voterCount - first.PresentVoterCount;
        var haveRestarted = Phrases.Pluralize(first.LostStateVoterCount, "has restarted without its", "have restarted without their");
        var detail = HasLostQuorumToRestarts(first)
            ? $"{first.LostStateVoterCount} of {voterCount} voters {haveRestarted} state."
            : $"{missingCount} of {voterCount} voters {Phrases.Pluralize(missingCount, "is", "are")} unavailable.";
        return FormatGroupSentence(groupsWithoutQuorum, $"has lost its quorum: {detail}", $"have lost their quorum: {detail}");
    }

    private static bool HasLostQuorumToRestarts(GroupView group) =>
        group.LostStateVoterCount > 0 && group.Voters.Count - group.LostStateVoterCount < group.Quorum;

    /// <summary>
    /// Whether the voter set has shrunk below the quorum size. This happens when voters without disks shut down gracefully and are removed.
    /// Any new replica can then become a voter.
    /// </summary>
    private static bool IsVoterSetBelowQuorum(GroupView group) => group.Voters.Count < group.Quorum;

    /// <summary>
    /// Whether restarting the missing voters may restore the quorum. A voter is assumed to have a disk unless it is known to have none.
    /// </summary>
    private static bool CanRecoverByRestart(GroupView group) => group.AbsentVoters.Count == 0
        ? group.IsPersisted // no absent voter is listed, so judge by whether all reporting voters have disks
        : group.Voters.Count - group.AbsentVoters.Count(static voter => voter.HasDisk == false) >= group.Quorum;

    private static IEnumerable<PeerId> GetNodesWithData(IEnumerable<GroupView> groups) => groups.SelectMany(static group => group.Members)
        .Where(static member => member.Status is { Committed.Value: > 0 }).Select(static member => member.Node);

    private string DescribeAbsentDisks(List<GroupView> groups) => string.Join(
        ' ',
        from voter in groups.SelectMany(static view => view.AbsentVoters).Distinct()
        group voter.Peer by voter.HasDisk into grouping
        orderby grouping.Key descending
        select grouping.Key is { } hasDisk
            ? $"{FormatNames(grouping)} had {(hasDisk ? "a" : "no")} data directory."
            : $"It is unknown whether {FormatNames(grouping)} had a data directory.");

    private string FormatQuorumLossImpact(List<GroupView> groups) => Phrases.JoinSentences(
        "Writes wait or fail.",
        GetNodesWithData(groups).Any() ? $"Local reads still work on {FormatNames(GetNodesWithData(groups))}." : "",
        DescribeAbsentDisks(groups));

    /// <summary>
    /// Returns the recommended fix for a lost quorum. Restarting a voter helps only if the voter has a data directory, because it otherwise
    /// rejoins as a new member.
    /// </summary>
    private string FormatQuorumLossFix(List<GroupView> groupsWithoutQuorum, IReadOnlyList<PeerId> unresponsiveNodes)
    {
        if (groupsWithoutQuorum.TrueForAll(IsVoterSetBelowQuorum))
        {
            var replicas = Phrases.FormatCount(groupsWithoutQuorum.Max(static group => group.Quorum - group.PresentVoterCount), "more replica");
            return $"Start {replicas}; writes then resume automatically. Keep the remaining replicas running.";
        }

        var canRecoverByRestart = groupsWithoutQuorum.TrueForAll(CanRecoverByRestart);
        var names = unresponsiveNodes.Count > 0 ? FormatNames(unresponsiveNodes) : "the missing voters";
        var nodesWithData = GetNodesWithData(groupsWithoutQuorum).ToList();
        var recoverySteps = nodesWithData.Count > 0
            ? $"keep {FormatNames(nodesWithData)} running, and run 'mosaik cluster recover'. Writes that only the missing voters had are then lost."
            : "no running member has the data, so restore a backup, or restart all members to start empty.";
        var lostDiskAdvice = $"If their disks are lost, {recoverySteps}";
        var hasRestartedVoters = groupsWithoutQuorum.Exists(HasLostQuorumToRestarts);
        if (hasRestartedVoters && canRecoverByRestart)
            return $"Restart these voters with their original data directories. {lostDiskAdvice}";
        if (hasRestartedVoters)
            return $"The group cannot recover automatically: {recoverySteps}";
        if (unresponsiveNodes.Count == 0 || HaveExited(unresponsiveNodes))
        {
            return canRecoverByRestart
                ? $"Restart {names} with their data directories; writes then resume automatically. {lostDiskAdvice}"
                : $"The state of {names} was held in memory only, so a restart does not restore the quorum: {recoverySteps}";
        }

        return $"{FormatUnresponsiveFix(unresponsiveNodes)} Writes resume when a quorum is back. "
            + (canRecoverByRestart ? "A restarted voter needs its data directory." : $"A restarted voter has lost its state; in that case, {recoverySteps}");
    }

    /// <summary>Finds members that were suspended by a transient fault (any cause but a conflict) and are trying to rejoin.</summary>
    private void FindRejoiningGroups()
    {
        var transientSuspensions = _overview.Suspensions
            .Where(static entry => entry.Data.Cause is not (SuspensionCause.DefinitionConflict or SuspensionCause.HistoryConflict))
            .Where(entry => !_hasRestore || entry.Data.Cause != SuspensionCause.Restoring)
            .Where(entry => !IsLoading(entry.Node, entry.Data.Id)); // it has released its old state to free memory for a snapshot
        foreach (var suspensions in transientSuspensions.GroupBy(static entry => entry.Node))
        {
            var nodeName = _overview.GetNodeName(suspensions.Key);
            var first = suspensions.MinBy(static entry => entry.Name, Phrases.NaturalOrder) ?? suspensions.First();
            var groupNames = Phrases.FormatQuotedList(suspensions.Select(static entry => entry.Name));
            var allRunElsewhere = suspensions.All(entry => _overview.Groups.Any(group => group.Id == entry.Data.Id));
            var problem = new Problem(
                allRunElsewhere ? Level.Degraded : Level.Unhealthy,
                $"{nodeName} is waiting to rejoin {groupNames}.",
                $"{nodeName} reports: {first.Data.Reason}.",
                $"Calls to {groupNames} fail on {nodeName}.",
                $"Remove the cause on {nodeName}; if its disk is full, free up space. It then rejoins without a restart.")
            { Nodes = [suspensions.Key] };

            // The suspension also explains why these groups lack a voter, unless a voter is down for an unknown reason.
            var affectedGroups = UnexplainedGroups
                .Where(group => CountMissingVoters(group) > 0 && !HasUnexplainedOutage(group))
                .Where(group => suspensions.Any(entry => entry.Data.Id == group.Id));
            AddRootCause(problem, [.. affectedGroups]);
        }
    }

    /// <summary>Whether an event reports that a group has failed on a node that has neither restarted nor rejoined the group since.</summary>
    private bool IsOngoingGroupFailure(EventView item)
    {
        if (item.Data is not { Kind: NodeEventKind.GroupEnded, Peer: { } node } || !IsUp(node))
            return false;
        if (_overview.Suspensions.Any(entry => entry.Node == node && (UniqueId)entry.Data.Id == item.Data.Subject))
            return false; // other rules report suspended groups
        var isSameProcess = _overview.At - item.At <= _nodes[node].Uptime;
        return isSameProcess && !HasRejoined();

        bool HasRejoined() => FindGroup(item) is { } group && group.Members.Any(member => member.Node == node && member.Status is not null);
    }

    private void FindFailedGroups()
    {
        var failures = _overview.Events.Where(IsOngoingGroupFailure);
        foreach (var grouping in failures.GroupBy(static item => (Node: item.Data.Peer.GetValueOrDefault(), FailureCode: item.Data.Number)))
        {
            var name = _overview.GetNodeName(grouping.Key.Node);
            var subjects = grouping.DistinctBy(static item => item.Data.Subject).ToList(); // one event per failed group
            var groupNames = Phrases.FormatQuotedList(subjects.Select(item => EventFormatter.GetSubjectName(_overview, item.Data)));
            var (reason, fix) = Phrases.DescribeGroupFailure(grouping.Key.FailureCode, name);
            var groups = subjects.Select(FindGroup).OfType<GroupView>().ToList();
            var groupsWithoutQuorum = groups.FindAll(LacksQuorum);
            var hasGroupWithoutMembers = groups.Count < subjects.Count; // the overview omits a group that has failed on all its members
            _problems.Add(new Problem(
                hasGroupWithoutMembers || groupsWithoutQuorum.Count > 0 ? Level.Unhealthy : Level.Degraded,
                $"{groupNames} {Phrases.Pluralize(subjects.Count, "has", "have")} stopped on {name}: {reason}.",
                "A member that cannot store or apply entries stops, to protect the group's data.",
                Phrases.JoinSentences(
                    $"Calls on {name} fail.",
                    hasGroupWithoutMembers ? "No other member is left." : "",
                    FormatGroupSentence(groupsWithoutQuorum, "has no quorum and cannot accept writes.", "have no quorum and cannot accept writes."),
                    DescribeQuorumRisk(groups.FindAll(IsDegraded))),
                fix)
            {
                Since = subjects.Min(static item => item.At),
                Nodes = [grouping.Key.Node],
                Subjects = [.. ToSubjects(groupsWithoutQuorum, Level.Unhealthy), .. ToSubjects(groups, Level.Degraded)],
            });
        }
    }

    /// <summary>Finds voters that have left the network or the group, or have restarted without their state.</summary>
    private void FindMissingVoters()
    {
        var groupsWithoutQuorum = UnexplainedGroups.Where(LacksQuorum).ToList();
        var degradedGroups = UnexplainedGroups.Where(IsDegraded).ToList();
        if (groupsWithoutQuorum.Count > 0)
        {
            var (cause, fix) = ExplainMissingVoters(groupsWithoutQuorum);
            _problems.Add(new Problem(
                Level.Unhealthy, FormatQuorumLossSummary(groupsWithoutQuorum), cause, FormatQuorumLossImpact(groupsWithoutQuorum),
                fix ?? FormatQuorumLossFix(groupsWithoutQuorum, unresponsiveNodes: []))
            {
                Code = "quorum-lost",
                Since = groupsWithoutQuorum.Min(static group => group.LeaderlessSince),
                Subjects = ToSubjects(groupsWithoutQuorum, Level.Unhealthy),
            });
        }

        if (degradedGroups.Count > 0)
        {
            var (cause, fix) = ExplainMissingVoters(degradedGroups);
            var first = degradedGroups[0];
            var withDisk = degradedGroups.Exists(static group => group.IsPersisted) ? " with a data directory" : "";
            _problems.Add(new Problem(
                Level.Degraded,
                FormatGroupSentence(degradedGroups, $"has {first.PresentVoterCount} of {first.TargetVoterCount} voters.", "are missing voters."),
                cause,
                Phrases.JoinSentences(DescribeQuorumRisk(degradedGroups), DescribeAbsentDisks(degradedGroups)),
                fix ?? $"Start the missing replica or a new one{withDisk}; it becomes a voter automatically. "
                    + "If a replica has just started, wait for it to catch up.")
            { Subjects = ToSubjects(degradedGroups, Level.Degraded) });
        }
    }

    /// <summary>Explains why voters are missing. The fix is null if the default advice, to start a replica, applies.</summary>
    private (string Cause, string? Fix) ExplainMissingVoters(List<GroupView> groups)
    {
        // A missing voter has either departed, or its node is running. A running node that is not a member has not opened the group.
        var missingVoters = groups.SelectMany(static group => group.Voters.Where(voter => !IsMember(group, voter))).Distinct().ToList();
        var runningVoters = RunningNodes.Where(node => missingVoters.Exists(voter => IsSameReplica(voter, node))).ToList();
        var nonMembers = runningVoters.FindAll(node => groups.Exists(group => !IsMember(group, node)));
        var departedVoters = missingVoters.FindAll(voter => !runningVoters.Exists(node => IsSameReplica(voter, node)));
        var departureText = departedVoters.Count == 0 ? "" : $"{FormatNamesWithHave(departedVoters)} left the network.";
        if (nonMembers.Count > 0)
        {
            var names = FormatNames(nonMembers);
            var unopenedGroups = FormatNames(groups.Where(group => nonMembers.Exists(node => !IsMember(group, node))));
            var cause = $"{names} {Phrases.Pluralize(nonMembers.Count, "is running, but has", "are running, but have")} not opened {unopenedGroups}.";
            var fix = $"If {names} {Phrases.Pluralize(nonMembers.Count, "is", "are")} starting or stopping, wait. "
                + $"Otherwise check that the deployed version opens {unopenedGroups} with the same name, types and options.";
            return (Phrases.JoinSentences(cause, departureText), fix);
        }

        if (departedVoters.Count > 0)
            return (departureText, Fix: null);
        if (runningVoters.Count > 0 || groups.Exists(static group => group.LostStateVoterCount > 0))
            return ("A voter has restarted without its state, and does not count until the leader has replaced it.", Fix: null);
        if (groups.Exists(static group => group.Voters.Count < group.TargetVoterCount))
            return ("The group has fewer voters than Mosaik:Replicas asks for.", Fix: null);
        return ("All voters are running, but not all of them are connected to each other.", Fix: null);

        // Also match by name, because a replica without a data directory gets a new id when it restarts.
        bool IsSameReplica(PeerId voter, PeerId node) => voter == node || _overview.GetNodeName(voter) == _overview.GetNodeName(node);
    }

    /// <summary>
    /// Finds new groups that are waiting for enough replicas to bootstrap. This is normal during a first start or a rollout, but calls
    /// to the groups fail, so the network is not healthy yet.
    /// </summary>
    private void FindPendingBootstraps()
    {
        // A stopped migration halts the rollout, so the advice to wait would be wrong. The members report that problem themselves.
        var pendingGroups = UnexplainedGroups.Where(group => group.BootstrapProgress is not null && !IsHaltedByMigration(group));
        foreach (var grouping in pendingGroups.GroupBy(static group => group.BootstrapProgress.GetValueOrDefault()).ToList())
        {
            var groups = grouping.ToList();
            var (presentCount, requiredCount) = grouping.Key;
            var present = $"{presentCount} {Phrases.Pluralize(presentCount, "is", "are")} present";

            // The other replicas may be running but undiscovered, if a member cannot reach its configured seed nodes.
            var seedFaults = _overview.Faults.Where(fault => fault.Data.IsSeedFault && IsMember(groups[0], fault.Node)).ToList();
            var (cause, fix) = seedFaults.Count > 0 ? DescribeSeedFaults(seedFaults) : ("", "");
            _problems.Add(new Problem(
                Level.Degraded,
                FormatGroupSentence(groups, "has not been bootstrapped yet.", "have not been bootstrapped yet."),
                Phrases.JoinSentences($"Bootstrapping needs {Phrases.FormatCount(requiredCount, "member")}, and {present}.", cause),
                $"Calls to {FormatNames(groups)} wait or fail until then. No data is at risk.",
                Phrases.JoinSentences(
                    $"Let the roll-out continue, or start {Phrases.FormatCount(requiredCount - presentCount, "more replica")}.",
                    fix.Length > 0 ? $"If they are already running: {fix}" : ""))
            { Since = groups.Min(static group => group.LeaderlessSince), Subjects = ToSubjects(groups, Level.Degraded) });
        }
    }

    private void FindGroupsWithoutLeader()
    {
        // Groups that wait for their bootstrap, or for a restore from a backup, are reported separately.
        var groupsWithoutLeader = UnexplainedGroups
            .Where(group => group.LeaderlessSince is { } since && _overview.At - since >= MaxElectionTime)
            .Where(group => group.BootstrapProgress is null && !RequiresRestore(group))
            .Where(group => group.Members.All(member => member.Status is not null || IsUnresponsive(member.Node))); // no report is outstanding
        foreach (var grouping in groupsWithoutLeader.GroupBy(static group => group.MissingVotersText, StringComparer.Ordinal).ToList())
        {
            var groups = grouping.ToList();
            _problems.Add(new Problem(
                Level.Unhealthy,
                FormatGroupSentence(groups, "has no leader and cannot accept writes.", "have no leader and cannot accept writes."),
                grouping.Key is { } reason ? $"A member reports: {reason}." : "The members are running, but none of them starts an election.",
                "Writes wait or fail.",
                grouping.Key is null
                    ? "If only readers are running, start a writer. Otherwise a member's log shows what it is waiting for (events 4020, 4040, 4107, 4108)."
                    : "Start the missing members with their data directories.")
            { Since = groups.Min(static group => group.LeaderlessSince), Subjects = ToSubjects(groups, Level.Unhealthy) });
        }
    }

    /// <summary>Finds groups with data that have had no leader since all their members started. Unlike an election, that is a full outage.</summary>
    private void FindRestartedGroups()
    {
        var groups = UnexplainedGroups
            .Where(group => group.LeaderlessSince is { } since && _overview.At - since < MaxElectionTime && (group.CommitIndex > 0 || group.Voters.Count > 0)
                && group.Members.All(member => _nodes[member.Node].Uptime - (_overview.At - since) < MaxElectionTime))
            .ToList();
        if (groups.Count == 0)
            return;
        _problems.Add(new Problem(
            Level.Unhealthy, FormatGroupSentence(groups, "has no leader yet.", "have no leader yet."), "All members have just started.",
            "Writes wait or fail.", "Wait a few seconds for the election.")
        { Since = groups.Min(static group => group.LeaderlessSince), Subjects = ToSubjects(groups, Level.Unhealthy) });
    }

    private void FindStuckMembers()
    {
        var stuckMembers = UnexplainedGroups.SelectMany(static group => group.Members, static (group, member) => (Group: group, Member: member))
            .Where(entry => _overview.At - entry.Member.StuckSince >= MaxStallTime);
        foreach (var node in stuckMembers.GroupBy(static entry => entry.Member.Node).ToList())
        {
            var name = _overview.GetNodeName(node.Key);
            var groups = node.Select(static entry => entry.Group).ToList();
            var maxLag = node.Max(static entry => (double)(entry.Member.Lag ?? 0));
            _problems.Add(new Problem(
                Level.Degraded,
                $"{name} is not catching up with {FormatNames(groups)}.",
                $"It is {Phrases.FormatRounded(maxLag)} entries behind the leader and is not applying any.",
                $"Local reads on {name} return stale data.",
                "If it is fetching a large snapshot, wait. Otherwise its log shows whether Apply is blocked (event 4044) or the state cannot be rebuilt (event 4039).")
            { Since = node.Min(static entry => entry.Member.StuckSince), Nodes = [node.Key], Subjects = ToSubjects(groups, Level.Degraded) });
        }
    }

    /// <summary>Finds rolled-back writes. Collections (groups with a Store) are excluded, because they merge writes after a partition.</summary>
    private void FindRollbacks()
    {
        foreach (var item in GetRecentEvents(NodeEventKind.TakenBack, TimeSpan.FromMinutes(1)).DistinctBy(static item => item.Data.Subject))
        {
            if (FindGroup(item) is not { Store: null } group || HasReportedProblem(group.Id))
                continue;
            _problems.Add(new Problem(
                Level.Degraded,
                $"'{group.Name}' has lost writes.",
                $"After a partition, {FormatNames(item.Reporters)} rolled back {Phrases.FormatCount(item.Data.Number, "write")}.",
                "These writes had been acknowledged. They are lost unless the application executes them again.",
                "Set ReexecuteLostCommands, or use Safety.Majority, which never rolls back an acknowledged write.")
            { Since = item.At, Subjects = ToSubjects([group], Level.Degraded) });
        }
    }

    private void FindFlappingLeaders()
    {
        // Exclude leadership transfers at shutdown, which a rolling update can cause once per replica.
        var departureTimes = GetRecentEvents(NodeEventKind.Left, LeaderChangeWindow + PlannedTransferWindow)
            .ToLookup(static item => item.Data.Peer, static item => item.At);
        bool HasLeftAround(PeerId node, EventView change) => departureTimes[node].Any(leftAt => (leftAt - change.At).Duration() < PlannedTransferWindow);
        var changes = GetRecentEvents(NodeEventKind.NewLeader, LeaderChangeWindow)
            .Where(item => item.Data.OtherPeer is { } previousLeader && !HasLeftAround(previousLeader, item))
            .ToLookup(static item => item.Data.Subject);
        var flappingGroups = UnexplainedGroups.Where(group => changes[group.Id].Count() > MaxLeaderChanges).ToList();
        if (flappingGroups.Count == 0)
            return;
        _problems.Add(new Problem(
            Level.Degraded,
            FormatGroupSentence(flappingGroups, "changes its leader frequently.", "change their leaders frequently."),
            $"The leader changed {flappingGroups.Max(group => changes[group.Id].Count())} times in ten minutes.",
            "Writes wait during each election, and some fail.",
            "Unless members are being restarted, look for a member that is overloaded or has an unreliable connection.")
        { Subjects = ToSubjects(flappingGroups, Level.Degraded) });
    }

    private GroupView? FindGroup(EventView item) => _overview.Groups.FirstOrDefault(group => (UniqueId)group.Id == item.Data.Subject);

    /// <summary>
    /// Finds groups with several histories, that is, logs that were started independently (split brain). A fenced member has stopped serving
    /// because of the conflict. Groups that are split across the same sets of nodes share a root cause, so they are reported as one problem.
    /// </summary>
    private void FindHistoryConflicts()
    {
        var membersByGroup = _overview.Conflicts.GroupBy(static member => member.Group);
        foreach (var grouping in membersByGroup.GroupBy(members => DescribeSides([.. members]), StringComparer.Ordinal))
        {
            var sidesDescription = grouping.Key;
            var names = Phrases.FormatQuotedList(grouping.Select(static members => members.First().DisplayName));
            var fencedNodes = grouping.SelectMany(static members => members).Where(static member => member.HasFlag(MemberReportFlags.IsFenced))
                .Select(static member => member.Node).Distinct().ToList();
            var fencingImpact = fencedNodes.Count > 0 ? $"Calls fail on {FormatNames(fencedNodes)}." : "";
            _problems.Add(new Problem(
                Level.Unhealthy,
                $"{names} {Phrases.Pluralize(grouping.Count(), "has", "have")} conflicting histories (split brain).",
                Phrases.JoinSentences(
                    "Replicas that could not reach each other have bootstrapped or recovered separately, and both sides have accepted writes.",
                    sidesDescription),
                Phrases.JoinSentences("The histories exchange no data, and nothing has been overwritten.", fencingImpact),
                "Run 'mosaik cluster resolve' to compare the histories and keep one. Export what you need from the other one first.")
            {
                Nodes = fencedNodes,
                Subjects = [.. grouping.Select(static members => ((UniqueId)members.Key, Level.Unhealthy))],
            });
        }
    }

    private string DescribeSides(List<MemberReport> members)
    {
        return ConflictPlan.FromReports(members) is { Sides: var sides }
            ? $"The older history is on {FormatNodes(sides.Take(1))}, and the younger on {FormatNodes(sides.Skip(1))}."
            : "";

        string FormatNodes(IEnumerable<ConflictSide> selectedSides)
        {
            var nodes = selectedSides.SelectMany(static side => side.Members).Select(static member => member.Node).ToList();
            return nodes.Count > 0 ? FormatNames(nodes) : "nodes that are not connected";
        }
    }
}
