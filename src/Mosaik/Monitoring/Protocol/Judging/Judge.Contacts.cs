using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Rules for settings that prevent nodes from connecting: network keys, identities, peer names, clocks and network names.
internal sealed partial class Judge
{
    private const string SeeDiscoveryLog = "The log of each node says why it finds no peer (events 2022, 2040, 2041).";

    /// <summary>A client that retries for this long is probably a node. A CLI command with the wrong key gives up sooner.</summary>
    private static readonly TimeSpan PersistentCaller = TimeSpan.FromSeconds(20);

    /// <summary>Replicas that start together may precede their DNS records by a few seconds.</summary>
    private static readonly TimeSpan LongestLookup = TimeSpan.FromSeconds(8);

    private IEnumerable<PeerId> Running => _picture.Nodes.Where(static node => node.State != NodeState.Silent).Select(static node => node.Id);

    /// <summary>
    /// Anyone who can reach the port can be refused, so a refused client is a problem only if there is evidence that it should be a member.
    /// </summary>
    private void FindKeyMismatches()
    {
        var refusals = _picture.Faults.Where(fault => fault.What.IsAboutKey && !(IsCaller(fault) && IsUp(fault.What.Peer.GetValueOrDefault()))).ToList();
        var unknown = refusals.FindAll(fault => IsCaller(fault) && !IsNamed(fault) && refusals.TrueForAll(other => IsCaller(other) || other.What.Target != fault.What.Target));
        var persistent = unknown.FindAll(static fault => fault.What.LastAt - fault.What.FirstAt >= PersistentCaller);
        var members = refusals.Except(unknown).Concat(ShortOfVoters(CountOf(persistent)).Count > 0 ? persistent : []).ToList();
        if (members.Count > 0)
            ReportKeyMismatch(members);
        if (persistent.Except(members).ToList() is { Count: > 0 } clients)
        {
            _problems.Add(new Problem(
                Level.Well,
                $"{LabelsOf(clients)} {Words.Of(CountOf(clients), "keeps", "keep")} connecting with the wrong network key.",
                $"{NamesOf(clients.Select(static fault => fault.Node))} refused the connections.",
                "A client without the network key has no access to the network.",
                "If it is one of your nodes, correct its Mosaik:Key. Otherwise no action is needed.")
            { Since = clients.Min(static fault => fault.Since) });
        }

        static bool IsCaller(FaultView fault) => fault.What.Kind == ContactFaultKind.CallerRefused;
    }

    private void ReportKeyMismatch(List<FaultView> refusals)
    {
        var (others, count, witnesses) = (LabelsOf(refusals), CountOf(refusals), refusals.Select(static fault => fault.Node).Distinct().ToList());
        var inPicture = refusals.Select(static fault => fault.What.Peer).OfType<PeerId>().Where(_nodes.ContainsKey).Distinct().ToList();
        _explainedNodes.UnionWith(_picture.Nodes.Where(node => refusals.Exists(fault => fault.What.Peer == node.Id || fault.What.Target == node.Address)).Select(static node => node.Id));
        var hasNone = refusals.Exists(static fault => fault.What.Kind == ContactFaultKind.PeerHasNoKey) && !refusals.Exists(static fault => fault.What.Kind == ContactFaultKind.DifferentKey);
        var keyless = refusals.Where(static fault => fault.What.Kind == ContactFaultKind.KeyRequired).Select(static fault => fault.Node).Distinct().ToList();

        // A node that sees only itself cannot know which side has the wrong key.
        var isAlone = Running.ToList() is [var only] && witnesses.Contains(only);
        var isMutual = inPicture.Exists(IsUp);
        var what = keyless.Count > 0 ? $"{NamesOf(keyless)} {Words.Of(keyless.Count, "has", "have")} no network key, but {others} {Words.Of(count, "requires", "require")} one."
            : hasNone ? $"{others} {Words.Of(count, "has", "have")} no network key."
            : isAlone ? $"{NamesOf(Running)} does not have the same network key as {others}."
            : isMutual ? $"{NamesOf(witnesses.Concat(inPicture).Where(_nodes.ContainsKey))} do not have the same network key."
            : $"{others} {Words.Of(count, "has", "have")} a different network key.";
        var cure = isAlone || isMutual || keyless.Count > 0
            ? "Set the same Mosaik:Key (NetworkOptions.Key) on all nodes, and restart those that you change."
            : $"Set Mosaik:Key (NetworkOptions.Key) on {others} to the key of the other nodes, then restart {Words.Of(count, "it", "them")}.";
        AddCause(
            new Problem(
                Level.Impaired,
                what,
                $"Connections between {NamesOf(witnesses)} and the {Words.Of(count, "node", "nodes")} at {Words.List(refusals.Select(static fault => fault.What.Target))} fail the key check.",
                "Nodes with different network keys cannot work together.",
                cure)
            { Since = refusals.Min(static fault => fault.Since), Nodes = isAlone ? [.. Running] : [.. _explainedNodes.Order()] },
            ShortOfVoters(isAlone ? int.MaxValue : count));
    }

    /// <summary>Nodes of earlier versions report no faults, so their events are used instead.</summary>
    private void FindSharedIdentities()
    {
        var current = _picture.Faults.Where(static fault => fault.What.IsAboutIdentity)
            .Select(static fault => (fault.Node, At: fault.What.Target, fault.Since, IsLater: (bool?)(fault.What.Kind == ContactFaultKind.IdentityTaken)));
        var earlier =
            from item in _picture.Events.Where(static item => item.What.Kind is HappeningKind.IdentityShared or HappeningKind.IdentityFree).DistinctBy(static item => item.What.Peer)
            let node = item.What.Peer.GetValueOrDefault()
            where item.What.Kind == HappeningKind.IdentityShared && RunsSince(node, item) && _nodes[node].Configuration is null
            select (Node: node, At: item.What.Text, Since: item.At, IsLater: (bool?)null);
        foreach (var (node, at, since, isLater) in current.Concat(earlier).DistinctBy(static shared => shared.Node).ToList())
        {
            var (name, later) = (_picture.NameOf(node), isLater switch { true => _picture.NameOf(node), false => $"the process at {at}", null => "the process that started later" });
            _explainedNodes.UnionWith(_picture.Nodes.Where(other => other.Address == at).Select(static other => other.Id));
            AddCause(
                new Problem(
                    Level.Impaired,
                    $"{name} and the process at {at} have the same identity.",
                    "Both use the same identity key. Either a data directory was copied (a cloned volume), or both have the same Mosaik:Secret.",
                    $"The network excludes {later} from all groups.",
                    $"Stop {later}, then start it with an empty data directory or its own Mosaik:Secret. It fetches the data from the other nodes.")
                { Since = since, Nodes = [node] },
                [.. ShortOfVoters(1).Union(isLater == true ? UnexplainedGroups.Where(group => group.Leader is null && IsMember(group, node)) : [])]);
        }
    }

    private void FindSeparateClusters()
    {
        if (_picture.Clusters is not { Count: > 1 } clusters)
            return;
        var nodes = clusters.SelectMany(static cluster => cluster).ToList();
        var named = clusters.Select(NamesOf).Order(Words.Order).ToList();
        var (why, cure) = WhyApart(nodes);
        var doubled = UnexplainedGroups.Where(group => group is { Size: 0 } && clusters.Count(cluster => cluster.Any(node => IsMember(group, node))) > 1).ToList();
        AddCause(
            new Problem(
                Level.Broken,
                nodes.Count == clusters.Count
                    ? $"{NamesOf(nodes)} do not know each other."
                    : $"The nodes form {clusters.Count} clusters that do not know each other: {Words.Parts(named)}.",
                why,
                Words.Join("The clusters share no data and no messages.", Say(doubled, "has separate data in each cluster.", "have separate data in each cluster.")),
                cure)
            {
                Since = _picture.Faults.Where(static fault => fault.What.IsAboutPeerSetting).Min(static fault => (DateTimeOffset?)fault.Since),
                Nodes = clusters[0].Count > clusters[1].Count ? [.. nodes.Except(clusters[0])] : nodes,
                Subjects = Subjects(doubled, Level.Broken),
            },
            [.. UnexplainedGroups.Where(group => MissingFrom(group) > 0 || (group.Size > 0 && group.Leader is null))]);
    }

    private (string Cause, string Fix) WhyApart(List<PeerId> nodes)
    {
        var faults = _picture.Faults.Where(fault => fault.What.IsAboutPeerSetting && nodes.Contains(fault.Node)).ToList();
        if (Lately(HappeningKind.ClocksDiffer, StillTold).FirstOrDefault(item => nodes.Contains(item.What.Peer.GetValueOrDefault()) && item.Witnesses.Any(nodes.Contains)) is { } skew)
            return ($"The clock of {_picture.NameOf(skew.What.Peer.GetValueOrDefault())} is {skew.What.Text} that of {NamesOf(skew.Witnesses)}.", SetClocks);
        if (faults.Count > 0)
            return DescribePeerFaults(faults);
        var unconfigured = nodes.FindAll(node => _nodes[node].Configuration is { Seeds: 0 });
        const string cure = "Set Mosaik:Peers (NetworkOptions.Peers) on every node to a name that resolves to all nodes, and allow UDP between them.";
        return unconfigured.Count > 0
            ? ($"{NamesOf(unconfigured)} {Words.Of(unconfigured.Count, "has", "have")} no configured peers.", cure)
            : ($"No catalog lists nodes of two clusters, so the configured peers are wrong or unreachable. {SeeDiscoveryLog}", cure);
    }

    /// <summary>Finds nodes for which no configured peer resolves. If only some names fail, those replicas may simply not be running.</summary>
    private void FindUnresolvedPeers()
    {
        var lost = _picture.Faults
            .Where(fault => fault.What.Kind == ContactFaultKind.NameNotResolved && _picture.At - fault.Since >= LongestLookup && _picture.Clusters.Count == 0)
            .GroupBy(static fault => fault.Node)
            .Where(faults => _nodes.GetValueOrDefault(faults.Key)?.Configuration is { } configuration && faults.Count() >= Math.Min(configuration.Seeds, ContactFaults.MaxPerKind))
            .ToList();
        if (lost.Count == 0)
            return;
        var (faults, nodes, isAlone) = (lost.SelectMany(static faults => faults).ToList(), lost.ConvertAll(static faults => faults.Key), Running.Count() == 1);
        var (why, cure) = DescribePeerFaults(faults);
        AddCause(
            new Problem(
                Level.Impaired,
                $"{NamesOf(nodes)} cannot resolve {Words.Of(nodes.Count, "its", "their")} configured peers.",
                why,
                isAlone ? $"{NamesOf(nodes)} has found no other node." : "The nodes are connected now, but a node with this setting may not find the others after a restart.",
                cure)
            { Since = faults.Min(static fault => fault.Since), Nodes = nodes },
            isAlone ? ShortOfVoters(int.MaxValue) : []);
    }

    /// <summary>A name that does not resolve is the more specific cause, so it is described first.</summary>
    private (string Cause, string Fix) DescribePeerFaults(List<FaultView> faults)
    {
        var unresolved = faults.FindAll(static fault => fault.What.Kind == ContactFaultKind.NameNotResolved);
        var shown = unresolved.Count > 0 ? unresolved : faults;
        var (targets, nodes) = (shown.Select(static fault => fault.What.Target).Distinct(StringComparer.Ordinal).ToList(), NamesOf(shown.Select(static fault => fault.Node)));
        var detail = shown[0].What.Detail is { Length: > 0 } text ? $" ({text})" : "";
        return unresolved.Count > 0
            ? ($"The peer {Words.Of(targets.Count, "name", "names")} {Words.List(targets)} {Words.Of(targets.Count, "does", "do")} not resolve on {nodes}{detail}.",
                $"Correct Mosaik:Peers (NetworkOptions.Peers) on {nodes} and restart, or create the DNS record.")
            : ($"{nodes} got no answer from the configured {Words.Of(targets.Count, "peer", "peers")} {Words.List(targets)}{detail}.",
                $"Check the address and port in Mosaik:Peers (NetworkOptions.Peers) on {nodes}, and allow UDP to that port.");
    }

    /// <summary>
    /// Finds nodes that are rejected for clock skew or a different network name. They appear only in the events of other nodes.
    /// </summary>
    private void FindRejectedNodes()
    {
        foreach (var item in Lately(HappeningKind.ClocksDiffer, StillTold).Concat(Lately(HappeningKind.OtherNetwork, StillTold)).DistinctBy(static item => item.What.Peer))
        {
            if (item.What.Peer is not { } peer || IsUp(peer) || !item.Witnesses.Any(node => RunsSince(node, item)))
                continue;
            var (name, witnesses) = (_picture.NameOf(peer), NamesOf(item.Witnesses));
            var (what, why, cure) = item.What.Kind == HappeningKind.ClocksDiffer
                ? ($"{name} cannot join because of clock skew.", $"Its clock is {item.What.Text} that of {witnesses}.", SetClocks)
                : ($"{name} uses a different network name.", $"It is a configured peer of {witnesses}, but belongs to another network.",
                    "Use the same network name on both nodes (it is case-sensitive), or correct the peer's address.");
            _problems.Add(new Problem(Level.Impaired, what, why, $"{name} takes no part in this network.", cure) { Since = item.At });
        }
    }

    private static int CountOf(List<FaultView> faults) => faults.DistinctBy(static fault => fault.What.Target, StringComparer.Ordinal).Count();

    /// <summary>Whether the peer's name is known. That shows it was once a member, because a refused node cannot report its name.</summary>
    private bool IsNamed(FaultView fault) => fault.What.Peer is { } peer && _picture.NameOf(peer) != peer.ToString("S", null);

    /// <summary>Lists the peers of the faults, by name or else by address.</summary>
    private string LabelsOf(List<FaultView> faults) => Words.List(faults.GroupBy(static fault => fault.What.Target, StringComparer.Ordinal)
        .Select(alike => alike.FirstOrDefault(IsNamed)?.What.Peer is { } peer ? _picture.NameOf(peer) : alike.Key));
}
