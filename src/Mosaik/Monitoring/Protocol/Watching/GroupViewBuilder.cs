using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Merges the nodes' status reports into one monitoring view per Raft group. Members can disagree, so the voter set comes from the member
/// with the highest commit index. Statistics come from a "representative": the leader if it reports, otherwise that same member.
/// </summary>
/// <remarks>
/// A sample is one report with its time of receipt. A node's <c>CurrentSample</c> is its newest sample, or null unless its state is <c>Up</c>.
/// For each group, a sample has a status (<see cref="GroupFigures"/>), and may also have details and a configuration.
/// Members without a current sample are listed too, because each node also advertises its groups through discovery (<c>node.Entry</c>).
/// </remarks>
internal sealed class GroupViewBuilder
{
    // A commit index that grows faster than this per second was raised by a restore or recovery, which skips indexes.
    private const double MaxCommitRate = 1e8;

    // The commit index of each lagging member in the last Build call, and the time since which that index has not advanced.
    private Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> _laggingMembers = [];

    /// <summary>
    /// Returns how many entries a member is behind the leader, or null if unknown. Nodes are polled at different times, so the member's
    /// report is compared with the most recent leader report that is not newer. A newer leader report would overstate the lag.
    /// </summary>
    public static ulong? GetLag(NodeSamples member, NodeSamples leader, GroupId group)
    {
        if (member.Newest is not { } latest || latest.FindGroup(group) is not { } memberStatus)
            return null;
        if (leader.All.LastOrDefault(sample => sample.ReceivedAt <= latest.ReceivedAt)?.FindGroup(group) is not { } leaderStatus)
            return null;
        return leaderStatus.Committed > memberStatus.Committed ? leaderStatus.Committed.Value - memberStatus.Committed.Value : 0;
    }

    public List<GroupView> Build(List<ObservedNode> nodes, IReadOnlyList<PathView> paths, NodeViewBuilder builder)
    {
        var runningNodes = nodes.Where(static node => node.View.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet();
        var brokenPaths = new BrokenPaths([.. nodes.Select(static node => node.View)], paths);
        var context = new BuildContext(runningNodes, brokenPaths, builder, PreviousLaggingMembers: _laggingMembers);
        _laggingMembers = [];
        var nodesByGroup =
            from node in nodes
            from id in node.Entry.Groups.Union(node.CurrentSample?.Report.Groups.Select(static status => status.Id) ?? [])
            group node by id;
        var views = nodesByGroup.OrderBy(static group => group.Key).Select(group => BuildView(group.Key, [.. group], context)).ToList();
        var makeUnique = NodeViewBuilder.CreateDisambiguator(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = makeUnique(view.Name, view.Id.ToString("S", null)) });
    }

    /// <summary>Returns the mean latency of the recent writes, or of all writes if there were no recent ones.</summary>
    private static TimeSpan? GetMeanWriteLatency(GroupId id, List<ReportingMember> reportingMembers)
    {
        var count = reportingMembers.Sum(m => m.Node.Samples.GetRate(s => s.FindDetails(id)?.TimedWriteCount) ?? 0);
        var seconds = reportingMembers.Sum(m => m.Node.Samples.GetRate(s => s.FindDetails(id)?.TotalWriteLatency.TotalSeconds) ?? 0);
        if (count <= 0)
        {
            count = reportingMembers.Sum(static m => (double)(m.Details?.TimedWriteCount ?? 0));
            seconds = reportingMembers.Sum(static m => m.Details?.TotalWriteLatency.TotalSeconds ?? 0);
        }

        return count > 0 ? TimeSpan.FromSeconds(Math.Min(seconds / count, int.MaxValue)) : null; // the cap prevents an overflow
    }

    /// <summary>
    /// Lists the voters that do not currently report as voters, and whether each had a disk. The other members' records take precedence
    /// over the voter's own report, because the voter may have restarted without its disk.
    /// </summary>
    private static List<(PeerId, bool?)> GetAbsentVoters(
        GroupId id, IReadOnlyList<PeerId> voters, List<ReportingMember> reportingMembers, List<ObservedNode> nodes)
    {
        var hasDiskByVoter = reportingMembers.SelectMany(static m => m.NodeDetails?.AbsentVoters ?? [])
            .Where(absentVoter => absentVoter.Group == id)
            .ToLookup(static absentVoter => absentVoter.Voter.Member.PeerId, static absentVoter => absentVoter.Voter.HasDisk);
        return
        [
            .. from voter in voters
               where !reportingMembers.Exists(m => m.Node.Id == voter && m.Status.Role == GroupRole.Voter)
               let latest = nodes.Find(node => node.Id == voter)?.Samples.Newest?.FindGroup(id)
               let selfReportedHasDisk = latest is { Role: GroupRole.Voter } ? latest.Persistence?.Disk is not null : default(bool?)
               select (voter, hasDiskByVoter[voter].Max() ?? selfReportedHasDisk), // Max: true wins over false, and false over unknown
        ];
    }

    /// <summary>
    /// Counts the voters that are present, that is, reachable from a member. The member's own count can be too high, because its connection
    /// to a failed voter stays open for several seconds. The count is therefore capped by what monitoring has observed.
    /// </summary>
    private static int CountPresentVoters(ReportingMember member, IReadOnlyList<PeerId> voters, BuildContext context) => Math.Min(
        voters.Count(voter => context.RunningNodes.Contains(voter) && !context.BrokenPaths.IsBrokenBetween(member.Node.Id, voter)),
        member.Details?.PresentVoterCount ?? int.MaxValue);

    /// <summary>Whether a member is waiting for more replicas in order to bootstrap the group.</summary>
    private static bool AwaitsBootstrap(ReportingMember member)
    {
        var isEmpty = member.Status is { Leader: null, LogEnd.Value: 0, Persistence: null or { Voters.Count: 0 } };
        var lacksVoters = member.Details is { } details && details.PresentVoterCount < details.Quorum;
        return isEmpty && lacksVoters && member.Configuration is { AllowBootstrap: true };
    }

    private static (int Present, int Needed)? GetBootstrapProgress(List<ReportingMember> reportingMembers, int memberCount)
    {
        if (reportingMembers.Count != memberCount || !reportingMembers.TrueForAll(AwaitsBootstrap))
            return null;
        var bestConnected = reportingMembers.MaxBy(static m => m.Details?.PresentVoterCount)?.Details;
        return bestConnected is null ? null : (bestConnected.PresentVoterCount, bestConnected.Quorum);
    }

    private static int GetTargetVoterCount(ReportingMember? representative, int voterCount, int presentCount)
    {
        if (representative?.Configuration is { TargetVoterCount: > 0 } configuration)
            return Math.Max(configuration.TargetVoterCount, presentCount); // avoids showing "4 of 3" while there are surplus voters

        // Before the bootstrap there is no voter set, and Quorum is the number of voters that the bootstrap needs.
        return voterCount > 0 ? voterCount : (representative?.Details?.Quorum ?? 0);
    }

    /// <summary>Returns when the last member lost its leader, or null if a member has a leader or the time is unknown.</summary>
    private static DateTimeOffset? GetLeaderlessSince(List<ReportingMember> reportingMembers, BuildContext context)
    {
        if (reportingMembers.Count == 0 || !reportingMembers.TrueForAll(static m => m is { Status.Leader: null, Details: not null }))
            return null;
        return context.NodeBuilder.ToWallClock(reportingMembers.Max(static m => m.ReceivedAt - (m.Details?.TimeSinceLeaderChange ?? default)));
    }

    // Prefers the member with the longest log, because a member that restarted without its state does not know the voters.
    private static string? GetMissingVotersText(List<ReportingMember> reportingMembers) =>
        reportingMembers.Where(static m => m.MissingVotersText is not null).MaxBy(static m => m.Status.LogEnd)?.MissingVotersText;

    private GroupView BuildView(GroupId id, List<ObservedNode> nodes, BuildContext context)
    {
        var reportingMembers = new List<ReportingMember>();
        foreach (var node in nodes)
        {
            if (node.CurrentSample is { } sample && sample.FindGroup(id) is { } status)
                reportingMembers.Add(new ReportingMember(node, status, sample.FindDetails(id), sample.ReceivedAt));
        }

        var leader = reportingMembers.Where(static m => m.Status.Leader == m.Node.Id).MaxBy(static m => m.Status.Committed);
        var mostUpToDateMember = reportingMembers.MaxBy(static m => m.Status.Committed);
        var representative = leader ?? mostUpToDateMember;
        var leaderId = representative?.Status.Leader;
        var commitRate = representative?.Node.Samples.GetRate(s => s.FindGroup(id)?.Committed.Value);

        // The name, type and storage may also come from the last report of a node that has become unresponsive.
        var lastSamples = nodes.Select(static node => node.Samples.Newest).OfType<StatusSample>().ToList();
        var lastStatuses = lastSamples.Select(sample => sample.FindGroup(id)).OfType<GroupFigures>().ToList();
        var voterStatuses = lastStatuses.FindAll(static status => status.Role == GroupRole.Voter);
        var type = lastStatuses.FirstOrDefault()?.Machine ?? ""; // the state machine's type name
        var store = lastStatuses.FirstOrDefault()?.Store; // the hashed name, if the group is a collection
        var name = context.NodeBuilder.ResolveName(store, lastSamples.Select(sample => sample.FindDetails(id)?.Name));

        // The voter set is empty if the group needs no quorum or is not bootstrapped yet.
        var voters = mostUpToDateMember?.Status.Persistence?.Voters ?? [];
        var membersWithVoterSet = reportingMembers.Where(static m => m.Status.Persistence is { Voters.Count: > 0 });
        var presentCount = voters.Count == 0 ? 0 : membersWithVoterSet.Max(m => CountPresentVoters(m, voters, context));
        var quorum = mostUpToDateMember?.Details is { Quorum: > 0 } details ? details.Quorum : (voters.Count / 2) + 1;
        var displayName = name.Length > 0 ? name : type.Split('<')[0]; // the type name without its generic arguments
        return new GroupView(id, displayName)
        {
            OriginalName = name,
            Type = type,
            Store = store,
            Queue = representative?.NodeDetails?.Queues.FirstOrDefault(queue => queue.Id == id).Statistics,
            Members = [.. nodes.Select(node => BuildMemberView(id, node, leader?.Node, context))],
            Leader = leaderId.HasValue && context.RunningNodes.Contains(leaderId.Value) ? leaderId : null,
            LeaderlessSince = GetLeaderlessSince(reportingMembers, context),
            Voters = voters,
            TargetVoterCount = GetTargetVoterCount(representative, voters.Count, presentCount),
            BootstrapProgress = GetBootstrapProgress(reportingMembers, nodes.Count),
            PresentVoterCount = presentCount,
            Quorum = voters.Count == 0 ? 0 : quorum,
            LostStateVoterCount = mostUpToDateMember?.Details?.LostStateVoterCount ?? 0,
            MissingVotersText = leader is null ? GetMissingVotersText(reportingMembers) : null,
            AbsentVoters = GetAbsentVoters(id, voters, reportingMembers, nodes),
            IsPersisted = voterStatuses.Count > 0 && voterStatuses.TrueForAll(static status => status.Persistence?.Disk is not null),
            CommitIndex = mostUpToDateMember?.Status.Committed.Value,
            Rate = commitRate is < MaxCommitRate ? commitRate : null,
            WriteLatency = GetMeanWriteLatency(id, reportingMembers),
            ItemCount = (representative?.Status ?? lastStatuses.FirstOrDefault())?.Items,
            Schema = SchemaView.Build(id, representative?.NodeDetails, nodes, voters),
            TableActivity = TableActivityView.Build(id, representative?.Node.Samples),
            StateBytes = representative?.NodeDetails?.Quotas?.FindGroup(GroupSize.GetKey(id))?.Memory,
            LogBytes = representative?.Details?.LogBytes,
        };
    }

    private MemberView BuildMemberView(GroupId id, ObservedNode node, ObservedNode? leader, BuildContext context)
    {
        if (node.CurrentSample?.FindGroup(id) is not { } report)
            return new MemberView(node.Id, "?"); // the role is unknown
        var role = report switch
        {
            _ when report.Leader == node.Id => "leader",
            { IsOnline: false } => "offline",
            { Role: GroupRole.Learner } => "learner",
            _ => "follower",
        };
        var view = new MemberView(node.Id, role)
        {
            Status = report,
            ConfiguredVoterCount = node.CurrentSample.FindConfiguration(id)?.ConfiguredVoterCount,
            Lag = leader is null ? null : GetLag(node.Samples, leader.Samples, id),
        };
        if (view.Lag is null or 0)
            return view;
        var wasLagging = context.PreviousLaggingMembers.TryGetValue((id, node.Id), out var previous);
        var stuckSince = wasLagging && previous.Committed == report.Committed ? previous.Since : context.NodeBuilder.Now;
        _laggingMembers[(id, node.Id)] = (report.Committed, stuckSince);
        return view with { StuckSince = stuckSince };
    }

    /// <summary>A node whose current sample contains the group.</summary>
    private sealed record ReportingMember(ObservedNode Node, GroupFigures Status, GroupDetails? Details, TimeSpan ReceivedAt)
    {
        public GroupConfiguration? Configuration => Node.CurrentSample?.FindConfiguration(Status.Id);

        public NodeDetails? NodeDetails => Node.CurrentSample?.Report.Details;

        // The member's explanation of a missing quorum. Status.MissingVoters may be truncated, so the full text is preferred.
        public string? MissingVotersText =>
            NodeDetails?.FullMissingVotersTexts.FirstOrDefault(item => item.Group == Status.Id).Reason ?? Status.MissingVoters;
    }

    private sealed record BuildContext(
        HashSet<PeerId> RunningNodes, BrokenPaths BrokenPaths, NodeViewBuilder NodeBuilder,
        Dictionary<(GroupId, PeerId), (LogIndex Committed, DateTimeOffset Since)> PreviousLaggingMembers);
}
