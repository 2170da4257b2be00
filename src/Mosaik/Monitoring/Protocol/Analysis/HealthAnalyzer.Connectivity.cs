using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for settings that prevent nodes from connecting: network keys, identities, peer names, clocks and network names.
internal sealed partial class HealthAnalyzer
{
    private const string SeeDiscoveryLog = "The log of each node says why it finds no peer (events 2022, 2040, 2041).";

    /// <summary>
    /// A rejected client that keeps retrying for this long is probably a misconfigured node. A CLI command with the wrong key exits sooner.
    /// </summary>
    private static readonly TimeSpan PersistentClientTime = TimeSpan.FromSeconds(20);

    /// <summary>How long DNS failures are ignored, because the DNS records of new replicas can take a few seconds to appear.</summary>
    private static readonly TimeSpan DnsGracePeriod = TimeSpan.FromSeconds(8);

    private IEnumerable<PeerId> Running => _overview.Nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id);

    /// <summary>
    /// Finds nodes with different network keys. A rejected incoming connection could come from anyone, so it is reported as a problem only
    /// if there is evidence that the client is meant to be part of the network.
    /// </summary>
    private void FindKeyMismatches()
    {
        var refusals = _overview.Faults.Where(fault => fault.Data.IsKeyFault && !(IsInbound(fault) && IsUp(fault.Data.Peer.GetValueOrDefault()))).ToList();
        var unknown = refusals.FindAll(fault => IsInbound(fault) && !HasKnownName(fault) && refusals.TrueForAll(other => IsInbound(other) || other.Data.Target != fault.Data.Target));
        var persistent = unknown.FindAll(static fault => fault.Data.LastAt - fault.Data.FirstAt >= PersistentClientTime);
        var members = refusals.Except(unknown).Concat(GroupsMissingAtMost(CountTargets(persistent)).Count > 0 ? persistent : []).ToList();
        if (members.Count > 0)
            ReportKeyMismatch(members);
        if (persistent.Except(members).ToList() is { Count: > 0 } clients)
        {
            _problems.Add(new Problem(
                Level.Healthy,
                $"{LabelsOf(clients)} {Phrases.Plural(CountTargets(clients), "keeps", "keep")} connecting with the wrong network key.",
                $"{NamesOf(clients.Select(static fault => fault.Node))} refused the connections.",
                "A client without the network key has no access to the network.",
                "If it is one of your nodes, correct its Mosaik:Key. Otherwise no action is needed.")
            { Since = clients.Min(static fault => fault.Since) });
        }

        static bool IsInbound(FaultView fault) => fault.Data.Kind == ContactFaultKind.CallerRefused;
    }

    private void ReportKeyMismatch(List<FaultView> refusals)
    {
        var (others, count, reporters) = (LabelsOf(refusals), CountTargets(refusals), refusals.Select(static fault => fault.Node).Distinct().ToList());
        var listed = refusals.Select(static fault => fault.Data.Peer).OfType<PeerId>().Where(_nodes.ContainsKey).Distinct().ToList();
        _explainedNodes.UnionWith(_overview.Nodes.Where(node => refusals.Exists(fault => fault.Data.Peer == node.Id || fault.Data.Target == node.Address)).Select(static node => node.Id));
        var peerHasNoKey = refusals.Exists(static fault => fault.Data.Kind == ContactFaultKind.PeerHasNoKey) && !refusals.Exists(static fault => fault.Data.Kind == ContactFaultKind.DifferentKey);
        var keyless = refusals.Where(static fault => fault.Data.Kind == ContactFaultKind.KeyRequired).Select(static fault => fault.Node).Distinct().ToList();

        // If only one node is visible, there is no way to determine which side has the wrong key.
        var isAlone = Running.ToList() is [var only] && reporters.Contains(only);
        var isMutual = listed.Exists(IsUp);
        var summary = keyless.Count > 0 ? $"{NamesOf(keyless)} {Phrases.Plural(keyless.Count, "has", "have")} no network key, but {others} {Phrases.Plural(count, "requires", "require")} one."
            : peerHasNoKey ? $"{others} {Phrases.Plural(count, "has", "have")} no network key."
            : isAlone ? $"{NamesOf(Running)} does not have the same network key as {others}."
            : isMutual ? $"{NamesOf(reporters.Concat(listed).Where(_nodes.ContainsKey))} do not have the same network key."
            : $"{others} {Phrases.Plural(count, "has", "have")} a different network key.";
        var fix = isAlone || isMutual || keyless.Count > 0
            ? "Set the same Mosaik:Key (NetworkOptions.Key) on all nodes, and restart those that you change."
            : $"Set Mosaik:Key (NetworkOptions.Key) on {others} to the key of the other nodes, then restart {Phrases.Plural(count, "it", "them")}.";
        AddCause(
            new Problem(
                Level.Degraded,
                summary,
                $"Connections between {NamesOf(reporters)} and the {Phrases.Plural(count, "node", "nodes")} at {Phrases.List(refusals.Select(static fault => fault.Data.Target))} fail the key check.",
                "Nodes with different network keys cannot work together.",
                fix)
            { Since = refusals.Min(static fault => fault.Since), Nodes = isAlone ? [.. Running] : [.. _explainedNodes.Order()] },
            GroupsMissingAtMost(isAlone ? int.MaxValue : count));
    }

    /// <summary>
    /// Finds processes that use the same node identity. Older Mosaik versions do not report faults, so their events are used instead.
    /// </summary>
    private void FindSharedIdentities()
    {
        var current = _overview.Faults.Where(static fault => fault.Data.IsIdentityFault)
            .Select(static fault => (fault.Node, Address: fault.Data.Target, fault.Since, IsLater: (bool?)(fault.Data.Kind == ContactFaultKind.IdentityTaken)));
        var fromEvents =
            from item in _overview.Events.Where(static item => item.Data.Kind is NodeEventKind.IdentityShared or NodeEventKind.IdentityFree).DistinctBy(static item => item.Data.Peer)
            let node = item.Data.Peer.GetValueOrDefault()
            where item.Data.Kind == NodeEventKind.IdentityShared && HasRunSince(node, item) && _nodes[node].Configuration is null
            select (Node: node, Address: item.Data.Text, Since: item.At, IsLater: (bool?)null);
        foreach (var (node, at, since, isLater) in current.Concat(fromEvents).DistinctBy(static shared => shared.Node).ToList())
        {
            var (name, later) = (_overview.NameOf(node), isLater switch { true => _overview.NameOf(node), false => $"the process at {at}", null => "the process that started later" });
            _explainedNodes.UnionWith(_overview.Nodes.Where(other => other.Address == at).Select(static other => other.Id));
            AddCause(
                new Problem(
                    Level.Degraded,
                    $"{name} and the process at {at} have the same identity.",
                    "Both use the same identity key. Either a data directory was copied (a cloned volume), or both have the same Mosaik:Secret.",
                    $"The network excludes {later} from all groups.",
                    $"Stop {later}, then start it with an empty data directory or its own Mosaik:Secret. It fetches the data from the other nodes.")
                { Since = since, Nodes = [node] },
                [.. GroupsMissingAtMost(1).Union(isLater == true ? UnexplainedGroups.Where(group => group.Leader is null && IsMember(group, node)) : [])]);
        }
    }

    private void FindSeparateClusters()
    {
        if (_overview.Clusters is not { Count: > 1 } clusters)
            return;
        var nodes = clusters.SelectMany(static cluster => cluster).ToList();
        var named = clusters.Select(NamesOf).Order(Phrases.NaturalOrder).ToList();
        var (cause, fix) = ExplainSeparation(nodes);
        var splitBrain = UnexplainedGroups.Where(group => group is { Size: 0 } && clusters.Count(cluster => cluster.Any(node => IsMember(group, node))) > 1).ToList();
        AddCause(
            new Problem(
                Level.Unhealthy,
                nodes.Count == clusters.Count
                    ? $"{NamesOf(nodes)} do not know each other."
                    : $"The nodes form {clusters.Count} clusters that do not know each other: {Phrases.JoinLists(named)}.",
                cause,
                Phrases.Join("The clusters share no data and no messages.", SentenceAbout(splitBrain, "has separate data in each cluster.", "have separate data in each cluster.")),
                fix)
            {
                Since = _overview.Faults.Where(static fault => fault.Data.IsSeedFault).Min(static fault => (DateTimeOffset?)fault.Since),
                Nodes = clusters[0].Count > clusters[1].Count ? [.. nodes.Except(clusters[0])] : nodes,
                Subjects = Subjects(splitBrain, Level.Unhealthy),
            },
            [.. UnexplainedGroups.Where(group => MissingVoterCount(group) > 0 || (group.Size > 0 && group.Leader is null))]);
    }

    private (string Cause, string Fix) ExplainSeparation(List<PeerId> nodes)
    {
        var faults = _overview.Faults.Where(fault => fault.Data.IsSeedFault && nodes.Contains(fault.Node)).ToList();
        if (RecentEvents(NodeEventKind.ClocksDiffer, OngoingEventAge).FirstOrDefault(item => nodes.Contains(item.Data.Peer.GetValueOrDefault()) && item.Reporters.Any(nodes.Contains)) is { } skew)
            return ($"The clock of {_overview.NameOf(skew.Data.Peer.GetValueOrDefault())} is {skew.Data.Text} that of {NamesOf(skew.Reporters)}.", ClockSkewFix);
        if (faults.Count > 0)
            return DescribePeerFaults(faults);
        var unconfigured = nodes.FindAll(node => _nodes[node].Configuration is { Seeds: 0 });
        const string fix = "Set Mosaik:Peers (NetworkOptions.Peers) on every node to a name that resolves to all nodes, and allow UDP between them.";
        return unconfigured.Count > 0
            ? ($"{NamesOf(unconfigured)} {Phrases.Plural(unconfigured.Count, "has", "have")} no configured peers.", fix)
            : ($"No catalog lists nodes of two clusters, so the configured peers are wrong or unreachable. {SeeDiscoveryLog}", fix);
    }

    /// <summary>
    /// Finds nodes that cannot resolve any of their configured peer names. Partial failures are ignored, because the unresolved names may
    /// belong to replicas that are not running.
    /// </summary>
    private void FindUnresolvedPeers()
    {
        var unresolvedByNode = _overview.Faults
            .Where(fault => fault.Data.Kind == ContactFaultKind.NameNotResolved && _overview.At - fault.Since >= DnsGracePeriod && _overview.Clusters.Count == 0)
            .GroupBy(static fault => fault.Node)
            .Where(faults => _nodes.GetValueOrDefault(faults.Key)?.Configuration is { } configuration && faults.Count() >= Math.Min(configuration.Seeds, ContactFaults.MaxPerKind))
            .ToList();
        if (unresolvedByNode.Count == 0)
            return;
        var (faults, nodes, isAlone) = (unresolvedByNode.SelectMany(static faults => faults).ToList(), unresolvedByNode.ConvertAll(static faults => faults.Key), Running.Count() == 1);
        var (cause, fix) = DescribePeerFaults(faults);
        AddCause(
            new Problem(
                Level.Degraded,
                $"{NamesOf(nodes)} cannot resolve {Phrases.Plural(nodes.Count, "its", "their")} configured peers.",
                cause,
                isAlone ? $"{NamesOf(nodes)} has found no other node." : "The nodes are connected now, but a node with this setting may not find the others after a restart.",
                fix)
            { Since = faults.Min(static fault => fault.Since), Nodes = nodes },
            isAlone ? GroupsMissingAtMost(int.MaxValue) : []);
    }

    /// <summary>
    /// Returns the cause and fix for unreachable configured peers. DNS failures take precedence over timeouts, because they are more
    /// specific.
    /// </summary>
    private (string Cause, string Fix) DescribePeerFaults(List<FaultView> faults)
    {
        var unresolved = faults.FindAll(static fault => fault.Data.Kind == ContactFaultKind.NameNotResolved);
        var shown = unresolved.Count > 0 ? unresolved : faults;
        var (targets, nodes) = (shown.Select(static fault => fault.Data.Target).Distinct(StringComparer.Ordinal).ToList(), NamesOf(shown.Select(static fault => fault.Node)));
        var detail = shown[0].Data.Detail is { Length: > 0 } text ? $" ({text})" : "";
        return unresolved.Count > 0
            ? ($"The peer {Phrases.Plural(targets.Count, "name", "names")} {Phrases.List(targets)} {Phrases.Plural(targets.Count, "does", "do")} not resolve on {nodes}{detail}.",
                $"Correct Mosaik:Peers (NetworkOptions.Peers) on {nodes} and restart, or create the DNS record.")
            : ($"{nodes} got no answer from the configured {Phrases.Plural(targets.Count, "peer", "peers")} {Phrases.List(targets)}{detail}.",
                $"Check the address and port in Mosaik:Peers (NetworkOptions.Peers) on {nodes}, and allow UDP to that port.");
    }

    /// <summary>
    /// Finds nodes that are rejected because of clock skew or a different network name. A rejected node is visible only through the events
    /// of other nodes.
    /// </summary>
    private void FindRejectedNodes()
    {
        foreach (var item in RecentEvents(NodeEventKind.ClocksDiffer, OngoingEventAge).Concat(RecentEvents(NodeEventKind.OtherNetwork, OngoingEventAge)).DistinctBy(static item => item.Data.Peer))
        {
            if (item.Data.Peer is not { } peer || IsUp(peer) || !item.Reporters.Any(node => HasRunSince(node, item)))
                continue;
            var (name, reporters) = (_overview.NameOf(peer), NamesOf(item.Reporters));
            var (summary, cause, fix) = item.Data.Kind == NodeEventKind.ClocksDiffer
                ? ($"{name} cannot join because of clock skew.", $"Its clock is {item.Data.Text} that of {reporters}.", ClockSkewFix)
                : ($"{name} uses a different network name.", $"It is a configured peer of {reporters}, but belongs to another network.",
                    "Use the same network name on both nodes (it is case-sensitive), or correct the peer's address.");
            _problems.Add(new Problem(Level.Degraded, summary, cause, $"{name} takes no part in this network.", fix) { Since = item.At });
        }
    }

    /// <summary>
    /// Finds nodes with skewed clocks, and groups whose replicated clock is in the future. Recent events suffice, because a node repeats
    /// these events every minute while the problem persists.
    /// </summary>
    private void FindWrongClocks()
    {
        foreach (var item in RecentEvents(NodeEventKind.ClockIgnored, OngoingEventAge).Concat(RecentEvents(NodeEventKind.TimeAhead, OngoingEventAge))
            .DistinctBy(static item => (item.Data.Peer, item.Data.Subject)))
        {
            if (item.Data.Peer is not { } peer || !HasRunSince(peer, item)
                || RecentEvents(NodeEventKind.ClockCorrected, _overview.At - item.At).Any(later => later.Data.Peer == peer && later.Data.Subject == item.Data.Subject))
                continue;
            var problem = item.Data.Kind == NodeEventKind.ClockIgnored
                ? new Problem(
                    Level.Degraded, $"The clock of {_overview.NameOf(peer)} is skewed.", $"It is {item.Data.Text} the time of the voters.",
                    "Expiration and schedules ignore this clock, but times that the application reads from it are wrong.", ClockSkewFix)
                : new Problem(
                    Level.Degraded, $"The agreed time of {EventFormatter.SubjectOf(_overview, item.Data)} is in the future.",
                    $"It cannot be set back, because {item.Data.Text}.", "Rows with an absolute lifetime expire early.", "Start and upgrade all members.")
                { Code = "time-ahead" };
            _problems.Add(problem with { Since = item.At });
        }
    }

    private static int CountTargets(List<FaultView> faults) => faults.DistinctBy(static fault => fault.Data.Target, StringComparer.Ordinal).Count();

    /// <summary>
    /// Whether the peer's display name is known. A rejected node cannot report its name, so a known name proves that the peer was
    /// previously part of the network.
    /// </summary>
    private bool HasKnownName(FaultView fault) => fault.Data.Peer is { } peer && _overview.NameOf(peer) != peer.ToString("S", null);

    /// <summary>Formats a list of the peers that the faults refer to. A peer without a known name is shown by its address.</summary>
    private string LabelsOf(List<FaultView> faults) => Phrases.List(faults.GroupBy(static fault => fault.Data.Target, StringComparer.Ordinal)
        .Select(similar => similar.FirstOrDefault(HasKnownName)?.Data.Peer is { } peer ? _overview.NameOf(peer) : similar.Key));
}
