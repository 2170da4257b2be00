using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for nodes that are down or cannot reach each other.
internal sealed partial class HealthAnalyzer
{
    private const string CheckNetwork = "check firewalls, network policies and routes";

    /// <summary>
    /// Reports a single problem and returns true if all nodes have stopped responding. In that case the watcher (the monitoring node) has
    /// probably lost its own connection.
    /// </summary>
    private bool FindIsolatedWatcher()
    {
        var nodes = _overview.Nodes;
        if (nodes.Count < 2 || !nodes.All(static node => node.Outage?.Why is OutageReason.NoAnswer or OutageReason.NoAddress) || nodes.All(node => _explainedNodes.Contains(node.Id)))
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
        if (_brokenPaths.Failing.All(path => _explainedNodes.Contains(path.From) || _explainedNodes.Contains(path.To)))
            return;
        var sides = _brokenPaths.Sides();
        var partitioned = _overview.Groups.Where(group => _brokenPaths.Failing.Any(path => IsMember(group, path.From) && IsMember(group, path.To))).ToList();
        var (stopped, degraded) = (partitioned.FindAll(LacksQuorum), partitioned.FindAll(IsDegraded));
        var splitBrain = sides.Count == 0 ? [] : partitioned.FindAll(static group => group.Quorum == 0 && group.MissingVoters is null);
        var streams = _overview.Streams.Where(stream => stream.Consumers.Any(c => stream.Producers.Any(p => _brokenPaths.Between(p, c.Node)))).ToList();
        var impact = Phrases.Join(
            SentenceAbout(stopped, "cannot accept writes: no side has a quorum.", "cannot accept writes: no side has a quorum."),
            SentenceAbout(splitBrain.FindAll(static group => group.Store is not null), "accepts writes on each side; they are merged when the partition heals.", "accept writes on each side; they are merged when the partition heals."),
            SentenceAbout(splitBrain.FindAll(static group => group.Store is null), "accepts writes on each side (split brain); only one side's writes will be kept.", "accept writes on each side (split brain); only one side's writes will be kept."),
            SentenceAbout(degraded, "accepts writes only on the side that has a quorum.", "accept writes only on the side that has a quorum."),
            streams.Count == 0 ? "" : $"Messages of {Phrases.List(streams.Select(static stream => stream.Name))} do not reach the other side.");
        var (summary, ends, isPartition) = DescribePartition(sides);
        var level = isPartition || stopped.Count + splitBrain.Count > 0 ? Level.Unhealthy : Level.Degraded;
        var reason = _brokenPaths.Failing.Max(static path => path.Reason);
        _problems.Add(new Problem(
            level,
            summary,
            (reason == OutageReason.NoAnswer ? "Requests between these nodes time out." : $"When one node connects to the other, {Phrases.Reason(reason)}.")
                + $" The nodes are running: they answer {_overview.WatcherName} or other nodes.",
            impact.Length > 0 ? impact : "No group or stream currently needs this connection.",
            $"Allow UDP between {ends}: {CheckNetwork}. Alternatively, configure a relay that all nodes can reach.")
        {
            Since = _brokenPaths.Failing.Min(static path => path.Since),
            Nodes = sides.Find(static side => side.Count == 1) is { } alone && !isPartition && _brokenPaths.Count > 1
                ? alone
                : [.. _brokenPaths.Failing.SelectMany(static path => new[] { path.From, path.To }).Distinct()],
            Subjects =
            [
                .. Subjects(stopped.Concat(splitBrain), Level.Unhealthy), .. Subjects(partitioned, Level.Degraded),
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
            var first = _brokenPaths.Failing.Select(path => NamesOf([path.From, path.To])).Order(Phrases.NaturalOrder).First();
            return _brokenPaths.Count == 1
                ? ($"{first} cannot reach each other.", first, false)
                : ($"{Phrases.Count(_brokenPaths.Count)} pairs of nodes cannot reach each other, for example {first}.", "those nodes", false);
        }

        if (sides.Count == 2 && sides.Find(static side => side.Count == 1) is [var alone] side)
        {
            var others = NamesOf(sides.Single(other => other != side));
            return ($"{_overview.NameOf(alone)} cannot reach {others}.", $"{_overview.NameOf(alone)} and the other nodes", false);
        }

        var tags = sides.ConvertAll(one => DistinguishingTag(one, sides.Where(other => other != one).SelectMany(static other => other)));
        if (!tags.Contains(null))
            return ($"The network is partitioned: {Phrases.List(tags.OfType<string>())} cannot reach each other.", Phrases.List(tags.OfType<string>()), true);
        var named = sides.Select(NamesOf).Order(Phrases.NaturalOrder).ToList();
        return named.Count == 2
            ? ($"The network is partitioned: {named[0]} cannot reach {named[1]}.", "the two sides", true)
            : ($"The network is partitioned into {named.Count} sides: {Phrases.JoinLists(named)}.", "the sides", true);
    }

    private void FindUnresponsiveNodes()
    {
        var unresponsive = _overview.Nodes.Where(node => node.State == NodeState.Unresponsive && !_explainedNodes.Contains(node.Id)).Select(static node => node.Id).ToList();
        if (unresponsive.Count == 0)
            return;
        var affected = UnexplainedGroups.Where(group => group.Voters.Any(IsUnresponsive) || group.Members.Any(member => IsUnresponsive(member.Node))).ToList();
        var (stopped, degraded) = (affected.FindAll(group => LacksQuorum(group) && group.Voters.Any(IsUnresponsive)), affected.FindAll(IsDegraded));
        var gone = affected.FindAll(group => group.Members.All(member => IsUnresponsive(member.Node)));
        var lastCopy = affected.FindAll(group => group is { Quorum: 0, IsStored: false } && group.Members.Count(member => !IsUnresponsive(member.Node)) == 1);
        var starved = _overview.Streams.Where(stream => stream.Producers.Count > 0 && stream.Producers.All(IsUnresponsive) && stream.Consumers.Count > 0).ToList();
        var consequences = Phrases.Join(
            SentenceAbout(gone, "has no other member.", "have no other member."),
            starved.Count == 0 ? "" : $"{Phrases.List(starved.Select(static stream => stream.Name))} {Phrases.Plural(starved.Count, "has", "have")} no other producer.",
            RiskOf(degraded),
            SentenceAbout(lastCopy, "is held in memory by a single node; its data is lost if that node fails.", "are held in memory by a single node; their data is lost if that node fails."));
        var (names, them) = (NamesOf(unresponsive), Phrases.Plural(unresponsive.Count, "it", "them"));
        var problem = new Problem(
            gone.Count + starved.Count > 0 ? Level.Unhealthy : Level.Degraded,
            $"{names} {Phrases.Plural(unresponsive.Count, "does", "do")} not answer.",
            ExplainUnresponsive(unresponsive),
            consequences.Length > 0 ? consequences : $"No group depends on {them}.",
            HaveExited(unresponsive)
                ? $"Restart {names}. {Phrases.Plural(unresponsive.Count, "It rejoins", "They rejoin")} automatically."
                : FixForUnresponsive(unresponsive))
        {
            Since = unresponsive.Min(node => _nodes[node].Outage?.Since),
            Nodes = unresponsive,
            Subjects =
            [
                .. Subjects(stopped.Concat(gone), Level.Unhealthy), .. Subjects(degraded.Concat(lastCopy), Level.Degraded),
                .. starved.Select(static stream => ((UniqueId)stream.Id, Level.Unhealthy)),
            ],
        };
        _problems.Add(stopped.Count == 0 ? problem : problem with
        {
            Code = "quorum-lost",
            Level = Level.Unhealthy,
            Summary = QuorumLossSummary(stopped),
            Impact = Phrases.Join(QuorumLossImpact(stopped), consequences),
            Fix = QuorumLossFix(stopped, [.. unresponsive.Where(node => stopped.Exists(group => group.Voters.Contains(node)))]),
        });
    }

    /// <summary>
    /// Returns the fix for unresponsive nodes. A paused process cannot be distinguished remotely from a failed or unreachable host, so the
    /// text covers all of these cases.
    /// </summary>
    private string FixForUnresponsive(IReadOnlyList<PeerId> unresponsive) =>
        $"Check the {Phrases.Plural(unresponsive.Count, "process", "processes")} of {NamesOf(unresponsive)}. Resume a process that is paused (SIGSTOP, debugger, frozen container), "
        + $"and restart one that hangs or has exited. If it runs normally, UDP does not reach it: {CheckNetwork}.";

    private bool HaveExited(IReadOnlyList<PeerId> nodes) =>
        nodes.Count > 0 && nodes.All(node => _nodes[node].Outage?.Why is OutageReason.PortClosed or OutageReason.OtherIdentity);

    private string ExplainUnresponsive(List<PeerId> unresponsive)
    {
        var reasons = unresponsive.GroupBy(node => _nodes[node].Outage?.Why ?? default).OrderByDescending(static similar => similar.Key)
            .Select(similar => $"{NamesOf(similar)}: {Phrases.Reason(similar.Key, similar.Count())}.");
        var tag = unresponsive.Count > 1 && !HaveExited(unresponsive) ? DistinguishingTag(unresponsive, _nodes.Keys.Where(node => !IsUnresponsive(node))) : null;
        return Phrases.Join([.. reasons, tag is null ? "" : $"They all have the tag {tag}, so the connection to {tag} may be down."]);
    }

    private void FindUnreachableFromWatcher()
    {
        var unreachable = _overview.Nodes.Where(node => node.State == NodeState.UnreachableFromWatcher && !_explainedNodes.Contains(node.Id)).ToList();
        if (unreachable.Count == 0)
            return;
        var (names, them) = (NamesOf(unreachable.Select(static node => node.Id)), Phrases.Plural(unreachable.Count, "it", "them"));
        _problems.Add(new Problem(
            Level.Degraded,
            $"{names} cannot be reached from this host.",
            $"Other nodes reach {them}, but {_overview.WatcherName} does not.",
            $"This report does not include the status of {names}.",
            $"Allow UDP between {_overview.WatcherName} and {names}, or configure a relay.")
        { Since = unreachable.Min(static node => node.Outage?.Since), Nodes = [.. unreachable.Select(static node => node.Id)] });
    }
}
