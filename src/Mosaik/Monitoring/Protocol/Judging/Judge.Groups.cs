using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Groups that do not write, or might soon not.
internal sealed partial class Judge
{
    private const int MostLeaders = 5;

    /// <summary>A founding and an election are over sooner.</summary>
    private static readonly TimeSpan LongestElection = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan LongestStandstill = TimeSpan.FromSeconds(15), LeaderWindow = TimeSpan.FromMinutes(10);

    private static string StoppedSentence(List<GroupView> stopped)
    {
        var first = stopped.MinBy(static group => group.Name, Words.Order) ?? stopped[0];
        var (gone, all) = (first.Voters.Count - first.Present, first.Voters.Count);
        var count = HasForgotten(first)
            ? $"{first.Forgetful} of {all} voters {Words.Of(first.Forgetful, "has lost its", "have lost their")} memory."
            : $"{gone} of {all} voters {Words.Of(gone, "is", "are")} gone.";
        return Say(stopped, $"takes no writes: {count}", $"take no writes: {count}");
    }

    private static bool HasForgotten(GroupView group) => group.Voters.Count - group.Forgetful < group.Needed;

    private static IEnumerable<PeerId> ReadersOf(IEnumerable<GroupView> groups) =>
        groups.SelectMany(static group => group.Members).Where(static member => member.Figures?.Committed.Value > 0).Select(static member => member.Node);

    private string StoppedMeaning(List<GroupView> stopped) =>
        Words.Join("Writes wait or fail.", ReadersOf(stopped).Any() ? $"The content can still be read on {NamesOf(ReadersOf(stopped))}." : "");

    /// <summary>To start a voter again helps only if it has a disk: without one it comes back as somebody else.</summary>
    private string CureForVoters(List<GroupView> stopped, IReadOnlyList<PeerId> silent)
    {
        const string recover = "If their disks are lost, stop all members and go on from the furthest one with 'mosaik group recover'.";
        var (isStored, names) = (stopped.TrueForAll(static group => group.IsStored), silent.Count > 0 ? NamesOf(silent) : "the missing voters");
        var anew = $"save what can still be read on {NamesOf(ReadersOf(stopped))}, stop all members, and start them again, with data directories.";
        if (stopped.Exists(HasForgotten))
            return isStored ? $"Start them again with the data directories that they had. {recover}" : $"The group cannot go on by itself: {anew}";
        if (HasEnded(silent))
            return isStored ? $"Start {names} again: with their data directories writes go on by themselves. {recover}" : $"Their memory has ended with them, so to start them does not help: {anew}";
        return $"If {names} still run, bring their connection back: writes go on by themselves. If they have ended, "
            + (isStored ? "start them again with their data directories." : $"their memory is lost: {anew}");
    }

    /// <summary>It holds until the node is started again, or joins again.</summary>
    private void FindEndedGroups()
    {
        var ended = _picture.Events.Where(item => item.What is { Kind: HappeningKind.GroupEnded, Peer: { } node } && IsUp(node)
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
                $"{Words.List(subjects.Select(item => EventWords.SubjectOf(_picture, item.What)))} {Words.Of(subjects.Count, "has", "have")} ended on {name}: {reason}.",
                "A member that cannot keep its word stops, so that it does no harm.",
                Words.Join($"Calls on {name} fail.", isOver ? "No other member is left." : "", Say(stopped, "takes no writes.", "take no writes."), RiskOf(groups.FindAll(IsWeak))),
                cure)
            {
                Since = subjects.Min(static item => item.At),
                Nodes = [alike.Key.Node],
                Subjects = [.. Subjects(stopped, Level.Broken), .. Subjects(groups, Level.Impaired)],
            });
        }
    }

    /// <summary>Voters that have left, were forgotten, or came back empty.</summary>
    private void FindMissingVoters()
    {
        var (stopped, weak) = (UnexplainedGroups.Where(IsStopped).ToList(), UnexplainedGroups.Where(IsWeak).ToList());
        if (stopped.Count > 0)
        {
            _problems.Add(new Problem(Level.Broken, StoppedSentence(stopped), WhyMissing(stopped), StoppedMeaning(stopped), CureForVoters(stopped, []))
            { Since = stopped.Min(static group => group.LeaderlessSince), Subjects = Subjects(stopped, Level.Broken) });
        }

        if (weak.Count > 0)
        {
            _problems.Add(new Problem(
                Level.Impaired,
                Say(weak, $"has {weak[0].Present} of {weak[0].Voters.Count} voters.", "lack voters."),
                WhyMissing(weak),
                RiskOf(weak),
                "Start the missing voter again, or another one: it takes the place by itself. If one has just started, wait for that.")
            { Subjects = Subjects(weak, Level.Impaired) });
        }

        string WhyMissing(List<GroupView> groups)
        {
            var absent = groups.SelectMany(static group => group.Voters.Where(voter => group.Members.All(member => member.Node != voter))).Distinct().ToList();
            return absent.Count > 0 ? $"{NamesOf(absent)} {Words.Of(absent.Count, "is", "are")} no longer there."
                : groups.Exists(static group => group.Forgetful > 0) ? "A voter that was started without its data has forgotten what it promised, and does not count."
                : "All voters run, but not all are bonded with each other.";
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
                Say(groups, "takes no writes: it has no leader.", "take no writes: they have no leader."),
                alike.Key is { } missing ? $"A member says: {missing}." : "Its members are there, and none of them stands for election.",
                "Writes wait or fail.",
                alike.Key is null
                    ? "Where only readers run, start a writer. Otherwise the log of a member says what it waits for (events 4020, 4040, 4107, 4108)."
                    : "Start the members that it waits for.")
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
                $"{name} does not catch up with {NamesOf(groups)}.",
                $"It lacks {Words.About(node.Max(static one => (double)(one.Member.Lag ?? 0)))} writes, and applies none.",
                $"What is read on {name} is out of date.",
                "If it is fetching a large state, wait. Otherwise its log says whether Apply waits for something (event 4044), or it cannot be rebuilt (4039).")
            { Since = node.Min(static one => one.Member.StuckSince), Nodes = [node.Key], Subjects = Subjects(groups, Level.Impaired) });
        }
    }

    /// <summary>Collections merge what a division has left.</summary>
    private void FindTakenBack()
    {
        foreach (var item in Lately(HappeningKind.TakenBack, TimeSpan.FromMinutes(1)).DistinctBy(static item => item.What.Subject))
        {
            if (GroupOf(item) is not { Store: null } group || IsExplained(group.Id))
                continue;
            _problems.Add(new Problem(
                Level.Impaired,
                $"{group.Name} has lost writes.",
                $"It was divided, and {NamesOf(item.Witnesses)} had to take {Words.Count(item.What.Number)} back.",
                "They had been acknowledged, and are gone unless the program executes them again.",
                "Set ReexecuteLostCommands, or choose Safety.Majority, which takes nothing back.")
            { Since = item.At, IsAlone = false, Subjects = Subjects([group], Level.Impaired) });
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
            Say(restless, "changes its leader again and again.", "change their leaders again and again."),
            $"There were {restless.Max(group => changes[group.Id].Count())} new leaders in ten minutes.",
            "Writes wait during each election, and some fail.",
            "Unless members are being restarted, look for one that is overloaded or badly connected.")
        { Subjects = Subjects(restless, Level.Impaired) });
    }

    private GroupView? GroupOf(EventView item) => _picture.Groups.FirstOrDefault(group => (UniqueId)group.Id == item.What.Subject);
}
