using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for nodes that are down or cannot reach each other. Explained nodes and groups are already part of an earlier rule's problem. A
// group with Quorum == 0 needs no quorum or, if it has a MissingVotersText, is not bootstrapped yet. A group with a Store is a collection.
internal sealed partial class HealthAnalyzer
{
    private const string CheckNetworkHint = "check firewalls, network policies and routes";

    /// <summary>
    /// Reports a single problem and returns true if all nodes have stopped responding. In that case the watcher (the monitoring node) has
    /// probably lost its own connection.
    /// </summary>
    private bool TryReportIsolatedWatcher()
    {
        var nodes = _overview.Nodes;
        if (nodes.Count < 2 || !nodes.All(static node => node.Outage?.Why is OutageReason.NoResponse or OutageReason.NoAddress) || nodes.All(node => _explainedNodes.Contains(node.Id)))
            return false;
        _problems.Add(new Problem(
            Level.Degraded,
            "No node answers.",
            $"All {nodes.Count} nodes have stopped answering. It is more likely that {_overview.WatcherName} has lost its connection than that all of them have failed.",
            "The current state of the network is unknown.",
            "Check the network connection of this host, or run the command on another host.")
        { Code = "node-unreachable", Since = nodes.Max(static node => node.Outage?.Since) });
        return true;
    }

    private void FindPartition()
    {
        if (_brokenPaths.FailingProbes.All(path => _explainedNodes.Contains(path.From) || _explainedNodes.Contains(path.To)))
            return;
        var sides = _brokenPaths.FindPartitionSides();
        var partitionedGroups = _overview.Groups.Where(group => _brokenPaths.FailingProbes.Any(path => IsMember(group, path.From) && IsMember(group, path.To))).ToList();
        var (groupsWithoutQuorum, degradedGroups) = (partitionedGroups.FindAll(LacksQuorum), partitionedGroups.FindAll(IsDegraded));
        var splitBrainGroups = sides.Count == 0 ? [] : partitionedGroups.FindAll(static group => group.Quorum == 0 && group.MissingVotersText is null);
        var streams = _overview.Streams.Where(stream => stream.Consumers.Any(c => stream.Producers.Any(p => _brokenPaths.IsBrokenBetween(p, c.Node)))).ToList();
        var impact = Phrases.JoinSentences(
            FormatGroupSentence(groupsWithoutQuorum, "cannot accept writes: no side has a quorum.", "cannot accept writes: no side has a quorum."),
            FormatGroupSentence(splitBrainGroups.FindAll(static group => group.Store is not null), "accepts writes on each side; they are merged when the partition heals.", "accept writes on each side; they are merged when the partition heals."),
            FormatGroupSentence(splitBrainGroups.FindAll(static group => group.Store is null), "accepts writes on each side (split brain); only one side's writes will be kept.", "accept writes on each side (split brain); only one side's writes will be kept."),
            FormatGroupSentence(degradedGroups, "accepts writes only on the side that has a quorum.", "accept writes only on the side that has a quorum."),
            streams.Count == 0 ? "" : $"Messages of {Phrases.FormatList(streams.Select(static stream => stream.Name))} do not reach the other side.");
        var (summary, parties, isPartition) = DescribePartition(sides);
        var level = isPartition || groupsWithoutQuorum.Count + splitBrainGroups.Count > 0 ? Level.Unhealthy : Level.Degraded;
        var reason = _brokenPaths.FailingProbes.Max(static path => path.Reason);
        _problems.Add(new Problem(
            level,
            summary,
            (reason == OutageReason.NoResponse ? "Requests between these nodes time out." : $"When one node connects to the other, {Phrases.DescribeOutage(reason)}.")
                + $" The nodes are running: they answer {_overview.WatcherName} or other nodes.",
            impact.Length > 0 ? impact : "No group or stream currently needs this connection.",
            $"Allow UDP between {parties}: {CheckNetworkHint}. Alternatively, configure a relay that all nodes can reach.")
        {
            Since = _brokenPaths.FailingProbes.Min(static path => path.Since),
            Nodes = sides.Find(static side => side.Count == 1) is { } isolatedNode && !isPartition && _brokenPaths.Count > 1
                ? isolatedNode
                : [.. _brokenPaths.FailingProbes.SelectMany(static path => new[] { path.From, path.To }).Distinct()],
            Subjects =
            [
                .. ToSubjects(groupsWithoutQuorum.Concat(splitBrainGroups), Level.Unhealthy), .. ToSubjects(partitionedGroups, Level.Degraded),
                .. streams.Select(static stream => ((UniqueId)stream.Id, Level.Degraded)),
            ],
        });
    }

    /// <summary>
    /// Returns a summary and the names of the disconnected nodes or sides. <c>IsPartition</c> is false if only a single node is isolated or
    /// only individual paths are broken.
    /// </summary>
    private (string Summary, string Parties, bool IsPartition) DescribePartition(List<List<PeerId>> sides)
    {
        if (sides.Count == 0 || _brokenPaths.Count == 1)
        {
            var first = _brokenPaths.FailingProbes.Select(path => FormatNames([path.From, path.To])).Order(Phrases.NaturalOrder).First();
            return _brokenPaths.Count == 1
                ? ($"{first} cannot reach each other.", first, false)
                : ($"{Phrases.FormatCount(_brokenPaths.Count)} pairs of nodes cannot reach each other, for example {first}.", "those nodes", false);
        }

        if (sides.Count == 2 && sides.Find(static side => side.Count == 1) is [var isolatedNode] side)
        {
            var others = FormatNames(sides.Single(other => other != side));
            return ($"{_overview.GetNodeName(isolatedNode)} cannot reach {others}.", $"{_overview.GetNodeName(isolatedNode)} and the other nodes", false);
        }

        var tags = sides.ConvertAll(currentSide => FindDistinguishingTag(currentSide, sides.Where(other => other != currentSide).SelectMany(static other => other)));
        if (!tags.Contains(null))
            return ($"The network is partitioned: {Phrases.FormatList(tags.OfType<string>())} cannot reach each other.", Phrases.FormatList(tags.OfType<string>()), true);
        var nameLists = sides.Select(FormatNames).Order(Phrases.NaturalOrder).ToList();
        return nameLists.Count == 2
            ? ($"The network is partitioned: {nameLists[0]} cannot reach {nameLists[1]}.", "the two sides", true)
            : ($"The network is partitioned into {nameLists.Count} sides: {Phrases.JoinLists(nameLists)}.", "the sides", true);
    }

    private void FindUnresponsiveNodes()
    {
        var unresponsiveNodes = _overview.Nodes.Where(node => node.State == NodeState.Unresponsive && !_explainedNodes.Contains(node.Id)).Select(static node => node.Id).ToList();
        if (unresponsiveNodes.Count == 0)
            return;
        var affectedGroups = UnexplainedGroups.Where(group => group.Voters.Any(IsUnresponsive) || group.Members.Any(member => IsUnresponsive(member.Node))).ToList();
        var (groupsWithoutQuorum, degradedGroups) = (affectedGroups.FindAll(group => LacksQuorum(group) && group.Voters.Any(IsUnresponsive)), affectedGroups.FindAll(IsDegraded));
        var groupsWithoutMembers = affectedGroups.FindAll(group => group.Members.All(member => IsUnresponsive(member.Node)));
        var singleCopyGroups = affectedGroups.FindAll(group => group is { Quorum: 0, IsStored: false } && group.Members.Count(member => !IsUnresponsive(member.Node)) == 1);
        var streamsWithoutProducer = _overview.Streams.Where(stream => stream.Producers.Count > 0 && stream.Producers.All(IsUnresponsive) && stream.Consumers.Count > 0).ToList();
        var consequences = Phrases.JoinSentences(
            FormatGroupSentence(groupsWithoutMembers, "has no other member.", "have no other member."),
            streamsWithoutProducer.Count == 0 ? "" : $"{Phrases.FormatList(streamsWithoutProducer.Select(static stream => stream.Name))} {Phrases.Pluralize(streamsWithoutProducer.Count, "has", "have")} no other producer.",
            DescribeQuorumRisk(degradedGroups),
            FormatGroupSentence(singleCopyGroups, "is held in memory by a single node; its data is lost if that node fails.", "are held in memory by a single node; their data is lost if that node fails."));
        var (names, pronoun) = (FormatNames(unresponsiveNodes), Phrases.Pluralize(unresponsiveNodes.Count, "it", "them"));
        var problem = new Problem(
            groupsWithoutMembers.Count + streamsWithoutProducer.Count > 0 ? Level.Unhealthy : Level.Degraded,
            $"{names} {Phrases.Pluralize(unresponsiveNodes.Count, "does", "do")} not answer.",
            ExplainUnresponsive(unresponsiveNodes),
            consequences.Length > 0 ? consequences : $"No group depends on {pronoun}.",
            HaveExited(unresponsiveNodes)
                ? $"Restart {names}. {Phrases.Pluralize(unresponsiveNodes.Count, "It rejoins", "They rejoin")} automatically."
                : FormatUnresponsiveFix(unresponsiveNodes))
        {
            Since = unresponsiveNodes.Min(node => _nodes[node].Outage?.Since),
            Nodes = unresponsiveNodes,
            Subjects =
            [
                .. ToSubjects(groupsWithoutQuorum.Concat(groupsWithoutMembers), Level.Unhealthy), .. ToSubjects(degradedGroups.Concat(singleCopyGroups), Level.Degraded),
                .. streamsWithoutProducer.Select(static stream => ((UniqueId)stream.Id, Level.Unhealthy)),
            ],
        };
        _problems.Add(groupsWithoutQuorum.Count == 0 ? problem : problem with
        {
            Code = "quorum-lost",
            Level = Level.Unhealthy,
            Summary = FormatQuorumLossSummary(groupsWithoutQuorum),
            Impact = Phrases.JoinSentences(FormatQuorumLossImpact(groupsWithoutQuorum), consequences),
            Fix = FormatQuorumLossFix(groupsWithoutQuorum, [.. unresponsiveNodes.Where(node => groupsWithoutQuorum.Exists(group => group.Voters.Contains(node)))]),
        });
    }

    /// <summary>
    /// Returns the fix for unresponsive nodes. A paused process cannot be distinguished remotely from a failed or unreachable host, so the
    /// text covers all of these cases.
    /// </summary>
    private string FormatUnresponsiveFix(IReadOnlyList<PeerId> unresponsiveNodes) =>
        $"Check the {Phrases.Pluralize(unresponsiveNodes.Count, "process", "processes")} of {FormatNames(unresponsiveNodes)}. Resume a process that is paused (SIGSTOP, debugger, frozen container), "
        + $"and restart one that hangs or has exited. If it runs normally, UDP does not reach it: {CheckNetworkHint}.";

    private bool HaveExited(IReadOnlyList<PeerId> nodes) =>
        nodes.Count > 0 && nodes.All(node => _nodes[node].Outage?.Why is OutageReason.PortClosed or OutageReason.OtherIdentity);

    private string ExplainUnresponsive(List<PeerId> unresponsiveNodes)
    {
        var reasons = unresponsiveNodes.GroupBy(node => _nodes[node].Outage?.Why ?? default).OrderByDescending(static grouping => grouping.Key)
            .Select(grouping => $"{FormatNames(grouping)}: {Phrases.DescribeOutage(grouping.Key, grouping.Count())}.");
        var tag = unresponsiveNodes.Count > 1 && !HaveExited(unresponsiveNodes) ? FindDistinguishingTag(unresponsiveNodes, _nodes.Keys.Where(node => !IsUnresponsive(node))) : null;
        return Phrases.JoinSentences([.. reasons, tag is null ? "" : $"They all have the tag {tag}, so the connection to {tag} may be down."]);
    }

    private void FindUnreachableFromWatcher()
    {
        var unreachableNodes = _overview.Nodes.Where(node => node.State == NodeState.UnreachableFromWatcher && !_explainedNodes.Contains(node.Id)).ToList();
        if (unreachableNodes.Count == 0)
            return;
        var (names, pronoun) = (FormatNames(unreachableNodes.Select(static node => node.Id)), Phrases.Pluralize(unreachableNodes.Count, "it", "them"));
        _problems.Add(new Problem(
            Level.Degraded,
            $"{names} cannot be reached from this host.",
            $"Other nodes reach {pronoun}, but {_overview.WatcherName} does not.",
            $"This report does not include the status of {names}.",
            $"Allow UDP between {_overview.WatcherName} and {names}, or configure a relay.")
        { Since = unreachableNodes.Min(static node => node.Outage?.Since), Nodes = [.. unreachableNodes.Select(static node => node.Id)] });
    }
}
