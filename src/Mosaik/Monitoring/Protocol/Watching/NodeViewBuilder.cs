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
/// <param name="userSuppliedNames">The names that the user has supplied, by id.</param>
internal sealed class NodeViewBuilder(DateTimeOffset epoch, TimeSpan now, IReadOnlyDictionary<UniqueId, string> userSuppliedNames)
{
    /// <summary>
    /// The uncertainty of observation times. Nodes are polled at different times, so the order of two observations within this margin is
    /// unknown.
    /// </summary>
    private static readonly TimeSpan TimingMargin = TimeSpan.FromSeconds(1);

    public DateTimeOffset Now => epoch + now;

    /// <summary>Sums non-negative numbers without overflow, because nodes may report any value.</summary>
    public static long SaturatingSum(IEnumerable<long> numbers) =>
        numbers.Aggregate(0L, static (sum, number) => sum + Math.Min(number, long.MaxValue - sum));

    /// <summary>
    /// Returns a function that makes a name unique: it appends an id prefix to a duplicate name, and replaces an empty name with the id.
    /// </summary>
    public static Func<string, string, string> CreateDisambiguator(IEnumerable<string> names)
    {
        var duplicates = names.CountBy(static name => name, StringComparer.Ordinal).Where(static name => name.Value > 1)
            .Select(static name => name.Key).ToHashSet(StringComparer.Ordinal);
        return (name, id) => name.Length == 0 ? id : duplicates.Contains(name) ? $"{name}-{id[..4]}" : name;
    }

    public DateTimeOffset ToWallClock(TimeSpan time) => epoch + time;

    /// <summary>Returns the first non-empty name in <paramref name="report"/>, else the user-supplied name, else "".</summary>
    public string ResolveName(UniqueId? id, IEnumerable<string?> report) =>
        report.FirstOrDefault(static name => name?.Length > 0) ?? (id is { } knownId ? userSuppliedNames.GetValueOrDefault(knownId) : null) ?? "";

    /// <summary>Returns a node's state according to the watcher's own polling.</summary>
    public NodeState GetState(PeerObservation observation, NodeSamples samples) => observation.Reachability switch
    {
        { } reachability when reachability.GetOutageReason(now) is not null => NodeState.Unresponsive,
        { HasNoStatus: true } => NodeState.UpWithoutStatus,
        { RespondedAt: not null } when samples.Newest is not null => NodeState.Up,
        _ => NodeState.Unknown,
    };

    /// <summary>Whether a graceful departure of the node was reported, and the watcher has received nothing from the node since.</summary>
    public bool HasLeft(ObservedNode node, EventAggregator events) => events.FindLastEventTime(NodeEventKind.Left, node.Id) + TimingMargin is { } time
        && (node.PeerObservation.Reachability?.RespondedAt is { } respondedAt ? time > respondedAt : ToWallClock(time) > node.Entry.UpdatedAt);

    /// <summary>Completes the views of the nodes. Omits nodes that have left, and crashed nodes that a new process has replaced.</summary>
    /// <param name="discoveredNodes">
    /// The discovered nodes, whose views so far contain only the node's id, its number and the state from <see cref="GetState"/>.
    /// </param>
    /// <param name="names">The known node names.</param>
    /// <param name="events">The events that the nodes have reported.</param>
    public List<ObservedNode> BuildNodes(List<ObservedNode> discoveredNodes, IReadOnlyDictionary<PeerId, string> names, EventAggregator events)
    {
        var successfulProbeTimes = GetReportedProbes(discoveredNodes).Where(static report => report.Probe.State is PeerProbeState.Direct or PeerProbeState.Relayed)
            .ToLookup(static report => report.Probe.Peer, static report => report.At);
        var nodes = discoveredNodes.ConvertAll(node => node.View.State == NodeState.Unresponsive && successfulProbeTimes[node.Id].Any(time => time > node.PeerObservation.Reachability?.PendingSince + TimingMargin)
            ? node with { View = node.View with { State = NodeState.UnreachableFromWatcher } }
            : node);
        nodes.RemoveAll(node => node.View.State == NodeState.Unresponsive && HasLeft(node, events));
        var replacementCandidates = nodes.FindAll(static node => node.View.State is NodeState.Up or NodeState.UpWithoutStatus);
        foreach (var crashedNode in nodes.FindAll(static node => node.View.State == NodeState.Unresponsive))
        {
            if (replacementCandidates.Find(node => Replaces(node, crashedNode, names)) is not { } replacement)
                continue;
            replacementCandidates.Remove(replacement);
            nodes.Remove(crashedNode);
        }

        var tags = nodes.SelectMany(static node => node.Samples.Newest?.Status.Details?.Tags ?? []).ToLookup(static tag => tag.Id, static tag => tag.Name);
        var makeUnique = CreateDisambiguator(nodes.Select(node => names.GetValueOrDefault(node.Id, "")));
        return nodes.ConvertAll(node => node with
        {
            View = CompleteView(node, events) with
            {
                Name = makeUnique(names.GetValueOrDefault(node.Id, ""), node.Id.ToString("S", null)),
                Tags =
                [
                    .. node.Entry.Tags.Select(tag => (Id: tag, Name: ResolveName(tag, tags[tag]) is { Length: > 0 } name ? name : tag.ToString("S", null)))
                        .OrderBy(static tag => tag.Name, StringComparer.Ordinal),
                ],
            },
        });
    }

    /// <summary>
    /// Returns the network paths between the nodes. A failed probe can mean either a broken path or a crashed target node. A failing path
    /// is therefore omitted until the watcher's own polling shows whether the target is still running.
    /// </summary>
    public List<PathView> BuildPaths(List<ObservedNode> nodes)
    {
        var byId = nodes.ToDictionary(static node => node.Id);
        return
        [
            .. from report in GetReportedProbes(nodes)
               let probe = report.Probe
               let target = byId.GetValueOrDefault(probe.Peer)
               where target is not null && target.Id != report.From && probe.State != PeerProbeState.Pending
               where probe.State == PeerProbeState.Unresponsive
                   ? target.View.State is NodeState.Unresponsive or NodeState.UnreachableFromWatcher || target.PeerObservation.Reachability?.RespondedAt > report.At + TimingMargin
                   : target.View.State != NodeState.Unresponsive
               select new PathView(report.From, target.Id, probe.State) { Rtt = probe.Rtt, Since = ToWallClock(report.At), Reason = probe.Reason },
        ];
    }

    /// <summary>
    /// Returns the probe results that the responsive nodes have reported. <c>At</c> is the time of each result, expressed as the watcher's
    /// uptime.
    /// </summary>
    private static IEnumerable<(PeerId From, PeerProbeResult Probe, TimeSpan At)> GetReportedProbes(List<ObservedNode> nodes) =>
        from node in nodes
        let sample = node.CurrentSample
        where sample is not null
        from probe in (sample.Status.Details?.Probes ?? []).DistinctBy(static probe => probe.Peer)
        select (node.Id, probe, sample.ReceivedAt - probe.Age);

    /// <summary>
    /// Whether <paramref name="node"/> appears to be <paramref name="crashedNode"/>, restarted with a new identity. The new node must have
    /// started after the crashed node was last seen, and must have the same tags, groups, streams and name. If the crashed node's name is
    /// unknown, the two nodes must share at least one tag, group, stream or address.
    /// </summary>
    private bool Replaces(ObservedNode node, ObservedNode crashedNode, IReadOnlyDictionary<PeerId, string> names)
    {
        var (entry, crashedEntry) = (node.Entry, crashedNode.Entry);
        if (entry.StartedAt <= crashedEntry.UpdatedAt || node.CurrentSample?.Status.Uptime > now - crashedNode.PeerObservation.Reachability?.RespondedAt
            || !entry.Tags.SetEquals(crashedEntry.Tags) || !entry.Groups.SetEquals(crashedEntry.Groups) || !entry.Streams.SetEquals(crashedEntry.Streams))
            return false;
        if (node.CurrentSample?.Status.Groups.Any(group => group.Persistence?.Voters is { } voters && voters.Contains(node.Id) && voters.Contains(crashedNode.Id)) == true)
            return false;
        return names.TryGetValue(crashedNode.Id, out var name)
            ? name == names.GetValueOrDefault(node.Id)
            : crashedEntry.Tags.Count + crashedEntry.Groups.Count + crashedEntry.Streams.Count > 0 || entry.Address.EndPoints.Intersect(crashedEntry.Address.EndPoints).Any();
    }

    private NodeView CompleteView(ObservedNode node, EventAggregator events)
    {
        var ((entry, reachability, path, rtt), status) = (node.PeerObservation, node.CurrentSample?.Status);
        var view = node.View with
        {
            Address = entry.Address.EndPoints.OrderBy(static e => e.Address.GetAddressBytes().Length).FirstOrDefault()?.ToString(),
            StartedAt = entry.StartedAt,
            Configuration = node.Samples.Newest?.Status.Details?.Configuration,
            Version = node.Samples.Newest?.Status.Version,
        };
        if (reachability?.GetOutageReason(now) is not { } reason)
        {
            return view with
            {
                Path = path,
                Rtt = rtt,
                Uptime = status?.Uptime ?? entry.UptimeAt(Now),
                CpuPercent = status?.Details?.CpuTime > TimeSpan.Zero ? 100 * node.Samples.GetRate(static s => s.Status.Details?.CpuTime.TotalSeconds) : null,
                Quotas = status?.Details?.Quotas,
                Findings = status?.Details?.Findings ?? [],
                WorkingSetBytes = status?.Details?.WorkingSetBytes is > 0 and var memory ? memory : null,
            };
        }

        // If the node was already down when monitoring started, estimate the start of the outage. Prefer the time at which another node
        // reported the outage, and fall back to the last update of the node's peer entry.
        var outageStartedAt = ToWallClock(reachability.PendingSince ?? now);
        if (reachability.RespondedAt is null && entry.UpdatedAt < outageStartedAt)
            outageStartedAt = events.FindLastEventTime(NodeEventKind.Silent, node.Id) is { } reportedAt && ToWallClock(reportedAt) is var time && time > entry.UpdatedAt && time < outageStartedAt ? time : entry.UpdatedAt;
        return view with { Outage = (outageStartedAt, reason) };
    }
}
