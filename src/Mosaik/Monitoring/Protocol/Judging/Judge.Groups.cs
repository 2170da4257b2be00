using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Rules for groups that cannot accept writes, or are at risk of that.
internal sealed partial class Judge
{
    private const int MostLeaders = 5;

    /// <summary>Longer than a normal bootstrap or election.</summary>
    private static readonly TimeSpan LongestElection = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan LongestStandstill = TimeSpan.FromSeconds(15), LeaderWindow = TimeSpan.FromMinutes(10);

    private static string StoppedSentence(List<GroupView> stopped)
    {
        var first = stopped.MinBy(static group => group.Name, Words.Order) ?? stopped[0];
        var all = IsMinority(first) ? first.Size : first.Voters.Count;
        var gone = all - first.Present;
        var count = HasForgotten(first)
            ? $"{first.Forgetful} of {all} voters {Words.Of(first.Forgetful, "has restarted without its", "have restarted without their")} state."
            : $"{gone} of {all} voters {Words.Of(gone, "is", "are")} unavailable.";
        return Say(stopped, $"has lost its quorum: {count}", $"have lost their quorum: {count}");
    }

    private static bool HasForgotten(GroupView group) => group.Forgetful > 0 && group.Voters.Count - group.Forgetful < group.Needed;

    /// <summary>Whether voters without disks have stopped gracefully and were removed, so that any new replica can vote.</summary>
    private static bool IsMinority(GroupView group) => group.Voters.Count < group.Needed;

    /// <summary>Whether restarting the missing voters may restore the quorum. A voter whose disk is unknown may have one.</summary>
    private static bool MayRestart(GroupView group) => group.AbsentVoters.Count == 0
        ? group.IsStored
        : group.Voters.Count - group.AbsentVoters.Count(static voter => voter.HasDisk == false) >= group.Needed;

    private static IEnumerable<PeerId> ReadersOf(IEnumerable<GroupView> groups) =>
        groups.SelectMany(static group => group.Members).Where(static member => member.Figures?.Committed.Value > 0).Select(static member => member.Node);

    private string DisksOfAbsent(List<GroupView> groups) => string.Join(
        ' ',
        from voter in groups.SelectMany(static view => view.AbsentVoters).Distinct()
        group voter.Peer by voter.HasDisk into alike
        orderby alike.Key descending
        select alike.Key is { } hasDisk
            ? $"{NamesOf(alike)} had {(hasDisk ? "a" : "no")} data directory."
            : $"It is unknown whether {NamesOf(alike)} had a data directory.");

    private string StoppedMeaning(List<GroupView> stopped) =>
        Words.Join("Writes wait or fail.", ReadersOf(stopped).Any() ? $"Local reads still work on {NamesOf(ReadersOf(stopped))}." : "", DisksOfAbsent(stopped));

    /// <summary>Restarting a voter helps only if it has a data directory: without one it returns as a new member.</summary>
    private string CureForVoters(List<GroupView> stopped, IReadOnlyList<PeerId> silent)
    {
        if (stopped.TrueForAll(IsMinority))
            return $"Start {Words.Count(stopped.Max(static group => group.Needed - group.Present), "more replica")}; writes then resume automatically. Keep the remaining replicas running.";
        var (isStored, names) = (stopped.TrueForAll(MayRestart), silent.Count > 0 ? NamesOf(silent) : "the missing voters");
        var readers = ReadersOf(stopped).ToList();
        var recoverySteps = readers.Count > 0
            ? $"keep {NamesOf(readers)} running, and run 'mosaik cluster recover'. Writes that only the missing voters had are then lost."
            : "no running member has the data, so restore a backup, or restart all members to start empty.";
        var recover = $"If their disks are lost, {recoverySteps}";
        if (stopped.Exists(HasForgotten))
            return isStored ? $"Restart these voters with their original data directories. {recover}" : $"The group cannot recover automatically: {recoverySteps}";
        if (silent.Count == 0 || HasEnded(silent))
        {
            return isStored
                ? $"Restart {names} with their data directories; writes then resume automatically. {recover}"
                : $"The state of {names} was held in memory only, so a restart does not restore the quorum: {recoverySteps}";
        }

        return $"{CureForSilence(silent)} Writes resume when a quorum is back. "
            + (isStored ? "A restarted voter needs its data directory." : $"A restarted voter has lost its state; in that case, {recoverySteps}");
    }

    /// <summary>Finds members that have stopped because of a transient fault and retry automatically.</summary>
    private void FindRejoiningGroups()
    {
        foreach (var node in _picture.Suspensions.Where(static one => one.What.Cause is not (SuspensionCause.DefinitionConflict or SuspensionCause.HistoryConflict)).GroupBy(static one => one.Node))
        {
            var (name, first) = (_picture.NameOf(node.Key), node.MinBy(static one => one.Name, Words.Order) ?? node.First());
            var names = Words.List(node.Select(static one => one.Name));
            AddCause(
                new Problem(
                    node.All(one => _picture.Groups.Any(group => group.Id == one.What.Id)) ? Level.Impaired : Level.Broken,
                    $"{name} is waiting to rejoin {names}.",
                    $"{name} reports: {first.What.Reason}.",
                    $"Calls to {names} fail on {name}.",
                    $"Remove the cause on {name}; if its disk is full, free up space. It then rejoins without a restart.")
                { Nodes = [node.Key] },
                [.. UnexplainedGroups.Where(group => MissingFrom(group) > 0 && !HasUnexplainedSilence(group) && node.Any(one => one.What.Id == group.Id))]);
        }
    }

    /// <summary>Finds groups that have failed on a node. The problem lasts until the node restarts or rejoins the group.</summary>
    private void FindEndedGroups()
    {
        var ended = _picture.Events.Where(item => item.What is { Kind: HappeningKind.GroupEnded, Peer: { } node } && IsUp(node)
            && !_picture.Suspensions.Any(one => one.Node == node && (UniqueId)one.What.Id == item.What.Subject)
            && _picture.At - item.At <= _nodes[node].Uptime && GroupOf(item)?.Members.Any(member => member.Node == node && member.Figures is not null) != true);
        foreach (var alike in ended.GroupBy(static item => (Node: item.What.Peer.GetValueOrDefault(), item.What.Number)))
        {
            var (name, subjects) = (_picture.NameOf(alike.Key.Node), alike.DistinctBy(static item => item.What.Subject).ToList());
            var (reason, cure) = Words.Ending(alike.Key.Number, name);
            var groups = subjects.Select(GroupOf).OfType<GroupView>().ToList();
            var stopped = groups.FindAll(IsStopped);
            var isOver = groups.Count < subjects.Count;
            _problems.Add(new Problem(
                isOver || stopped.Count > 0 ? Level.Broken : Level.Impaired,
                $"{Words.List(subjects.Select(item => EventWords.SubjectOf(_picture, item.What)))} {Words.Of(subjects.Count, "has", "have")} stopped on {name}: {reason}.",
                "A member that cannot store or apply entries stops, to protect the group's data.",
                Words.Join($"Calls on {name} fail.", isOver ? "No other member is left." : "", Say(stopped, "has no quorum and cannot accept writes.", "have no quorum and cannot accept writes."), RiskOf(groups.FindAll(IsWeak))),
                cure)
            {
                Since = subjects.Min(static item => item.At),
                Nodes = [alike.Key.Node],
                Subjects = [.. Subjects(stopped, Level.Broken), .. Subjects(groups, Level.Impaired)],
            });
        }
    }

    /// <summary>Finds voters that have left the network or the group, or have restarted without their state.</summary>
    private void FindMissingVoters()
    {
        var (stopped, weak) = (UnexplainedGroups.Where(IsStopped).ToList(), UnexplainedGroups.Where(IsWeak).ToList());
        if (stopped.Count > 0)
        {
            var (why, cure) = WhyMissing(stopped);
            _problems.Add(new Problem(Level.Broken, StoppedSentence(stopped), why, StoppedMeaning(stopped), cure ?? CureForVoters(stopped, []))
            { Since = stopped.Min(static group => group.LeaderlessSince), Subjects = Subjects(stopped, Level.Broken) });
        }

        if (weak.Count > 0)
        {
            var (why, cure) = WhyMissing(weak);
            _problems.Add(new Problem(
                Level.Impaired,
                Say(weak, $"has {weak[0].Present} of {weak[0].Size} voters.", "are missing voters."),
                why,
                Words.Join(RiskOf(weak), DisksOfAbsent(weak)),
                cure ?? $"Start the missing replica or a new one{(weak.Exists(static group => group.IsStored) ? " with a data directory" : "")}; it becomes a voter automatically. "
                    + "If a replica has just started, wait for it to catch up.")
            { Subjects = Subjects(weak, Level.Impaired) });
        }
    }

    /// <summary>Returns the cause, and a fix unless the default fix of starting a replica applies.</summary>
    private (string Cause, string? Fix) WhyMissing(List<GroupView> groups)
    {
        var absent = groups.SelectMany(static group => group.Voters.Where(voter => !IsMember(group, voter))).Distinct().ToList();

        // A replica without a data directory has a new identity after a restart, and only its name shows that it is back.
        var running = Running.Where(node => absent.Exists(voter => voter == node || _picture.NameOf(voter) == _picture.NameOf(node))).ToList();
        var outside = running.FindAll(node => groups.Exists(group => !IsMember(group, node)));
        var left = absent.FindAll(voter => !running.Exists(node => voter == node || _picture.NameOf(voter) == _picture.NameOf(node)));
        var hasLeft = left.Count == 0 ? "" : $"{NamesOf(left)} {Words.Of(left.Count, "has", "have")} left the network.";
        if (outside.Count > 0)
        {
            var (names, closed) = (NamesOf(outside), NamesOf(groups.Where(group => outside.Exists(node => !IsMember(group, node)))));
            return (
                Words.Join($"{names} {Words.Of(outside.Count, "is running, but has", "are running, but have")} not opened {closed}.", hasLeft),
                $"If {names} {Words.Of(outside.Count, "is", "are")} starting or stopping, wait. Otherwise check that the deployed version opens {closed} with the same name, types and options.");
        }

        return (
            left.Count > 0 ? hasLeft
                : running.Count > 0 || groups.Exists(static group => group.Forgetful > 0) ? "A voter has restarted without its state, and does not count until the leader has replaced it."
                : groups.Exists(static group => group.Voters.Count < group.Size) ? "The group has fewer voters than Mosaik:Replicas asks for."
                : "All voters are running, but not all of them are connected to each other.",
            null);
    }

    /// <summary>A new group waits until enough replicas have opened it, which is normal during a first start or a roll-out.</summary>
    private void FindPendingBootstraps()
    {
        foreach (var alike in UnexplainedGroups.Where(static group => group.AwaitsBootstrap is not null).GroupBy(static group => group.AwaitsBootstrap.GetValueOrDefault()).ToList())
        {
            var (groups, (present, needed)) = (alike.ToList(), alike.Key);
            var unanswered = _picture.Faults.Where(fault => fault.What.IsAboutPeerSetting && IsMember(groups[0], fault.Node)).ToList();
            var (why, cure) = unanswered.Count > 0 ? DescribePeerFaults(unanswered) : ("", "");
            _problems.Add(new Problem(
                Level.Well,
                Say(groups, "has not been bootstrapped yet.", "have not been bootstrapped yet."),
                Words.Join($"Bootstrapping needs {Words.Count(needed, "member")}, and {present} {Words.Of(present, "is", "are")} present.", why),
                $"Calls to {NamesOf(groups)} wait or fail until then. No data is at risk.",
                Words.Join($"Let the roll-out continue, or start {Words.Count(needed - present, "more replica")}.", cure.Length > 0 ? $"If they are already running: {cure}" : ""))
            { Since = groups.Min(static group => group.LeaderlessSince), Subjects = Subjects(groups, Level.Well) });
        }
    }

    private void FindLeaderless()
    {
        var leaderless = UnexplainedGroups.Where(group => _picture.At - group.LeaderlessSince >= LongestElection
            && group.Members.All(member => member.Figures is not null || IsSilent(member.Node)));
        foreach (var alike in leaderless.GroupBy(static group => group.MissingVoters, StringComparer.Ordinal).ToList())
        {
            var groups = alike.ToList();
            _problems.Add(new Problem(
                Level.Broken,
                Say(groups, "has no leader and cannot accept writes.", "have no leader and cannot accept writes."),
                alike.Key is { } missing ? $"A member reports: {missing}." : "The members are running, but none of them starts an election.",
                "Writes wait or fail.",
                alike.Key is null
                    ? "If only readers are running, start a writer. Otherwise a member's log shows what it is waiting for (events 4020, 4040, 4107, 4108)."
                    : "Start the missing members with their data directories.")
            { Since = groups.Min(static group => group.LeaderlessSince), Subjects = Subjects(groups, Level.Broken) });
        }
    }

    private void FindStuckMembers()
    {
        var stuck = UnexplainedGroups.SelectMany(static group => group.Members, static (group, member) => (Group: group, Member: member))
            .Where(one => _picture.At - one.Member.StuckSince >= LongestStandstill);
        foreach (var node in stuck.GroupBy(static one => one.Member.Node).ToList())
        {
            var (name, groups) = (_picture.NameOf(node.Key), node.Select(static one => one.Group).ToList());
            _problems.Add(new Problem(
                Level.Impaired,
                $"{name} is not catching up with {NamesOf(groups)}.",
                $"It is {Words.About(node.Max(static one => (double)(one.Member.Lag ?? 0)))} entries behind the leader and is not applying any.",
                $"Local reads on {name} return stale data.",
                "If it is fetching a large snapshot, wait. Otherwise its log shows whether Apply is blocked (event 4044) or the state cannot be rebuilt (event 4039).")
            { Since = node.Min(static one => one.Member.StuckSince), Nodes = [node.Key], Subjects = Subjects(groups, Level.Impaired) });
        }
    }

    /// <summary>Finds rolled-back writes. Collections are excluded, because they merge their writes after a partition.</summary>
    private void FindTakenBack()
    {
        foreach (var item in Lately(HappeningKind.TakenBack, TimeSpan.FromMinutes(1)).DistinctBy(static item => item.What.Subject))
        {
            if (GroupOf(item) is not { Store: null } group || IsExplained(group.Id))
                continue;
            _problems.Add(new Problem(
                Level.Impaired,
                $"{group.Name} has lost writes.",
                $"After a partition, {NamesOf(item.Witnesses)} rolled back {Words.Count(item.What.Number, "write")}.",
                "These writes had been acknowledged. They are lost unless the application executes them again.",
                "Set ReexecuteLostCommands, or use Safety.Majority, which never rolls back an acknowledged write.")
            { Since = item.At, Subjects = Subjects([group], Level.Impaired) });
        }
    }

    private void FindRestlessLeaders()
    {
        var changes = Lately(HappeningKind.NewLeader, LeaderWindow).Where(static item => item.What.Other is not null).ToLookup(static item => item.What.Subject);
        var restless = UnexplainedGroups.Where(group => changes[group.Id].Count() > MostLeaders).ToList();
        if (restless.Count == 0)
            return;
        _problems.Add(new Problem(
            Level.Impaired,
            Say(restless, "changes its leader frequently.", "change their leaders frequently."),
            $"The leader changed {restless.Max(group => changes[group.Id].Count())} times in ten minutes.",
            "Writes wait during each election, and some fail.",
            "Unless members are being restarted, look for a member that is overloaded or has an unreliable connection.")
        { Subjects = Subjects(restless, Level.Impaired) });
    }

    private GroupView? GroupOf(EventView item) => _picture.Groups.FirstOrDefault(group => (UniqueId)group.Id == item.What.Subject);
}
