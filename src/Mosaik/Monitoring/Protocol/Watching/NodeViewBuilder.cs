using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Builds the node and path views of a network overview, and provides shared helpers for the other view builders. The watcher is the local
/// node, which monitors the network.
/// </summary>
/// <param name="epoch">The wall-clock time at which the watcher's uptime was zero.</param>
/// <param name="now">The watcher's uptime.</param>
/// <param name="givenNames">The names that the user has supplied, by id.</param>
internal sealed class NodeViewBuilder(DateTimeOffset epoch, TimeSpan now, IReadOnlyDictionary<UniqueId, string> givenNames)
{
    /// <summary>
    /// The uncertainty of observation times. Nodes are polled at different times, so the order of two observations within this margin is
    /// unknown.
    /// </summary>
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(1);

    public DateTimeOffset Now => epoch + now;

    /// <summary>Sums non-negative numbers without overflow, because nodes may report any value.</summary>
    public static long SaturatingSum(IEnumerable<long> numbers) =>
        numbers.Aggregate(0L, static (sum, number) => sum + Math.Min(number, long.MaxValue - sum));

    /// <summary>
    /// Returns a function that makes a name unique: it appends an id prefix to a duplicate name, and replaces an empty name with the id.
    /// </summary>
    public static Func<string, string, string> Disambiguator(IEnumerable<string> names)
    {
        var duplicates = names.CountBy(static name => name, StringComparer.Ordinal).Where(static name => name.Value > 1)
            .Select(static name => name.Key).ToHashSet(StringComparer.Ordinal);
        return (name, id) => name.Length == 0 ? id : duplicates.Contains(name) ? $"{name}-{id[..4]}" : name;
    }

    public DateTimeOffset ToWallClock(TimeSpan time) => epoch + time;

    /// <summary>Returns the first reported name, or else the name that the user has supplied, or else an empty string.</summary>
    public string NameOf(UniqueId? id, IEnumerable<string?> reported) =>
        reported.FirstOrDefault(static name => name?.Length > 0) ?? (id is { } known ? givenNames.GetValueOrDefault(known) : null) ?? "";

    /// <summary>Returns a node's state according to the watcher's own polling.</summary>
    public NodeState StateOf(PeerObservation observation, NodeSamples samples) => observation.Reachability switch
    {
        { } reachability when reachability.OutageAt(now) is not null => NodeState.Unresponsive,
        { HasNoStatus: true } => NodeState.UpWithoutStatus,
        { RespondedAt: not null } when samples.Newest is not null => NodeState.Up,
        _ => NodeState.Unknown,
    };

    /// <summary>Whether a graceful departure of the node was reported, and the watcher has received nothing from the node since.</summary>
    public bool HasLeft(ObservedNode node, EventAggregator events) => events.LastOf(NodeEventKind.Left, node.Id) + Margin is { } at
        && (node.PeerObservation.Reachability?.RespondedAt is { } respondedAt ? at > respondedAt : ToWallClock(at) > node.Entry.UpdatedAt);

    /// <summary>Completes the views of the nodes. Omits nodes that have left, and crashed nodes that a new process has replaced.</summary>
    /// <param name="listed">
    /// The discovered nodes, whose views so far contain only the node's id, its number and the state from <see cref="StateOf"/>.
    /// </param>
    /// <param name="names">The known node names.</param>
    /// <param name="events">The events that the nodes have reported.</param>
    public List<ObservedNode> Nodes(List<ObservedNode> listed, IReadOnlyDictionary<PeerId, string> names, EventAggregator events)
    {
        var reachedByOthers = ReportedProbes(listed).Where(static reported => reported.Probe.State is PeerProbeState.Direct or PeerProbeState.Relayed)
            .ToLookup(static reported => reported.Probe.Peer, static reported => reported.At);
        var nodes = listed.ConvertAll(node => node.View.State == NodeState.Unresponsive && reachedByOthers[node.Id].Any(at => at > node.PeerObservation.Reachability?.PendingSince + Margin)
            ? node with { View = node.View with { State = NodeState.UnreachableFromWatcher } }
            : node);
        nodes.RemoveAll(node => node.View.State == NodeState.Unresponsive && HasLeft(node, events));
        var successors = nodes.FindAll(static node => node.View.State is NodeState.Up or NodeState.UpWithoutStatus);
        foreach (var crashed in nodes.FindAll(static node => node.View.State == NodeState.Unresponsive))
        {
            if (successors.Find(node => Replaces(node, crashed, names)) is not { } successor)
                continue;
            successors.Remove(successor);
            nodes.Remove(crashed);
        }

        var tags = nodes.SelectMany(static node => node.Samples.Newest?.Status.Details?.Tags ?? []).ToLookup(static tag => tag.Id, static tag => tag.Name);
        var distinct = Disambiguator(nodes.Select(node => names.GetValueOrDefault(node.Id, "")));
        return nodes.ConvertAll(node => node with
        {
            View = Complete(node, events) with
            {
                Name = distinct(names.GetValueOrDefault(node.Id, ""), node.Id.ToString("S", null)),
                Tags =
                [
                    .. node.Entry.Tags.Select(tag => (Id: tag, Name: NameOf(tag, tags[tag]) is { Length: > 0 } name ? name : tag.ToString("S", null)))
                        .OrderBy(static tag => tag.Name, StringComparer.Ordinal),
                ],
            },
        });
    }

    /// <summary>
    /// Returns the network paths between the nodes. A failed probe can mean either a broken path or a crashed target node. A failing path
    /// is therefore omitted until the watcher's own polling shows whether the target is still running.
    /// </summary>
    public List<PathView> Paths(List<ObservedNode> nodes)
    {
        var byId = nodes.ToDictionary(static node => node.Id);
        return
        [
            .. from reported in ReportedProbes(nodes)
               let contact = reported.Probe
               let to = byId.GetValueOrDefault(contact.Peer)
               where to is not null && to.Id != reported.From && contact.State != PeerProbeState.Pending
               where contact.State == PeerProbeState.Unresponsive
                   ? to.View.State is NodeState.Unresponsive or NodeState.UnreachableFromWatcher || to.PeerObservation.Reachability?.RespondedAt > reported.At + Margin
                   : to.View.State != NodeState.Unresponsive
               select new PathView(reported.From, to.Id, contact.State) { Rtt = contact.Rtt, Since = ToWallClock(reported.At), Reason = contact.Reason },
        ];
    }

    /// <summary>
    /// Returns the probe results that the responsive nodes have reported. <c>At</c> is the time of each result, expressed as the watcher's
    /// uptime.
    /// </summary>
    private static IEnumerable<(PeerId From, PeerProbeResult Probe, TimeSpan At)> ReportedProbes(List<ObservedNode> nodes) =>
        from node in nodes
        let sample = node.Current
        where sample is not null
        from contact in (sample.Status.Details?.Probes ?? []).DistinctBy(static contact => contact.Peer)
        select (node.Id, contact, sample.At - contact.Age);

    /// <summary>
    /// Whether <paramref name="node"/> appears to be <paramref name="crashed"/>, restarted with a new identity. The new node must have
    /// started after the crashed node was last seen, and must have the same tags, groups, streams and name. If the crashed node's name is
    /// unknown, the two nodes must share at least one tag, group, stream or address.
    /// </summary>
    private bool Replaces(ObservedNode node, ObservedNode crashed, IReadOnlyDictionary<PeerId, string> names)
    {
        var (entry, old) = (node.Entry, crashed.Entry);
        if (entry.StartedAt <= old.UpdatedAt || node.Current?.Status.Uptime > now - crashed.PeerObservation.Reachability?.RespondedAt
            || !entry.Tags.SetEquals(old.Tags) || !entry.Groups.SetEquals(old.Groups) || !entry.Streams.SetEquals(old.Streams))
            return false;
        if (node.Current?.Status.Groups.Any(group => group.Persistence?.Voters is { } voters && voters.Contains(node.Id) && voters.Contains(crashed.Id)) == true)
            return false;
        return names.TryGetValue(crashed.Id, out var name)
            ? name == names.GetValueOrDefault(node.Id)
            : old.Tags.Count + old.Groups.Count + old.Streams.Count > 0 || entry.Address.EndPoints.Intersect(old.Address.EndPoints).Any();
    }

    private NodeView Complete(ObservedNode node, EventAggregator events)
    {
        var ((entry, reachability, path, rtt), current) = (node.PeerObservation, node.Current?.Status);
        var view = node.View with
        {
            Address = entry.Address.EndPoints.OrderBy(static e => e.Address.GetAddressBytes().Length).FirstOrDefault()?.ToString(),
            StartedAt = entry.StartedAt,
            Configuration = node.Samples.Newest?.Status.Details?.Configuration,
            Version = node.Samples.Newest?.Status.Version,
        };
        if (reachability?.OutageAt(now) is not { } reason)
        {
            return view with
            {
                Path = path,
                Rtt = rtt,
                Uptime = current?.Uptime ?? entry.UptimeAt(Now),
                CpuPercent = current?.Details?.CpuTime > TimeSpan.Zero ? 100 * node.Samples.RateOf(static s => s.Status.Details?.CpuTime.TotalSeconds) : null,
                Quotas = current?.Details?.Quotas,
                Findings = current?.Details?.Findings ?? [],
                Memory = current?.Details?.Memory is > 0 and var memory ? memory : null,
            };
        }

        // If the node was already down when monitoring started, estimate the start of the outage. Prefer the time at which another node
        // reported the outage, and fall back to the last update of the node's peer entry.
        var since = ToWallClock(reachability.PendingSince ?? now);
        if (reachability.RespondedAt is null && entry.UpdatedAt < since)
            since = events.LastOf(NodeEventKind.Silent, node.Id) is { } noticed && ToWallClock(noticed) is var at && at > entry.UpdatedAt && at < since ? at : entry.UpdatedAt;
        return view with { Outage = (since, reason) };
    }
}
