using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Health rules for settings that prevent nodes from connecting: network keys, identities, peer names, clocks and network names.
//
// Most rules start from faults, which are failed connections. fault.Node reports the failure. The other side has the address or DNS name
// fault.Data.Target and, if known, the id fault.Data.Peer. A seed is a peer that is configured in Mosaik:Peers.
//
// One wrong setting also makes nodes look down and Raft groups miss voters. Later rules must not report these symptoms again, so they skip
// the nodes in _explainedNodes and the groups that were passed to AddRootCause.
internal sealed partial class HealthAnalyzer
{
    private const string DiscoveryLogHint = "The log of each node says why it finds no peer (events 2022, 2040, 2041).";

    /// <summary>
    /// A rejected client that keeps retrying for this long is probably a misconfigured node. A CLI command with the wrong key exits sooner.
    /// </summary>
    private static readonly TimeSpan PersistentClientThreshold = TimeSpan.FromSeconds(20);

    /// <summary>How long DNS failures are ignored, because the DNS records of new replicas can take a few seconds to appear.</summary>
    private static readonly TimeSpan DnsGracePeriod = TimeSpan.FromSeconds(8);

    private IEnumerable<PeerId> RunningNodes => _overview.Nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id);

    /// <summary>
    /// Finds nodes with different network keys. A rejected incoming connection could come from anyone, so it is reported as a problem only
    /// if there is evidence that the client is meant to be part of the network.
    /// </summary>
    private void FindKeyMismatches()
    {
        var keyFaults = _overview.Faults.Where(fault => fault.Data.IsKeyFault && !IsFromRunningNode(fault)).ToList();

        // A client is unknown if it has never been part of the network, and no node has tried to connect to it.
        var outboundTargets = keyFaults.Where(static fault => !IsInbound(fault)).Select(static fault => fault.Data.Target).ToList();
        var unknownClientFaults = keyFaults.FindAll(fault => IsInbound(fault) && !HasKnownName(fault) && !outboundTargets.Contains(fault.Data.Target));
        var nodeFaults = keyFaults.Except(unknownClientFaults).ToList();

        // Unknown clients that keep retrying count as nodes of this network too, if they could be the voters that a group is missing.
        var persistentFaults = unknownClientFaults.FindAll(static fault => fault.Data.LastSeenAt - fault.Data.FirstSeenAt >= PersistentClientThreshold);
        if (FindGroupsMissingVotersUpTo(CountTargets(persistentFaults)).Count > 0)
            nodeFaults.AddRange(persistentFaults);
        if (nodeFaults.Count > 0)
            ReportKeyMismatch(nodeFaults);

        var clientFaults = persistentFaults.Except(nodeFaults).ToList();
        if (clientFaults.Count > 0)
        {
            _problems.Add(new Problem(
                Level.Healthy, // only a notice
                $"{FormatTargets(clientFaults)} {Phrases.Pluralize(CountTargets(clientFaults), "keeps", "keep")} connecting with the wrong network key.",
                $"{FormatNames(clientFaults.Select(static fault => fault.Node))} refused the connections.",
                "A client without the network key has no access to the network.",
                "If it is one of your nodes, correct its Mosaik:Key. Otherwise no action is needed.")
            { Since = clientFaults.Min(static fault => fault.Since) });
        }

        bool IsFromRunningNode(FaultView fault) => IsInbound(fault) && IsUp(fault.Data.Peer.GetValueOrDefault());

        static bool IsInbound(FaultView fault) => fault.Data.Kind == ContactFaultKind.CallerRefused;
    }

    private void ReportKeyMismatch(List<FaultView> keyFaults)
    {
        var targetNames = FormatTargets(keyFaults);
        var count = CountTargets(keyFaults);
        var reporters = keyFaults.Select(static fault => fault.Node).Distinct().ToList();
        var knownPeers = keyFaults.Select(static fault => fault.Data.Peer).OfType<PeerId>().Where(_nodes.ContainsKey).Distinct().ToList();
        var targetNodes = _overview.Nodes.Where(node => keyFaults.Exists(fault => fault.Data.Peer == node.Id || fault.Data.Target == node.Address));
        _explainedNodes.UnionWith(targetNodes.Select(static node => node.Id));
        var reportersByKind = keyFaults.ToLookup(static fault => fault.Data.Kind, static fault => fault.Node);
        var nodesWithoutKey = reportersByKind[ContactFaultKind.KeyRequired].Distinct().ToList();

        // If only one node is visible, there is no way to determine which side has the wrong key.
        var isAlone = RunningNodes.ToList() is [var onlyNode] && reporters.Contains(onlyNode);
        var areBothSidesUp = knownPeers.Exists(IsUp);
        var addresses = Phrases.FormatList(keyFaults.Select(static fault => fault.Data.Target));
        var isWrongSideUnclear = isAlone || areBothSidesUp || nodesWithoutKey.Count > 0;
        var pronoun = Phrases.Pluralize(count, "it", "them");
        var fix = isWrongSideUnclear
            ? "Set the same Mosaik:Key (NetworkOptions.Key) on all nodes, and restart those that you change."
            : $"Set Mosaik:Key (NetworkOptions.Key) on {targetNames} to the key of the other nodes, then restart {pronoun}.";
        AddRootCause(
            new Problem(
                Level.Degraded,
                Summarize(),
                $"Connections between {FormatNames(reporters)} and the {Phrases.Pluralize(count, "node", "nodes")} at {addresses} fail the key check.",
                "Nodes with different network keys cannot work together.",
                fix)
            { Since = keyFaults.Min(static fault => fault.Since), Nodes = isAlone ? [.. RunningNodes] : [.. _explainedNodes.Order()] },
            isAlone ? FindGroupsMissingAnyVoters() : FindGroupsMissingVotersUpTo(count));

        string Summarize()
        {
            if (nodesWithoutKey.Count > 0)
                return $"{FormatNamesWithHave(nodesWithoutKey)} no network key, but {targetNames} {Phrases.Pluralize(count, "requires", "require")} one.";
            if (reportersByKind.Contains(ContactFaultKind.PeerHasNoKey) && !reportersByKind.Contains(ContactFaultKind.DifferentKey))
                return $"{targetNames} {Phrases.Pluralize(count, "has", "have")} no network key.";
            if (isAlone)
                return $"{FormatNames(RunningNodes)} does not have the same network key as {targetNames}.";
            return areBothSidesUp
                ? $"{FormatNames(reporters.Concat(knownPeers).Where(_nodes.ContainsKey))} do not have the same network key."
                : $"{targetNames} {Phrases.Pluralize(count, "has", "have")} a different network key.";
        }
    }

    /// <summary>Finds pairs of processes that use the same node identity. The network excludes the process that started later.</summary>
    private void FindSharedIdentities()
    {
        foreach (var fault in _overview.Faults.Where(static fault => fault.Data.IsIdentityFault).DistinctBy(static fault => fault.Node))
            ReportSharedIdentity(fault.Node, fault.Data.Target, fault.Since, nodeStartedLater: fault.Data.Kind == ContactFaultKind.IdentityTaken);
    }

    // Reports that the process at an address has the node's identity.
    private void ReportSharedIdentity(PeerId node, string address, DateTimeOffset since, bool nodeStartedLater)
    {
        var name = _overview.GetNodeName(node);
        var laterProcess = nodeStartedLater ? name : $"the process at {address}";
        _explainedNodes.UnionWith(_overview.Nodes.Where(other => other.Address == address).Select(static other => other.Id));

        // The excluded process explains one missing voter in any group. If it is this node, it also explains why its groups have no leader.
        var leaderlessGroups = nodeStartedLater ? UnexplainedGroups.Where(group => group.Leader is null && IsMember(group, node)) : [];
        AddRootCause(
            new Problem(
                Level.Degraded,
                $"{name} and the process at {address} have the same identity.",
                "Both use the same identity key. Either a data directory was copied (a cloned volume), or both have the same Mosaik:Secret.",
                $"The network excludes {laterProcess} from all groups.",
                $"Stop {laterProcess}, then start it with an empty data directory or its own Mosaik:Secret. It fetches the data from the other nodes.")
            { Since = since, Nodes = [node] },
            [.. FindGroupsMissingVotersUpTo(1).Union(leaderlessGroups)]);
    }

    /// <summary>Finds sets of nodes that have not discovered each other.</summary>
    private void FindSeparateClusters()
    {
        if (_overview.SeparateClusters is not { Count: > 1 } clusters)
            return;
        var nodes = clusters.SelectMany(static cluster => cluster).ToList();
        var nameLists = clusters.Select(FormatNames).Order(Phrases.NaturalOrder).ToList();
        var (cause, fix) = ExplainSeparation(nodes);

        // A group with a TargetVoterCount of 0 needs no quorum, so it keeps running in each cluster.
        var splitBrainGroups = UnexplainedGroups
            .Where(group => group.TargetVoterCount == 0 && clusters.Count(cluster => cluster.Any(node => IsMember(group, node))) > 1).ToList();
        var splitBrainImpact = FormatGroupSentence(splitBrainGroups, "has separate data in each cluster.", "have separate data in each cluster.");
        AddRootCause(
            new Problem(
                Level.Unhealthy,
                nodes.Count == clusters.Count
                    ? $"{FormatNames(nodes)} do not know each other."
                    : $"The nodes form {clusters.Count} clusters that do not know each other: {Phrases.JoinLists(nameLists)}.",
                cause,
                Phrases.JoinSentences("The clusters share no data and no messages.", splitBrainImpact),
                fix)
            {
                Since = _overview.Faults.Where(static fault => fault.Data.IsSeedFault).Min(static fault => (DateTimeOffset?)fault.Since),
                // The clusters are sorted by size. If one is larger than all others, only the nodes outside it are marked.
                Nodes = clusters[0].Count > clusters[1].Count ? [.. nodes.Except(clusters[0])] : nodes,
                Subjects = ToSubjects(splitBrainGroups, Level.Unhealthy),
            },
            [.. UnexplainedGroups.Where(group => CountMissingVoters(group) > 0 || (group.TargetVoterCount > 0 && group.Leader is null))]);
    }

    private (string Cause, string Fix) ExplainSeparation(List<PeerId> nodes)
    {
        var faults = _overview.Faults.Where(fault => fault.Data.IsSeedFault && nodes.Contains(fault.Node)).ToList();
        var skew = GetRecentEvents(NodeEventKind.ClocksDiffer, OngoingEventAge)
            .FirstOrDefault(item => nodes.Contains(item.Data.Peer.GetValueOrDefault()) && item.Reporters.Any(nodes.Contains));
        if (skew is not null)
        {
            // The event's Text is a phrase such as "3 min ahead of".
            var skewedNode = _overview.GetNodeName(skew.Data.Peer.GetValueOrDefault());
            return ($"The clock of {skewedNode} is {skew.Data.Text} that of {FormatNames(skew.Reporters)}.", ClockSkewFix);
        }

        if (faults.Count > 0)
            return DescribeSeedFaults(faults);
        var nodesWithoutSeeds = nodes.FindAll(node => _nodes[node].Configuration is { SeedCount: 0 });
        const string fix = "Set Mosaik:Peers (NetworkOptions.Peers) on every node to a name that resolves to all nodes, and allow UDP between them.";
        return nodesWithoutSeeds.Count > 0
            ? ($"{FormatNamesWithHave(nodesWithoutSeeds)} no configured peers.", fix)
            : ($"No catalog lists nodes of two clusters, so the configured peers are wrong or unreachable. {DiscoveryLogHint}", fix);
    }

    /// <summary>
    /// Finds nodes that cannot resolve any of their configured peer names. Partial failures are ignored, because the unresolved names may
    /// belong to replicas that are not running.
    /// </summary>
    private void FindUnresolvedPeers()
    {
        if (_overview.SeparateClusters.Count > 0)
            return; // FindSeparateClusters reports these faults

        // A node reports one fault per unresolved seed, up to MaxFaultsPerKind.
        var unresolvedByNode = _overview.Faults
            .Where(fault => fault.Data.Kind == ContactFaultKind.NameNotResolved && _overview.At - fault.Since >= DnsGracePeriod)
            .GroupBy(static fault => fault.Node)
            .Where(faults => _nodes.GetValueOrDefault(faults.Key)?.Configuration is { } configuration
                && faults.Count() >= Math.Min(configuration.SeedCount, ContactFaults.MaxFaultsPerKind))
            .ToList();
        if (unresolvedByNode.Count == 0)
            return;
        var faults = unresolvedByNode.SelectMany(static nodeFaults => nodeFaults).ToList();
        var nodes = unresolvedByNode.ConvertAll(static nodeFaults => nodeFaults.Key);
        var isAlone = RunningNodes.Count() == 1;
        var (cause, fix) = DescribeSeedFaults(faults);
        AddRootCause(
            new Problem(
                Level.Degraded,
                $"{FormatNames(nodes)} cannot resolve {Phrases.Pluralize(nodes.Count, "its", "their")} configured peers.",
                cause,
                isAlone
                    ? $"{FormatNames(nodes)} has found no other node."
                    : "The nodes are connected now, but a node with this setting may not find the others after a restart.",
                fix)
            { Since = faults.Min(static fault => fault.Since), Nodes = nodes },
            isAlone ? FindGroupsMissingAnyVoters() : []);
    }

    /// <summary>Explains why configured peers (seeds) are unreachable. DNS failures are more specific than timeouts, so they win.</summary>
    private (string Cause, string Fix) DescribeSeedFaults(List<FaultView> faults)
    {
        var dnsFaults = faults.FindAll(static fault => fault.Data.Kind == ContactFaultKind.NameNotResolved);
        var relevantFaults = dnsFaults.Count > 0 ? dnsFaults : faults;
        var targets = relevantFaults.Select(static fault => fault.Data.Target).Distinct(StringComparer.Ordinal).ToList();
        var nodes = FormatNames(relevantFaults.Select(static fault => fault.Node));
        var detail = relevantFaults[0].Data.Detail is { Length: > 0 } text ? $" ({text})" : "";
        var targetList = Phrases.FormatList(targets);
        return dnsFaults.Count > 0
            ? (Cause: $"The peer {Pluralize("name", "names")} {targetList} {Pluralize("does", "do")} not resolve on {nodes}{detail}.",
                Fix: $"Correct Mosaik:Peers (NetworkOptions.Peers) on {nodes} and restart, or create the DNS record.")
            : (Cause: $"{nodes} got no answer from the configured {Pluralize("peer", "peers")} {targetList}{detail}.",
                Fix: $"Check the address and port in Mosaik:Peers (NetworkOptions.Peers) on {nodes}, and allow UDP to that port.");

        string Pluralize(string singular, string plural) => Phrases.Pluralize(targets.Count, singular, plural);
    }

    /// <summary>
    /// Finds nodes that are rejected because of clock skew or a different network name. A rejected node is visible only through the events
    /// of other nodes.
    /// </summary>
    private void FindRejectedNodes()
    {
        var rejections = GetRecentEvents(NodeEventKind.ClocksDiffer, OngoingEventAge).Concat(GetRecentEvents(NodeEventKind.OtherNetwork, OngoingEventAge));
        foreach (var item in rejections.DistinctBy(static item => item.Data.Peer))
        {
            if (item.Data.Peer is not { } peer || IsUp(peer) || !item.Reporters.Any(node => HasRunSince(node, item)))
                continue;
            var name = _overview.GetNodeName(peer);
            var reporters = FormatNames(item.Reporters);
            var (summary, cause, fix) = item.Data.Kind == NodeEventKind.ClocksDiffer
                ? ($"{name} cannot join because of clock skew.", $"Its clock is {item.Data.Text} that of {reporters}.", ClockSkewFix)
                : ($"{name} uses a different network name.", $"It is a configured peer of {reporters}, but belongs to another network.",
                    "Use the same network name on both nodes (it is case-sensitive), or correct the peer's address.");
            _problems.Add(new Problem(Level.Degraded, summary, cause, $"{name} takes no part in this network.", fix) { Since = item.At });
        }
    }

    /// <summary>
    /// Finds nodes with skewed clocks, and groups whose replicated clock is in the future. A group derives its replicated clock from the
    /// clocks of its voters, so the messages say "the time of the voters" and "the agreed time". Recent events suffice, because a node
    /// repeats these events every minute while the problem persists.
    /// </summary>
    private void FindClockSkew()
    {
        var events = GetRecentEvents(NodeEventKind.ClockIgnored, OngoingEventAge).Concat(GetRecentEvents(NodeEventKind.TimeAhead, OngoingEventAge));
        foreach (var item in events.DistinctBy(static item => (item.Data.Peer, item.Data.Subject)))
        {
            if (item.Data.Peer is not { } peer || !HasRunSince(peer, item))
                continue;
            var laterCorrections = GetRecentEvents(NodeEventKind.ClockCorrected, _overview.At - item.At);
            if (laterCorrections.Any(correction => correction.Data.Peer == peer && correction.Data.Subject == item.Data.Subject))
                continue;
            var problem = item.Data.Kind == NodeEventKind.ClockIgnored
                ? new Problem(
                    Level.Degraded, $"The clock of {_overview.GetNodeName(peer)} is skewed.", $"It is {item.Data.Text} the time of the voters.",
                    "Expiration and schedules ignore this clock, but times that the application reads from it are wrong.", ClockSkewFix)
                : new Problem(
                    Level.Degraded, $"The agreed time of '{EventFormatter.GetSubjectName(_overview, item.Data)}' is in the future.",
                    $"It cannot be set back, because {item.Data.Text}.", "Rows with an absolute lifetime expire early.",
                    item.Data.Number == 1 ? "Wait for a minute, and write the rows that have expired again." : "Start and upgrade all members.")
                { Code = "time-ahead" };
            _problems.Add(problem with { Since = item.At });
        }
    }

    /// <summary>Returns "a has" or "a and b have".</summary>
    private string FormatNamesWithHave(List<PeerId> nodes) => $"{FormatNames(nodes)} {Phrases.Pluralize(nodes.Count, "has", "have")}";

    /// <summary>Used when a node is alone, because its isolation explains every missing voter.</summary>
    private List<GroupView> FindGroupsMissingAnyVoters() => FindGroupsMissingVotersUpTo(int.MaxValue);

    private static int CountTargets(List<FaultView> faults) => faults.DistinctBy(static fault => fault.Data.Target, StringComparer.Ordinal).Count();

    /// <summary>
    /// Whether the peer's display name is known. A rejected node cannot report its name, so a known name proves that the peer was
    /// previously part of the network. For an unknown peer, <c>GetNodeName</c> returns the short id (format "S").
    /// </summary>
    private bool HasKnownName(FaultView fault) => fault.Data.Peer is { } peer && _overview.GetNodeName(peer) != peer.ToString("S", null);

    /// <summary>Formats a list of the peers that the faults refer to. A peer without a known name is shown by its address.</summary>
    private string FormatTargets(List<FaultView> faults) => Phrases.FormatList(faults.GroupBy(static fault => fault.Data.Target, StringComparer.Ordinal)
        .Select(grouping => grouping.FirstOrDefault(HasKnownName)?.Data.Peer is { } peer ? _overview.GetNodeName(peer) : grouping.Key));
}
