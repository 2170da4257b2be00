using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Aggregates the members' reports into one view per group. Peer entries supply the memberships of nodes that report no status.
/// </summary>
internal sealed class GroupPainter
{
    private Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> _behind = [];

    /// <summary>
    /// Returns how many entries a member is behind the leader, or null if unknown. Nodes are polled at different times, so the comparison
    /// uses the leader's last report before the member's report.
    /// </summary>
    public static ulong? LagOf(NodeSamples member, NodeSamples leader, GroupId group)
    {
        if (member.Newest is not { } last || last.Group(group) is not { } own || leader.All.LastOrDefault(s => s.At <= last.At)?.Group(group) is not { } leading)
            return null;
        return leading.Committed > own.Committed ? leading.Committed.Value - own.Committed.Value : 0;
    }

    public List<GroupView> Paint(List<Seen> nodes, IReadOnlyList<PathView> paths, Painter painter)
    {
        var scene = new Scene(
            nodes.Where(static node => node.View.State != NodeState.Silent).Select(static node => node.Id).ToHashSet(),
            new BrokenWays([.. nodes.Select(static node => node.View)], paths), painter, _behind);
        _behind = [];
        var views = nodes
            .SelectMany(static node => node.Entry.Groups.Concat(node.Current?.Figures.Groups.Select(static group => group.Id) ?? []).Distinct(), static (node, id) => (node, id))
            .GroupBy(static part => part.id, static part => part.node).OrderBy(static group => group.Key)
            .Select(group => ViewOf(group.Key, [.. group], scene)).ToList();
        var distinct = Painter.Distinct(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = distinct(view.Name, view.Id.ToString("S", null)) });
    }

    /// <summary>Returns the mean write latency over the recent samples, or over all time if they contain no writes.</summary>
    private static TimeSpan? WriteTimeOf(GroupId id, List<Member> told)
    {
        var count = told.Sum(m => m.Node.Samples.RateOf(s => s.DetailsOf(id)?.TimedWrites) ?? 0);
        var seconds = told.Sum(m => m.Node.Samples.RateOf(s => s.DetailsOf(id)?.WriteTime.TotalSeconds) ?? 0);
        if (count <= 0)
            (count, seconds) = (told.Sum(static m => (double)(m.Details?.TimedWrites ?? 0)), told.Sum(static m => m.Details?.WriteTime.TotalSeconds ?? 0));
        return count > 0 ? TimeSpan.FromSeconds(Math.Min(seconds / count, int.MaxValue)) : null;
    }

    /// <summary>
    /// Lists the absent voters and whether each had a disk. The members' records take precedence, because a node may have returned without
    /// its disk.
    /// </summary>
    private static List<(PeerId, bool?)> AbsentVotersOf(GroupId id, IReadOnlyList<PeerId> voters, List<Member> told, List<Seen> nodes)
    {
        var reported = told.SelectMany(static m => m.Node.Current?.Figures.Details?.AbsentVoters ?? []).Where(absent => absent.Group == id)
            .ToLookup(static absent => absent.Voter.Member.PeerId, static absent => absent.Voter.HasDisk);
        return
        [
            .. from voter in voters
               where !told.Exists(m => m.Node.Id == voter && m.Figures.Role == GroupRole.Voter)
               let last = nodes.Find(node => node.Id == voter)?.Samples.Newest?.Group(id)
               select (voter, reported[voter].Max() ?? (last is { Role: GroupRole.Voter } ? last.Keeping?.Disk is not null : default(bool?))),
        ];
    }

    /// <summary>
    /// Counts the voters that a member can reach. The watcher detects failures sooner than the member, whose bonds outlive a voter by
    /// seconds.
    /// </summary>
    private static int PresentAround(Member member, IReadOnlyList<PeerId> voters, Scene scene) => Math.Min(
        voters.Count(voter => scene.Alive.Contains(voter) && !scene.Broken.Between(member.Node.Id, voter)),
        member.Details?.Present ?? int.MaxValue);

    /// <summary>
    /// Earlier versions do not report whether they may bootstrap. If they may, their <c>MissingVoters</c> text starts with a voter count.
    /// </summary>
    private static bool AwaitsBootstrap(Member member) =>
        member is { Figures: { Leader: null, LogEnd.Value: 0, Keeping: null or { Voters.Count: 0 } }, Details: { } details } && details.Present < details.Needed
        && (member.Configuration?.MayBootstrap ?? member.Figures.MissingVoters is [>= '0' and <= '9', ..]);

    private GroupView ViewOf(GroupId id, List<Seen> nodes, Scene scene)
    {
        var told = nodes.Select(node => node.Current is { } sample && sample.Group(id) is { } figures ? new Member(node, figures, sample.DetailsOf(id), sample.At) : null)
            .OfType<Member>().ToList();
        var ever = nodes.Select(static node => node.Samples.Newest).OfType<Sample>().ToList(); // includes nodes that are down, for names and disks
        var known = ever.Select(sample => sample.Group(id)).OfType<GroupFigures>().ToList();
        var leader = told.Where(static m => m.Figures.Leader == m.Node.Id).MaxBy(static m => m.Figures.Committed);
        var furthest = told.MaxBy(static m => m.Figures.Committed);
        var (any, type, store) = (leader ?? furthest, known.FirstOrDefault()?.Machine ?? "", known.FirstOrDefault()?.Store);
        var name = scene.Painter.NameOf(store, ever.Select(sample => sample.DetailsOf(id)?.Name));
        var voters = furthest?.Figures.Keeping?.Voters ?? [];
        var present = voters.Count == 0 ? 0 : told.Where(static m => m.Figures.Keeping?.Voters.Count > 0).Max(m => PresentAround(m, voters, scene));
        return new GroupView(id, name.Length > 0 ? name : type.Split('<')[0])
        {
            GivenName = name,
            Type = type,
            Store = store,
            Queue = any?.Node.Current?.Figures.Details?.Queues.FirstOrDefault(queue => queue.Id == id).Statistics,
            Members = [.. nodes.Select(node => ViewOf(id, node, leader?.Node, scene))],
            Leader = leader?.Node.Id ?? (furthest?.Figures.Leader is { } other && scene.Alive.Contains(other) ? other : null),
            LeaderlessSince = told.Count > 0 && told.TrueForAll(static m => m is { Figures.Leader: null, Details: not null })
                ? scene.Painter.ClockAt(told.Max(static m => m.At - (m.Details?.LeaderAge ?? default)))
                : null,
            Voters = voters,
            Size = any?.Configuration?.TargetVoters is > 0 and var target ? Math.Max(target, present) : voters.Count > 0 ? voters.Count : any?.Details?.Needed ?? 0,
            AwaitsBootstrap = told.Count == nodes.Count && told.TrueForAll(AwaitsBootstrap) && told.MaxBy(static m => m.Details?.Present)?.Details is { } most
                ? (most.Present, most.Needed)
                : null,
            Present = present,
            Needed = voters.Count == 0 ? 0 : furthest?.Details?.Needed is > 0 and var needed ? needed : (voters.Count / 2) + 1,
            Forgetful = furthest?.Details?.Forgetful ?? 0,

            // Prefer the longest log: a member that restarted without its state does not know the voters.
            MissingVoters = leader is not null ? null
                : told.OrderByDescending(static m => m.Figures.LogEnd).Select(static m => m.Figures.MissingVoters).FirstOrDefault(static m => m is not null),
            AbsentVoters = AbsentVotersOf(id, voters, told, nodes),
            IsStored = known.Exists(static g => g.Role == GroupRole.Voter) && known.TrueForAll(static g => g.Role != GroupRole.Voter || g.Keeping?.Disk is not null),
            Committed = furthest?.Figures.Committed.Value,
            Rate = any?.Node.Samples.RateOf(s => s.Group(id)?.Committed.Value),
            WriteTime = WriteTimeOf(id, told),
            Items = (any?.Figures ?? known.FirstOrDefault())?.Items,
            LogBytes = any?.Details?.LogBytes,
        };
    }

    private MemberView ViewOf(GroupId id, Seen node, Seen? leader, Scene scene)
    {
        if (node.Current?.Group(id) is not { } figures)
            return new MemberView(node.Id, "?");
        var role = figures.Leader == node.Id ? "leader"
            : !figures.IsOnline ? "offline"
            : figures.Role == GroupRole.Learner ? "learner" : "follower";
        var view = new MemberView(node.Id, role)
        {
            Figures = figures,
            ConfiguredVoters = node.Current.ConfigurationOf(id)?.ConfiguredVoters,
            Lag = leader is null ? null : LagOf(node.Samples, leader.Samples, id),
        };
        if (view.Lag is not > 0)
            return view;
        var since = scene.Behind.TryGetValue((id, node.Id), out var before) && before.Committed == figures.Committed ? before.Since : scene.Painter.Now;
        _behind[(id, node.Id)] = (figures.Committed, since);
        return view with { StuckSince = since };
    }

    private sealed record Member(Seen Node, GroupFigures Figures, GroupDetails? Details, TimeSpan At)
    {
        public GroupConfiguration? Configuration => Node.Current?.ConfigurationOf(Figures.Id);
    }

    private sealed record Scene(
        HashSet<PeerId> Alive, BrokenWays Broken, Painter Painter, Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> Behind);
}
