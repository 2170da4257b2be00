using Mosaik.Groups;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Aggregates the members' status reports into one view per group. For nodes that send no status reports, group membership is taken from
/// discovery. A sample is one received report. <c>CurrentSample</c> is a node's newest sample, or null unless the node is up.
/// </summary>
internal sealed class GroupViewBuilder
{
    // A commit index that grows faster than this per second was raised by a restore or recovery, which skips indexes.
    private const double MaxCommitRate = 1e8;

    private Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> _laggingMembers = [];

    /// <summary>
    /// Returns how many entries a member is behind the leader, or null if unknown. Nodes are polled at different times, so the member's
    /// report is compared with the most recent leader report that is not newer. A newer leader report would overstate the lag.
    /// </summary>
    public static ulong? GetLag(NodeSamples member, NodeSamples leader, GroupId group)
    {
        if (member.Newest is not { } latest || latest.FindGroup(group) is not { } memberStatus || leader.All.LastOrDefault(s => s.ReceivedAt <= latest.ReceivedAt)?.FindGroup(group) is not { } leaderStatus)
            return null;
        return leaderStatus.Committed > memberStatus.Committed ? leaderStatus.Committed.Value - memberStatus.Committed.Value : 0;
    }

    public List<GroupView> Build(List<ObservedNode> nodes, IReadOnlyList<PathView> paths, NodeViewBuilder builder)
    {
        var context = new BuildContext(
            nodes.Where(static node => node.View.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet(),
            new BrokenPaths([.. nodes.Select(static node => node.View)], paths), builder, _laggingMembers);
        _laggingMembers = [];
        var views = nodes
            .SelectMany(static node => node.Entry.Groups.Concat(node.CurrentSample?.Status.Groups.Select(static group => group.Id) ?? []).Distinct(), static (node, id) => (node, id))
            .GroupBy(static pair => pair.id, static pair => pair.node).OrderBy(static group => group.Key)
            .Select(group => BuildView(group.Key, [.. group], context)).ToList();
        var makeUnique = NodeViewBuilder.CreateDisambiguator(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = makeUnique(view.Name, view.Id.ToString("S", null)) });
    }

    /// <summary>
    /// Returns the mean write latency over the recent samples. If there were no recent writes, returns the mean over all writes.
    /// </summary>
    private static TimeSpan? GetMeanWriteLatency(GroupId id, List<Member> reportingMembers)
    {
        var count = reportingMembers.Sum(m => m.Node.Samples.GetRate(s => s.FindDetails(id)?.TimedWriteCount) ?? 0);
        var seconds = reportingMembers.Sum(m => m.Node.Samples.GetRate(s => s.FindDetails(id)?.TotalWriteLatency.TotalSeconds) ?? 0);
        if (count <= 0)
            (count, seconds) = (reportingMembers.Sum(static m => (double)(m.Details?.TimedWriteCount ?? 0)), reportingMembers.Sum(static m => m.Details?.TotalWriteLatency.TotalSeconds ?? 0));
        return count > 0 ? TimeSpan.FromSeconds(Math.Min(seconds / count, int.MaxValue)) : null;
    }

    /// <summary>
    /// Lists the absent voters and whether each voter had a disk. The other members' records take precedence over the voter's own report,
    /// because the voter may have restarted without its disk.
    /// </summary>
    private static List<(PeerId, bool?)> GetAbsentVoters(GroupId id, IReadOnlyList<PeerId> voters, List<Member> reportingMembers, List<ObservedNode> nodes)
    {
        var hasDiskByVoter = reportingMembers.SelectMany(static m => m.Node.CurrentSample?.Status.Details?.AbsentVoters ?? []).Where(absentVoter => absentVoter.Group == id)
            .ToLookup(static absentVoter => absentVoter.Voter.Member.PeerId, static absentVoter => absentVoter.Voter.HasDisk);
        return
        [
            .. from voter in voters
               where !reportingMembers.Exists(m => m.Node.Id == voter && m.Status.Role == GroupRole.Voter)
               let latest = nodes.Find(node => node.Id == voter)?.Samples.Newest?.FindGroup(id)
               select (voter, hasDiskByVoter[voter].Max() ?? (latest is { Role: GroupRole.Voter } ? latest.Persistence?.Disk is not null : default(bool?))),
        ];
    }

    /// <summary>
    /// Counts the voters that a member can reach. The member's own count can be too high, because its connection to a failed voter stays
    /// open for several seconds. The count is therefore capped by the reachability that monitoring has observed.
    /// </summary>
    private static int CountReachableVoters(Member member, IReadOnlyList<PeerId> voters, BuildContext context) => Math.Min(
        voters.Count(voter => context.RunningNodes.Contains(voter) && !context.BrokenPaths.IsBrokenBetween(member.Node.Id, voter)),
        member.Details?.PresentVoterCount ?? int.MaxValue);

    /// <summary>
    /// Whether a member is waiting for more replicas in order to bootstrap the group. Older Mosaik versions do not report whether
    /// bootstrapping is allowed. For those versions, a <c>MissingVoters</c> text that starts with a digit indicates that it is allowed.
    /// </summary>
    private static bool AwaitsBootstrap(Member member) =>
        member is { Status: { Leader: null, LogEnd.Value: 0, Persistence: null or { Voters.Count: 0 } }, Details: { } details } && details.PresentVoterCount < details.Quorum
        && (member.Configuration?.AllowBootstrap ?? member.Status.MissingVoters is [>= '0' and <= '9', ..]);

    private GroupView BuildView(GroupId id, List<ObservedNode> nodes, BuildContext context)
    {
        var reportingMembers = nodes.Select(node => node.CurrentSample is { } sample && sample.FindGroup(id) is { } report ? new Member(node, report, sample.FindDetails(id), sample.ReceivedAt) : null)
            .OfType<Member>().ToList();
        var lastSamples = nodes.Select(static node => node.Samples.Newest).OfType<StatusSample>().ToList(); // includes unresponsive nodes
        var lastStatuses = lastSamples.Select(sample => sample.FindGroup(id)).OfType<GroupFigures>().ToList();
        var leader = reportingMembers.Where(static m => m.Status.Leader == m.Node.Id).MaxBy(static m => m.Status.Committed);
        var mostUpToDateMember = reportingMembers.MaxBy(static m => m.Status.Committed);
        var (representative, type, store) = (leader ?? mostUpToDateMember, lastStatuses.FirstOrDefault()?.Machine ?? "", lastStatuses.FirstOrDefault()?.Store);
        var name = context.NodeBuilder.ResolveName(store, lastSamples.Select(sample => sample.FindDetails(id)?.Name));
        var voters = mostUpToDateMember?.Status.Persistence?.Voters ?? [];
        var presentCount = voters.Count == 0 ? 0 : reportingMembers.Where(static m => m.Status.Persistence?.Voters.Count > 0).Max(m => CountReachableVoters(m, voters, context));
        return new GroupView(id, name.Length > 0 ? name : type.Split('<')[0])
        {
            OriginalName = name,
            Type = type,
            Store = store,
            Queue = representative?.Node.CurrentSample?.Status.Details?.Queues.FirstOrDefault(queue => queue.Id == id).Statistics,
            Members = [.. nodes.Select(node => BuildView(id, node, leader?.Node, context))],
            Leader = leader?.Node.Id ?? (mostUpToDateMember?.Status.Leader is { } reportedLeader && context.RunningNodes.Contains(reportedLeader) ? reportedLeader : null),
            LeaderlessSince = reportingMembers.Count > 0 && reportingMembers.TrueForAll(static m => m is { Status.Leader: null, Details: not null })
                ? context.NodeBuilder.ToWallClock(reportingMembers.Max(static m => m.ReceivedAt - (m.Details?.TimeSinceLeaderChange ?? default)))
                : null,
            Voters = voters,
            TargetVoterCount = representative?.Configuration?.TargetVoterCount is > 0 and var target ? Math.Max(target, presentCount) : voters.Count > 0 ? voters.Count : representative?.Details?.Quorum ?? 0,
            BootstrapProgress = reportingMembers.Count == nodes.Count && reportingMembers.TrueForAll(AwaitsBootstrap) && reportingMembers.MaxBy(static m => m.Details?.PresentVoterCount)?.Details is { } bestConnectedMember
                ? (bestConnectedMember.PresentVoterCount, bestConnectedMember.Quorum)
                : null,
            PresentVoterCount = presentCount,
            Quorum = voters.Count == 0 ? 0 : mostUpToDateMember?.Details?.Quorum is > 0 and var quorum ? quorum : (voters.Count / 2) + 1,
            LostStateVoterCount = mostUpToDateMember?.Details?.LostStateVoterCount ?? 0,

            // Prefer the longest log: a member that restarted without its state does not know the voters.
            MissingVotersText = leader is not null ? null
                : reportingMembers.OrderByDescending(static m => m.Status.LogEnd).Select(static m => m.MissingVotersText).FirstOrDefault(static m => m is not null),
            AbsentVoters = GetAbsentVoters(id, voters, reportingMembers, nodes),
            IsStored = lastStatuses.Exists(static g => g.Role == GroupRole.Voter) && lastStatuses.TrueForAll(static g => g.Role != GroupRole.Voter || g.Persistence?.Disk is not null),
            CommitIndex = mostUpToDateMember?.Status.Committed.Value,
            Rate = representative?.Node.Samples.GetRate(s => s.FindGroup(id)?.Committed.Value) is < MaxCommitRate and var rate ? rate : null,
            WriteLatency = GetMeanWriteLatency(id, reportingMembers),
            ItemCount = (representative?.Status ?? lastStatuses.FirstOrDefault())?.Items,
            StateBytes = representative?.Node.CurrentSample?.Status.Details?.Quotas?.FindGroup(GroupSize.GetKey(id))?.Memory,
            LogBytes = representative?.Details?.LogBytes,
        };
    }

    private MemberView BuildView(GroupId id, ObservedNode node, ObservedNode? leader, BuildContext context)
    {
        if (node.CurrentSample?.FindGroup(id) is not { } report)
            return new MemberView(node.Id, "?");
        var role = report.Leader == node.Id ? "leader"
            : !report.IsOnline ? "offline"
            : report.Role == GroupRole.Learner ? "learner" : "follower";
        var view = new MemberView(node.Id, role)
        {
            Status = report,
            ConfiguredVoterCount = node.CurrentSample.FindConfiguration(id)?.ConfiguredVoterCount,
            Lag = leader is null ? null : GetLag(node.Samples, leader.Samples, id),
        };
        if (view.Lag is not > 0)
            return view;
        var stuckSince = context.PreviousLaggingMembers.TryGetValue((id, node.Id), out var previous) && previous.Committed == report.Committed ? previous.Since : context.NodeBuilder.Now;
        _laggingMembers[(id, node.Id)] = (report.Committed, stuckSince);
        return view with { StuckSince = stuckSince };
    }

    private sealed record Member(ObservedNode Node, GroupFigures Status, GroupDetails? Details, TimeSpan ReceivedAt)
    {
        public GroupConfiguration? Configuration => Node.CurrentSample?.FindConfiguration(Status.Id);

        // Status.MissingVoters may be truncated. LongReasons then has the full text.
        public string? MissingVotersText => Node.CurrentSample?.Status.Details?.FullMissingVotersTexts.FirstOrDefault(item => item.Group == Status.Id).Reason ?? Status.MissingVoters;
    }

    private sealed record BuildContext(
        HashSet<PeerId> RunningNodes, BrokenPaths BrokenPaths, NodeViewBuilder NodeBuilder, Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> PreviousLaggingMembers);
}
