using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Diagnoses nodes that are down or cannot reach each other, for "mosaik status" and the health checks. The "watcher" is the node that runs
// this analysis. It polls all nodes, which also probe each other, and collects the results in _overview. A node is "unresponsive" if it
// answers neither the watcher nor the other nodes.
//
// A rule skips the nodes and groups that an earlier rule has "explained". A "degraded" group is missing voters but still has its quorum.
internal sealed partial class HealthAnalyzer
{
    private const string CheckNetworkHint = "check firewalls, network policies and routes";

    /// <summary>If no node responds, reports that the watcher has probably lost its own connection, and returns true.</summary>
    private bool TryReportIsolatedWatcher()
    {
        var nodes = _overview.Nodes;
        var areAllUnreachable = nodes.All(static node => node.Outage?.Why is OutageReason.NoResponse or OutageReason.NoAddress);
        if (nodes.Count < 2 || !areAllUnreachable || nodes.All(node => _explainedNodes.Contains(node.Id)))
            return false;
        _problems.Add(new Problem(
            Level.Degraded,
            "No node answers.",
            $"All {nodes.Count} nodes have stopped answering. " + (_overview.IsWatcherStarved ? DescribeWatcherStall()
                : $"It is more likely that {_overview.WatcherName} has lost its connection than that all of them have failed."),
            "The current state of the network is unknown.",
            AddOverloadAdvice("Check the network connection of this host, or run the command on another host."))
        { Code = "node-unreachable", Since = nodes.Max(static node => node.Outage?.Since) });
        return true;
    }

    /// <summary>Reports broken paths: pairs of running nodes whose probes to each other fail.</summary>
    private void FindPartition()
    {
        var failingProbes = _brokenPaths.FailingProbes;
        if (failingProbes.All(path => _explainedNodes.Contains(path.From) || _explainedNodes.Contains(path.To) || IsExplainedBySlowness(path)))
            return;
        var sides = _brokenPaths.FindPartitionSides(); // empty if the broken paths do not divide the nodes cleanly
        var partitionedGroups = _overview.Groups
            .Where(group => failingProbes.Any(path => IsMember(group, path.From) && IsMember(group, path.To))).ToList();
        var groupsWithoutQuorum = partitionedGroups.FindAll(LacksQuorum);

        // A group that needs no quorum accepts writes on every side. A group that is still waiting for its first voters also has Quorum 0,
        // but reports those voters as missing.
        static bool NeedsNoQuorum(GroupView group) => group is { Quorum: 0, MissingVotersText: null };
        var splitBrainGroups = sides.Count == 0 ? [] : partitionedGroups.FindAll(NeedsNoQuorum);
        var streams = _overview.Streams
            .Where(stream => stream.Consumers.Any(c => stream.Producers.Any(p => _brokenPaths.IsBrokenBetween(p, c.Node)))).ToList();

        // Describe the impact. Only collections (groups with a Store) can merge the writes of both sides.
        var splitCollections = splitBrainGroups.FindAll(static group => group.Store is not null);
        var splitStateMachines = splitBrainGroups.FindAll(static group => group.Store is null);
        static string FormatAcceptsWrites(List<GroupView> groups, string ending) =>
            FormatGroupSentence(groups, singular: $"accepts writes {ending}", plural: $"accept writes {ending}");
        var nodesWithoutLeader = RunningNodes
            .Where(node => _nodes[node].Findings.Any(static finding => finding is { Code: "partition", Level: not FindingLevel.Notice })).ToList();
        var impact = Phrases.JoinSentences(
            nodesWithoutLeader.Count == 0 ? "" : $"Writes wait or fail on {FormatNames(nodesWithoutLeader)}, which cannot reach a leader.",
            FormatGroupSentence(groupsWithoutQuorum, "cannot accept writes: no side has a quorum.", "cannot accept writes: no side has a quorum."),
            FormatAcceptsWrites(splitCollections, "on each side; they are merged when the partition heals."),
            FormatAcceptsWrites(splitStateMachines, "on each side (split brain); only one side's writes will be kept."),
            FormatAcceptsWrites(partitionedGroups.FindAll(IsDegraded), "only on the side that has a quorum."),
            streams.Count == 0 ? "" : $"Messages of {Phrases.FormatQuotedList(streams.Select(static s => s.Name))} do not reach the other side.");

        // Describe the cause. The values of OutageReason are ordered from vague to specific.
        var (summary, parties, isPartition) = DescribePartition(sides);
        var mostSpecificReason = failingProbes.Max(static path => path.Reason);
        var cause = mostSpecificReason == OutageReason.NoResponse
            ? "Requests between these nodes time out."
            : $"When one node connects to the other, {Phrases.DescribeOutage(mostSpecificReason)}.";

        // If a single node is cut off from several others, the problem lists only that node.
        var isolatedSide = !isPartition && _brokenPaths.Count > 1 ? sides.Find(static side => side.Count == 1) : null;
        _problems.Add(new Problem(
            isPartition || groupsWithoutQuorum.Count + splitBrainGroups.Count > 0 ? Level.Unhealthy : Level.Degraded,
            summary,
            $"{cause} The nodes are running: they answer {_overview.WatcherName} or other nodes.",
            impact.Length > 0 ? impact : "No group or stream currently needs this connection.",
            $"Allow UDP between {parties}: {CheckNetworkHint}. Alternatively, configure a relay that all nodes can reach.")
        {
            Since = failingProbes.Min(static path => path.Since),
            Nodes = isolatedSide ?? [.. failingProbes.SelectMany(static path => new[] { path.From, path.To }).Distinct()],
            Subjects =
            [
                .. ToSubjects(groupsWithoutQuorum.Concat(splitBrainGroups), Level.Unhealthy), .. ToSubjects(partitionedGroups, Level.Degraded),
                .. streams.Select(static stream => ((UniqueId)stream.Id, Level.Degraded)),
            ],
        });
    }

    /// <summary>
    /// <c>Parties</c> names the disconnected nodes or sides, to complete the phrase "between …". <c>IsPartition</c> is false if only a single
    /// node is isolated or only individual paths are broken.
    /// </summary>
    private (string Summary, string Parties, bool IsPartition) DescribePartition(List<List<PeerId>> sides)
    {
        if (sides.Count == 0 || _brokenPaths.Count == 1)
        {
            var firstPair = _brokenPaths.FailingProbes.Select(path => FormatNames([path.From, path.To])).Order(Phrases.NaturalOrder).First();
            if (_brokenPaths.Count == 1)
                return ($"{firstPair} cannot reach each other.", firstPair, IsPartition: false);
            var pairCount = Phrases.FormatCount(_brokenPaths.Count);
            return ($"{pairCount} pairs of nodes cannot reach each other, for example {firstPair}.", "those nodes", IsPartition: false);
        }

        if (sides.Count == 2 && sides.Find(static side => side.Count == 1) is { } isolatedSide)
        {
            var others = FormatNames(sides.Single(side => side != isolatedSide));
            var name = _overview.GetNodeName(isolatedSide[0]);
            return ($"{name} cannot reach {others}.", $"{name} and the other nodes", IsPartition: false);
        }

        // Prefer to name each side after a tag (a node label, such as "eu-west") that only the nodes of that side have.
        var tags = sides.ConvertAll(side => FindDistinguishingTag(side, sides.Where(other => other != side).SelectMany(static other => other)));
        if (!tags.Contains(null))
        {
            var tagList = Phrases.FormatList(tags.OfType<string>());
            return ($"The network is partitioned: {tagList} cannot reach each other.", tagList, IsPartition: true);
        }

        var nameLists = sides.Select(FormatNames).Order(Phrases.NaturalOrder).ToList();
        if (nameLists.Count == 2)
            return ($"The network is partitioned: {nameLists[0]} cannot reach {nameLists[1]}.", "the two sides", IsPartition: true);
        return ($"The network is partitioned into {nameLists.Count} sides: {Phrases.JoinLists(nameLists)}.", "the sides", IsPartition: true);
    }

    private void FindUnresponsiveNodes()
    {
        var unresponsiveNodes = _overview.Nodes.Select(static node => node.Id).Where(IsUnresponsive).Except(_explainedNodes).ToList();
        if (unresponsiveNodes.Count == 0)
            return;

        // Find the groups and streams that depend on these nodes.
        var affectedGroups = UnexplainedGroups
            .Where(group => group.Voters.Any(IsUnresponsive) || group.Members.Any(member => IsUnresponsive(member.Node))).ToList();
        var groupsWithoutQuorum = affectedGroups.FindAll(group => LacksQuorum(group) && group.Voters.Any(IsUnresponsive));
        var degradedGroups = affectedGroups.FindAll(IsDegraded);
        var groupsWithoutMembers = affectedGroups.FindAll(group => group.Members.All(member => IsUnresponsive(member.Node)));
        var singleCopyGroups = affectedGroups
            .FindAll(group => group is { Quorum: 0, IsPersisted: false } && group.Members.Count(member => !IsUnresponsive(member.Node)) == 1);
        var streamsWithoutProducer = _overview.Streams
            .Where(stream => stream is { Producers.Count: > 0, Consumers.Count: > 0 } && stream.Producers.All(IsUnresponsive)).ToList();

        // Describe the outage and its consequences.
        var streamNames = Phrases.FormatQuotedList(streamsWithoutProducer.Select(static stream => stream.Name));
        var streamVerb = Phrases.Pluralize(streamsWithoutProducer.Count, "has", "have");
        var consequences = Phrases.JoinSentences(
            FormatGroupSentence(groupsWithoutMembers, "has no other member.", "have no other member."),
            streamsWithoutProducer.Count == 0 ? "" : $"{streamNames} {streamVerb} no other producer.",
            DescribeQuorumRisk(degradedGroups),
            FormatGroupSentence(singleCopyGroups,
                singular: "is held in memory by a single node; its data is lost if that node fails.",
                plural: "are held in memory by a single node; their data is lost if that node fails."));
        var consumedStreams = DescribeConsumedStreams(unresponsiveNodes);
        var names = FormatNames(unresponsiveNodes);
        var pronoun = Phrases.Pluralize(unresponsiveNodes.Count, "it", "them");
        var problem = new Problem(
            groupsWithoutMembers.Count + streamsWithoutProducer.Count > 0 ? Level.Unhealthy : Level.Degraded,
            $"{names} {Phrases.Pluralize(unresponsiveNodes.Count, "does", "do")} not answer.",
            ExplainUnresponsive(unresponsiveNodes),
            Phrases.JoinSentences(consequences.Length > 0 ? consequences : $"No group depends on {pronoun}.", consumedStreams),
            HaveExited(unresponsiveNodes)
                ? $"Restart {names}. {Phrases.Pluralize(unresponsiveNodes.Count, "It rejoins", "They rejoin")} automatically."
                : FormatUnresponsiveFix(unresponsiveNodes))
        {
            Since = unresponsiveNodes.Min(node => _nodes[node].Outage?.Since),
            LatestStart = unresponsiveNodes.Min(node => _nodes[node].LatestOutageStart),
            Nodes = unresponsiveNodes,
            Subjects =
            [
                .. ToSubjects(groupsWithoutQuorum.Concat(groupsWithoutMembers), Level.Unhealthy),
                .. ToSubjects(degradedGroups.Concat(singleCopyGroups), Level.Degraded),
                .. streamsWithoutProducer.Select(static stream => ((UniqueId)stream.Id, Level.Unhealthy)),
            ],
        };

        // If a group has lost its quorum, that loss becomes the headline, and the unresponsive nodes remain as its cause.
        var lostVoters = unresponsiveNodes.Where(node => groupsWithoutQuorum.Exists(group => group.Voters.Contains(node)));
        _problems.Add(groupsWithoutQuorum.Count == 0 ? problem : problem with
        {
            Code = "quorum-lost",
            Level = Level.Unhealthy,
            Summary = FormatQuorumLossSummary(groupsWithoutQuorum),
            Impact = Phrases.JoinSentences(FormatQuorumLossImpact(groupsWithoutQuorum), consequences, consumedStreams),
            Fix = FormatQuorumLossFix(groupsWithoutQuorum, [.. lostVoters]),
        });
    }

    // A paused process cannot be distinguished remotely from a failed or unreachable host, so the text covers all of these cases.
    private string FormatUnresponsiveFix(IReadOnlyList<PeerId> unresponsiveNodes) => AddOverloadAdvice(
        $"Check the {Phrases.Pluralize(unresponsiveNodes.Count, "process", "processes")} of {FormatNames(unresponsiveNodes)}. "
        + "Resume a process that is paused (SIGSTOP, debugger, frozen container), "
        + $"and restart one that hangs or has exited. If it runs normally, UDP does not reach it: {CheckNetworkHint}.");

    // A process has exited if its port is closed, or if another node now answers at its address.
    private bool HaveExited(IReadOnlyList<PeerId> nodes) =>
        nodes.Count > 0 && nodes.All(node => _nodes[node].Outage?.Why is OutageReason.PortClosed or OutageReason.OtherIdentity);

    private string ExplainUnresponsive(List<PeerId> unresponsiveNodes)
    {
        var reasons = unresponsiveNodes.GroupBy(node => _nodes[node].Outage?.Why ?? default).OrderByDescending(static grouping => grouping.Key)
            .Select(grouping => $"{FormatNames(grouping)}: {Phrases.DescribeOutage(grouping.Key, grouping.Count())}.");
        var mayShareConnection = unresponsiveNodes.Count > 1 && !HaveExited(unresponsiveNodes);
        var tag = mayShareConnection ? FindDistinguishingTag(unresponsiveNodes, _nodes.Keys.Where(node => !IsUnresponsive(node))) : null;
        var stall = HaveExited(unresponsiveNodes) ? "" : DescribeWatcherStall();
        return Phrases.JoinSentences([.. reasons, stall, tag is null ? "" : $"They all have the tag {tag}, so the connection to {tag} may be down."]);
    }

    private void FindUnreachableFromWatcher()
    {
        var unreachableNodes = _overview.Nodes.Where(n => n.State == NodeState.UnreachableFromWatcher && !_explainedNodes.Contains(n.Id)).ToList();
        if (unreachableNodes.Count == 0)
            return;
        var names = FormatNames(unreachableNodes.Select(static node => node.Id));
        var pronoun = Phrases.Pluralize(unreachableNodes.Count, "it", "them");
        _problems.Add(new Problem(
            Level.Degraded,
            $"{names} cannot be reached from this host.",
            $"Other nodes reach {pronoun}, but {_overview.WatcherName} does not.",
            $"This report does not include the status of {names}.",
            $"Allow UDP between {_overview.WatcherName} and {names}, or configure a relay.")
        { Since = unreachableNodes.Min(static node => node.Outage?.Since), Nodes = [.. unreachableNodes.Select(static node => node.Id)] });
    }
}
