using Mosaik.Groups;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Aggregates the members' status reports into one view per group. For nodes that send no status reports, group membership is taken from
/// discovery.
/// </summary>
internal sealed class GroupViewBuilder
{
    // A commit index that grows faster than this per second was raised by a restore or recovery, which skips indexes.
    private const double MaxCommitRate = 1e8;

    private Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> _behind = [];

    /// <summary>
    /// Returns how many entries a member is behind the leader, or null if unknown. Nodes are polled at different times, so the member's
    /// report is compared with the most recent leader report that is not newer. A newer leader report would overstate the lag.
    /// </summary>
    public static ulong? LagOf(NodeSamples member, NodeSamples leader, GroupId group)
    {
        if (member.Newest is not { } last || last.Group(group) is not { } own || leader.All.LastOrDefault(s => s.At <= last.At)?.Group(group) is not { } leading)
            return null;
        return leading.Committed > own.Committed ? leading.Committed.Value - own.Committed.Value : 0;
    }

    public List<GroupView> Build(List<ObservedNode> nodes, IReadOnlyList<PathView> paths, NodeViewBuilder builder)
    {
        var context = new BuildContext(
            nodes.Where(static node => node.View.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet(),
            new BrokenPaths([.. nodes.Select(static node => node.View)], paths), builder, _behind);
        _behind = [];
        var views = nodes
            .SelectMany(static node => node.Entry.Groups.Concat(node.Current?.Status.Groups.Select(static group => group.Id) ?? []).Distinct(), static (node, id) => (node, id))
            .GroupBy(static part => part.id, static part => part.node).OrderBy(static group => group.Key)
            .Select(group => ViewOf(group.Key, [.. group], context)).ToList();
        var distinct = NodeViewBuilder.Disambiguator(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = distinct(view.Name, view.Id.ToString("S", null)) });
    }

    /// <summary>
    /// Returns the mean write latency over the recent samples. If there were no recent writes, returns the mean over all writes.
    /// </summary>
    private static TimeSpan? WriteTimeOf(GroupId id, List<Member> reporting)
    {
        var count = reporting.Sum(m => m.Node.Samples.RateOf(s => s.DetailsOf(id)?.TimedWrites) ?? 0);
        var seconds = reporting.Sum(m => m.Node.Samples.RateOf(s => s.DetailsOf(id)?.WriteTime.TotalSeconds) ?? 0);
        if (count <= 0)
            (count, seconds) = (reporting.Sum(static m => (double)(m.Details?.TimedWrites ?? 0)), reporting.Sum(static m => m.Details?.WriteTime.TotalSeconds ?? 0));
        return count > 0 ? TimeSpan.FromSeconds(Math.Min(seconds / count, int.MaxValue)) : null;
    }

    /// <summary>
    /// Lists the absent voters and whether each voter had a disk. The other members' records take precedence over the voter's own report,
    /// because the voter may have restarted without its disk.
    /// </summary>
    private static List<(PeerId, bool?)> AbsentVotersOf(GroupId id, IReadOnlyList<PeerId> voters, List<Member> reporting, List<ObservedNode> nodes)
    {
        var reported = reporting.SelectMany(static m => m.Node.Current?.Status.Details?.AbsentVoters ?? []).Where(absent => absent.Group == id)
            .ToLookup(static absent => absent.Voter.Member.PeerId, static absent => absent.Voter.HasDisk);
        return
        [
            .. from voter in voters
               where !reporting.Exists(m => m.Node.Id == voter && m.Status.Role == GroupRole.Voter)
               let last = nodes.Find(node => node.Id == voter)?.Samples.Newest?.Group(id)
               select (voter, reported[voter].Max() ?? (last is { Role: GroupRole.Voter } ? last.Persistence?.Disk is not null : default(bool?))),
        ];
    }

    /// <summary>
    /// Counts the voters that a member can reach. The member's own count can be too high, because its connection to a failed voter stays
    /// open for several seconds. The count is therefore capped by the reachability that monitoring has observed.
    /// </summary>
    private static int ReachableVoters(Member member, IReadOnlyList<PeerId> voters, BuildContext context) => Math.Min(
        voters.Count(voter => context.Alive.Contains(voter) && !context.Broken.Between(member.Node.Id, voter)),
        member.Details?.PresentVoters ?? int.MaxValue);

    /// <summary>
    /// Whether a member is waiting for more replicas in order to bootstrap the group. Older Mosaik versions do not report whether
    /// bootstrapping is allowed. For those versions, a <c>MissingVoters</c> text that starts with a digit indicates that it is allowed.
    /// </summary>
    private static bool AwaitsBootstrap(Member member) =>
        member is { Status: { Leader: null, LogEnd.Value: 0, Persistence: null or { Voters.Count: 0 } }, Details: { } details } && details.PresentVoters < details.Quorum
        && (member.Configuration?.AllowBootstrap ?? member.Status.MissingVoters is [>= '0' and <= '9', ..]);

    private GroupView ViewOf(GroupId id, List<ObservedNode> nodes, BuildContext context)
    {
        var reporting = nodes.Select(node => node.Current is { } sample && sample.Group(id) is { } report ? new Member(node, report, sample.DetailsOf(id), sample.At) : null)
            .OfType<Member>().ToList();
        var lastSamples = nodes.Select(static node => node.Samples.Newest).OfType<Sample>().ToList(); // includes unresponsive nodes
        var known = lastSamples.Select(sample => sample.Group(id)).OfType<GroupFigures>().ToList();
        var leader = reporting.Where(static m => m.Status.Leader == m.Node.Id).MaxBy(static m => m.Status.Committed);
        var mostCommitted = reporting.MaxBy(static m => m.Status.Committed);
        var (best, type, store) = (leader ?? mostCommitted, known.FirstOrDefault()?.Machine ?? "", known.FirstOrDefault()?.Store);
        var name = context.Builder.NameOf(store, lastSamples.Select(sample => sample.DetailsOf(id)?.Name));
        var voters = mostCommitted?.Status.Persistence?.Voters ?? [];
        var present = voters.Count == 0 ? 0 : reporting.Where(static m => m.Status.Persistence?.Voters.Count > 0).Max(m => ReachableVoters(m, voters, context));
        return new GroupView(id, name.Length > 0 ? name : type.Split('<')[0])
        {
            GivenName = name,
            Type = type,
            Store = store,
            Queue = best?.Node.Current?.Status.Details?.Queues.FirstOrDefault(queue => queue.Id == id).Statistics,
            Members = [.. nodes.Select(node => ViewOf(id, node, leader?.Node, context))],
            Leader = leader?.Node.Id ?? (mostCommitted?.Status.Leader is { } other && context.Alive.Contains(other) ? other : null),
            LeaderlessSince = reporting.Count > 0 && reporting.TrueForAll(static m => m is { Status.Leader: null, Details: not null })
                ? context.Builder.ToWallClock(reporting.Max(static m => m.At - (m.Details?.LeaderAge ?? default)))
                : null,
            Voters = voters,
            Size = best?.Configuration?.TargetVoters is > 0 and var target ? Math.Max(target, present) : voters.Count > 0 ? voters.Count : best?.Details?.Quorum ?? 0,
            AwaitsBootstrap = reporting.Count == nodes.Count && reporting.TrueForAll(AwaitsBootstrap) && reporting.MaxBy(static m => m.Details?.PresentVoters)?.Details is { } most
                ? (most.PresentVoters, most.Quorum)
                : null,
            Present = present,
            Quorum = voters.Count == 0 ? 0 : mostCommitted?.Details?.Quorum is > 0 and var needed ? needed : (voters.Count / 2) + 1,
            VotersWithoutState = mostCommitted?.Details?.VotersWithoutState ?? 0,

            // Prefer the longest log: a member that restarted without its state does not know the voters.
            MissingVoters = leader is not null ? null
                : reporting.OrderByDescending(static m => m.Status.LogEnd).Select(static m => m.MissingVoters).FirstOrDefault(static m => m is not null),
            AbsentVoters = AbsentVotersOf(id, voters, reporting, nodes),
            IsStored = known.Exists(static g => g.Role == GroupRole.Voter) && known.TrueForAll(static g => g.Role != GroupRole.Voter || g.Persistence?.Disk is not null),
            Committed = mostCommitted?.Status.Committed.Value,
            Rate = best?.Node.Samples.RateOf(s => s.Group(id)?.Committed.Value) is < MaxCommitRate and var rate ? rate : null,
            WriteTime = WriteTimeOf(id, reporting),
            Items = (best?.Status ?? known.FirstOrDefault())?.Items,
            StateBytes = best?.Node.Current?.Status.Details?.Quotas?.Find(GroupSize.KeyOf(id))?.Memory,
            LogBytes = best?.Details?.LogBytes,
        };
    }

    private MemberView ViewOf(GroupId id, ObservedNode node, ObservedNode? leader, BuildContext context)
    {
        if (node.Current?.Group(id) is not { } report)
            return new MemberView(node.Id, "?");
        var role = report.Leader == node.Id ? "leader"
            : !report.IsOnline ? "offline"
            : report.Role == GroupRole.Learner ? "learner" : "follower";
        var view = new MemberView(node.Id, role)
        {
            Status = report,
            ConfiguredVoters = node.Current.ConfigurationOf(id)?.ConfiguredVoters,
            Lag = leader is null ? null : LagOf(node.Samples, leader.Samples, id),
        };
        if (view.Lag is not > 0)
            return view;
        var since = context.Behind.TryGetValue((id, node.Id), out var before) && before.Committed == report.Committed ? before.Since : context.Builder.Now;
        _behind[(id, node.Id)] = (report.Committed, since);
        return view with { StuckSince = since };
    }

    private sealed record Member(ObservedNode Node, GroupFigures Status, GroupDetails? Details, TimeSpan At)
    {
        public GroupConfiguration? Configuration => Node.Current?.ConfigurationOf(Status.Id);

        public string? MissingVoters => Node.Current?.Status.Details?.LongReasons.FirstOrDefault(item => item.Group == Status.Id).Reason ?? Status.MissingVoters;
    }

    private sealed record BuildContext(
        HashSet<PeerId> Alive, BrokenPaths Broken, NodeViewBuilder Builder, Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> Behind);
}
