using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for groups that cannot accept writes, or are close to losing their quorum.
internal sealed partial class HealthAnalyzer
{
    private const int MaxLeaderChanges = 5;

    /// <summary>
    /// How long a group may be without a leader before a problem is reported. This exceeds the duration of a normal bootstrap or election.
    /// </summary>
    private static readonly TimeSpan MaxElectionTime = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan MaxStallTime = TimeSpan.FromSeconds(15), LeaderWindow = TimeSpan.FromMinutes(10), HandoverTime = TimeSpan.FromSeconds(30);

    private static string QuorumLossSummary(List<GroupView> stopped)
    {
        var first = stopped.MinBy(static group => group.Name, Phrases.NaturalOrder) ?? stopped[0];
        var all = IsVoterSetBelowQuorum(first) ? first.Size : first.Voters.Count;
        var gone = all - first.Present;
        var count = LostQuorumToRestarts(first)
            ? $"{first.VotersWithoutState} of {all} voters {Phrases.Plural(first.VotersWithoutState, "has restarted without its", "have restarted without their")} state."
            : $"{gone} of {all} voters {Phrases.Plural(gone, "is", "are")} unavailable.";
        return SentenceAbout(stopped, $"has lost its quorum: {count}", $"have lost their quorum: {count}");
    }

    private static bool LostQuorumToRestarts(GroupView group) => group.VotersWithoutState > 0 && group.Voters.Count - group.VotersWithoutState < group.Quorum;

    /// <summary>
    /// Whether the voter set has shrunk below the quorum size. This happens when voters without disks shut down gracefully and are removed.
    /// Any new replica can then become a voter.
    /// </summary>
    private static bool IsVoterSetBelowQuorum(GroupView group) => group.Voters.Count < group.Quorum;

    /// <summary>
    /// Whether restarting the missing voters may restore the quorum. A voter is assumed to have a disk unless it is known to have none.
    /// </summary>
    private static bool CanRecoverByRestart(GroupView group) => group.AbsentVoters.Count == 0
        ? group.IsStored
        : group.Voters.Count - group.AbsentVoters.Count(static voter => voter.HasDisk == false) >= group.Quorum;

    private static IEnumerable<PeerId> ReadersOf(IEnumerable<GroupView> groups) =>
        groups.SelectMany(static group => group.Members).Where(static member => member.Status?.Committed.Value > 0).Select(static member => member.Node);

    private string DescribeAbsentDisks(List<GroupView> groups) => string.Join(
        ' ',
        from voter in groups.SelectMany(static view => view.AbsentVoters).Distinct()
        group voter.Peer by voter.HasDisk into similar
        orderby similar.Key descending
        select similar.Key is { } hasDisk
            ? $"{NamesOf(similar)} had {(hasDisk ? "a" : "no")} data directory."
            : $"It is unknown whether {NamesOf(similar)} had a data directory.");

    private string QuorumLossImpact(List<GroupView> stopped) =>
        Phrases.Join("Writes wait or fail.", ReadersOf(stopped).Any() ? $"Local reads still work on {NamesOf(ReadersOf(stopped))}." : "", DescribeAbsentDisks(stopped));

    /// <summary>
    /// Returns the recommended fix for a lost quorum. Restarting a voter helps only if the voter has a data directory, because it otherwise
    /// rejoins as a new member.
    /// </summary>
    private string QuorumLossFix(List<GroupView> stopped, IReadOnlyList<PeerId> unresponsive)
    {
        if (stopped.TrueForAll(IsVoterSetBelowQuorum))
            return $"Start {Phrases.Count(stopped.Max(static group => group.Quorum - group.Present), "more replica")}; writes then resume automatically. Keep the remaining replicas running.";
        var (isStored, names) = (stopped.TrueForAll(CanRecoverByRestart), unresponsive.Count > 0 ? NamesOf(unresponsive) : "the missing voters");
        var readers = ReadersOf(stopped).ToList();
        var recoverySteps = readers.Count > 0
            ? $"keep {NamesOf(readers)} running, and run 'mosaik cluster recover'. Writes that only the missing voters had are then lost."
            : "no running member has the data, so restore a backup, or restart all members to start empty.";
        var recover = $"If their disks are lost, {recoverySteps}";
        if (stopped.Exists(LostQuorumToRestarts))
            return isStored ? $"Restart these voters with their original data directories. {recover}" : $"The group cannot recover automatically: {recoverySteps}";
        if (unresponsive.Count == 0 || HaveExited(unresponsive))
        {
            return isStored
                ? $"Restart {names} with their data directories; writes then resume automatically. {recover}"
                : $"The state of {names} was held in memory only, so a restart does not restore the quorum: {recoverySteps}";
        }

        return $"{FixForUnresponsive(unresponsive)} Writes resume when a quorum is back. "
            + (isStored ? "A restarted voter needs its data directory." : $"A restarted voter has lost its state; in that case, {recoverySteps}");
    }

    /// <summary>Finds members that were suspended by a transient fault and are automatically trying to rejoin.</summary>
    private void FindRejoiningGroups()
    {
        foreach (var node in _overview.Suspensions.Where(static one => one.Data.Cause is not (SuspensionCause.DefinitionConflict or SuspensionCause.HistoryConflict)).GroupBy(static one => one.Node))
        {
            var (name, first) = (_overview.NameOf(node.Key), node.MinBy(static one => one.Name, Phrases.NaturalOrder) ?? node.First());
            var names = Phrases.List(node.Select(static one => one.Name));
            AddCause(
                new Problem(
                    node.All(one => _overview.Groups.Any(group => group.Id == one.Data.Id)) ? Level.Degraded : Level.Unhealthy,
                    $"{name} is waiting to rejoin {names}.",
                    $"{name} reports: {first.Data.Reason}.",
                    $"Calls to {names} fail on {name}.",
                    $"Remove the cause on {name}; if its disk is full, free up space. It then rejoins without a restart.")
                { Nodes = [node.Key] },
                [.. UnexplainedGroups.Where(group => MissingVoterCount(group) > 0 && !HasUnexplainedOutage(group) && node.Any(one => one.Data.Id == group.Id))]);
        }
    }

    /// <summary>Finds groups that have failed on a node. The problem lasts until the node restarts or rejoins the group.</summary>
    private void FindFailedGroups()
    {
        var failures = _overview.Events.Where(item => item.Data is { Kind: NodeEventKind.GroupEnded, Peer: { } node } && IsUp(node)
            && !_overview.Suspensions.Any(one => one.Node == node && (UniqueId)one.Data.Id == item.Data.Subject)
            && _overview.At - item.At <= _nodes[node].Uptime && GroupOf(item)?.Members.Any(member => member.Node == node && member.Status is not null) != true);
        foreach (var similar in failures.GroupBy(static item => (Node: item.Data.Peer.GetValueOrDefault(), item.Data.Number)))
        {
            var (name, subjects) = (_overview.NameOf(similar.Key.Node), similar.DistinctBy(static item => item.Data.Subject).ToList());
            var (reason, fix) = Phrases.GroupFailure(similar.Key.Number, name);
            var groups = subjects.Select(GroupOf).OfType<GroupView>().ToList();
            var stopped = groups.FindAll(LacksQuorum);
            var hasNoMembers = groups.Count < subjects.Count;
            _problems.Add(new Problem(
                hasNoMembers || stopped.Count > 0 ? Level.Unhealthy : Level.Degraded,
                $"{Phrases.List(subjects.Select(item => EventFormatter.SubjectOf(_overview, item.Data)))} {Phrases.Plural(subjects.Count, "has", "have")} stopped on {name}: {reason}.",
                "A member that cannot store or apply entries stops, to protect the group's data.",
                Phrases.Join($"Calls on {name} fail.", hasNoMembers ? "No other member is left." : "", SentenceAbout(stopped, "has no quorum and cannot accept writes.", "have no quorum and cannot accept writes."), RiskOf(groups.FindAll(IsDegraded))),
                fix)
            {
                Since = subjects.Min(static item => item.At),
                Nodes = [similar.Key.Node],
                Subjects = [.. Subjects(stopped, Level.Unhealthy), .. Subjects(groups, Level.Degraded)],
            });
        }
    }

    /// <summary>Finds voters that have left the network or the group, or have restarted without their state.</summary>
    private void FindMissingVoters()
    {
        var (stopped, degraded) = (UnexplainedGroups.Where(LacksQuorum).ToList(), UnexplainedGroups.Where(IsDegraded).ToList());
        if (stopped.Count > 0)
        {
            var (cause, fix) = ExplainMissingVoters(stopped);
            _problems.Add(new Problem(Level.Unhealthy, QuorumLossSummary(stopped), cause, QuorumLossImpact(stopped), fix ?? QuorumLossFix(stopped, []))
            { Code = "quorum-lost", Since = stopped.Min(static group => group.LeaderlessSince), Subjects = Subjects(stopped, Level.Unhealthy) });
        }

        if (degraded.Count > 0)
        {
            var (cause, fix) = ExplainMissingVoters(degraded);
            _problems.Add(new Problem(
                Level.Degraded,
                SentenceAbout(degraded, $"has {degraded[0].Present} of {degraded[0].Size} voters.", "are missing voters."),
                cause,
                Phrases.Join(RiskOf(degraded), DescribeAbsentDisks(degraded)),
                fix ?? $"Start the missing replica or a new one{(degraded.Exists(static group => group.IsStored) ? " with a data directory" : "")}; it becomes a voter automatically. "
                    + "If a replica has just started, wait for it to catch up.")
            { Subjects = Subjects(degraded, Level.Degraded) });
        }
    }

    /// <summary>
    /// Returns the cause of the missing voters and a specific fix. The fix is null if the default advice, to start a replica, applies.
    /// </summary>
    private (string Cause, string? Fix) ExplainMissingVoters(List<GroupView> groups)
    {
        var absent = groups.SelectMany(static group => group.Voters.Where(voter => !IsMember(group, voter))).Distinct().ToList();

        // Also match by name, because a replica without a data directory gets a new id when it restarts.
        var running = Running.Where(node => absent.Exists(voter => voter == node || _overview.NameOf(voter) == _overview.NameOf(node))).ToList();
        var outside = running.FindAll(node => groups.Exists(group => !IsMember(group, node)));
        var left = absent.FindAll(voter => !running.Exists(node => voter == node || _overview.NameOf(voter) == _overview.NameOf(node)));
        var hasLeft = left.Count == 0 ? "" : $"{NamesOf(left)} {Phrases.Plural(left.Count, "has", "have")} left the network.";
        if (outside.Count > 0)
        {
            var (names, closed) = (NamesOf(outside), NamesOf(groups.Where(group => outside.Exists(node => !IsMember(group, node)))));
            return (
                Phrases.Join($"{names} {Phrases.Plural(outside.Count, "is running, but has", "are running, but have")} not opened {closed}.", hasLeft),
                $"If {names} {Phrases.Plural(outside.Count, "is", "are")} starting or stopping, wait. Otherwise check that the deployed version opens {closed} with the same name, types and options.");
        }

        return (
            left.Count > 0 ? hasLeft
                : running.Count > 0 || groups.Exists(static group => group.VotersWithoutState > 0) ? "A voter has restarted without its state, and does not count until the leader has replaced it."
                : groups.Exists(static group => group.Voters.Count < group.Size) ? "The group has fewer voters than Mosaik:Replicas asks for."
                : "All voters are running, but not all of them are connected to each other.",
            null);
    }

    /// <summary>
    /// Finds new groups that are waiting for enough replicas to bootstrap. This is normal during a first start or a rollout, but calls
    /// to the groups fail, so the network is not healthy yet.
    /// </summary>
    private void FindPendingBootstraps()
    {
        var pending = UnexplainedGroups.Where(group => group.AwaitsBootstrap is not null && !IsHaltedByMigration(group));
        foreach (var similar in pending.GroupBy(static group => group.AwaitsBootstrap.GetValueOrDefault()).ToList())
        {
            var (groups, (present, needed)) = (similar.ToList(), similar.Key);
            var unanswered = _overview.Faults.Where(fault => fault.Data.IsSeedFault && IsMember(groups[0], fault.Node)).ToList();
            var (cause, fix) = unanswered.Count > 0 ? DescribePeerFaults(unanswered) : ("", "");
            _problems.Add(new Problem(
                Level.Degraded,
                SentenceAbout(groups, "has not been bootstrapped yet.", "have not been bootstrapped yet."),
                Phrases.Join($"Bootstrapping needs {Phrases.Count(needed, "member")}, and {present} {Phrases.Plural(present, "is", "are")} present.", cause),
                $"Calls to {NamesOf(groups)} wait or fail until then. No data is at risk.",
                Phrases.Join($"Let the roll-out continue, or start {Phrases.Count(needed - present, "more replica")}.", fix.Length > 0 ? $"If they are already running: {fix}" : ""))
            { Since = groups.Min(static group => group.LeaderlessSince), Subjects = Subjects(groups, Level.Degraded) });
        }
    }

    private void FindLeaderless()
    {
        var leaderless = UnexplainedGroups.Where(group => _overview.At - group.LeaderlessSince >= MaxElectionTime && group.AwaitsBootstrap is null && !RequiresRestore(group)
            && group.Members.All(member => member.Status is not null || IsUnresponsive(member.Node)));
        foreach (var similar in leaderless.GroupBy(static group => group.MissingVoters, StringComparer.Ordinal).ToList())
        {
            var groups = similar.ToList();
            _problems.Add(new Problem(
                Level.Unhealthy,
                SentenceAbout(groups, "has no leader and cannot accept writes.", "have no leader and cannot accept writes."),
                similar.Key is { } missing ? $"A member reports: {missing}." : "The members are running, but none of them starts an election.",
                "Writes wait or fail.",
                similar.Key is null
                    ? "If only readers are running, start a writer. Otherwise a member's log shows what it is waiting for (events 4020, 4040, 4107, 4108)."
                    : "Start the missing members with their data directories.")
            { Since = groups.Min(static group => group.LeaderlessSince), Subjects = Subjects(groups, Level.Unhealthy) });
        }
    }

    private void FindStuckMembers()
    {
        var stuck = UnexplainedGroups.SelectMany(static group => group.Members, static (group, member) => (Group: group, Member: member))
            .Where(one => _overview.At - one.Member.StuckSince >= MaxStallTime);
        foreach (var node in stuck.GroupBy(static one => one.Member.Node).ToList())
        {
            var (name, groups) = (_overview.NameOf(node.Key), node.Select(static one => one.Group).ToList());
            _problems.Add(new Problem(
                Level.Degraded,
                $"{name} is not catching up with {NamesOf(groups)}.",
                $"It is {Phrases.Rounded(node.Max(static one => (double)(one.Member.Lag ?? 0)))} entries behind the leader and is not applying any.",
                $"Local reads on {name} return stale data.",
                "If it is fetching a large snapshot, wait. Otherwise its log shows whether Apply is blocked (event 4044) or the state cannot be rebuilt (event 4039).")
            { Since = node.Min(static one => one.Member.StuckSince), Nodes = [node.Key], Subjects = Subjects(groups, Level.Degraded) });
        }
    }

    /// <summary>Finds rolled-back writes. Collections are excluded, because they merge their writes after a partition.</summary>
    private void FindRollbacks()
    {
        foreach (var item in RecentEvents(NodeEventKind.TakenBack, TimeSpan.FromMinutes(1)).DistinctBy(static item => item.Data.Subject))
        {
            if (GroupOf(item) is not { Store: null } group || IsExplained(group.Id))
                continue;
            _problems.Add(new Problem(
                Level.Degraded,
                $"{group.Name} has lost writes.",
                $"After a partition, {NamesOf(item.Reporters)} rolled back {Phrases.Count(item.Data.Number, "write")}.",
                "These writes had been acknowledged. They are lost unless the application executes them again.",
                "Set ReexecuteLostCommands, or use Safety.Majority, which never rolls back an acknowledged write.")
            { Since = item.At, Subjects = Subjects([group], Level.Degraded) });
        }
    }

    private void FindFlappingLeaders()
    {
        // Exclude leadership transfers at shutdown, which a rolling update can cause once per replica.
        var departures = RecentEvents(NodeEventKind.Left, LeaderWindow + HandoverTime).ToLookup(static item => item.Data.Peer, static item => item.At);
        var changes = RecentEvents(NodeEventKind.NewLeader, LeaderWindow)
            .Where(item => item.Data.OtherPeer is { } previous && !departures[previous].Any(at => (at - item.At).Duration() < HandoverTime))
            .ToLookup(static item => item.Data.Subject);
        var flapping = UnexplainedGroups.Where(group => changes[group.Id].Count() > MaxLeaderChanges).ToList();
        if (flapping.Count == 0)
            return;
        _problems.Add(new Problem(
            Level.Degraded,
            SentenceAbout(flapping, "changes its leader frequently.", "change their leaders frequently."),
            $"The leader changed {flapping.Max(group => changes[group.Id].Count())} times in ten minutes.",
            "Writes wait during each election, and some fail.",
            "Unless members are being restarted, look for a member that is overloaded or has an unreliable connection.")
        { Subjects = Subjects(flapping, Level.Degraded) });
    }

    private GroupView? GroupOf(EventView item) => _overview.Groups.FirstOrDefault(group => (UniqueId)group.Id == item.Data.Subject);

    /// <summary>
    /// Finds groups with conflicting histories (split brain). Groups that are split across the same sets of nodes share a root cause, so
    /// they are reported as one problem.
    /// </summary>
    private void FindHistoryConflicts()
    {
        foreach (var similar in _overview.Conflicts.GroupBy(static member => member.Group).GroupBy(members => DescribeSides([.. members]), StringComparer.Ordinal))
        {
            var names = Phrases.List(similar.Select(static members => members.First().Title));
            var fenced = similar.SelectMany(static members => members).Where(static member => member.Has(MemberReportFlags.IsFenced)).Select(static member => member.Node).Distinct().ToList();
            _problems.Add(new Problem(
                Level.Unhealthy,
                $"{names} {Phrases.Plural(similar.Count(), "has", "have")} conflicting histories (split brain).",
                Phrases.Join("Replicas that could not reach each other have bootstrapped or recovered separately, and both sides have accepted writes.", similar.Key),
                Phrases.Join("The histories exchange no data, and nothing has been overwritten.", fenced.Count > 0 ? $"Calls fail on {NamesOf(fenced)}." : ""),
                "Run 'mosaik cluster resolve' to compare the histories and keep one. Export what you need from the other one first.")
            {
                Nodes = fenced,
                Subjects = [.. similar.Select(static members => ((UniqueId)members.Key, Level.Unhealthy))],
            });
        }
    }

    private string DescribeSides(List<MemberReport> members)
    {
        return ConflictPlan.Of(members) is { Sides: var sides }
            ? $"The older history is on {NodesOf(sides.Take(1))}, and the younger on {NodesOf(sides.Skip(1))}."
            : "";

        string NodesOf(IEnumerable<ConflictSide> some) =>
            some.SelectMany(static side => side.Members).Select(static member => member.Node).ToList() is [_, ..] nodes ? NamesOf(nodes) : "nodes that are not connected";
    }
}
