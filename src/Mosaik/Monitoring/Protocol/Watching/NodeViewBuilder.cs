using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Decides which nodes and network paths a monitoring overview shows, and in which state.
/// </summary>
/// <remarks>
/// The watcher (the local, monitoring node) has three sources of information about each node:
/// <list type="bullet">
/// <item><c>Entry</c>: the addresses, tags, groups and streams that the node publishes through discovery.</item>
/// <item><c>Reachability</c>: when the node last answered the watcher's polls, and since when a poll has been pending.</item>
/// <item><c>Samples</c>: the node's status reports, which include the results of its probes to other nodes. <c>CurrentSample</c> is the
/// newest report, or null unless the node is up.</item>
/// </list>
/// A timestamp of type TimeSpan is the watcher's uptime.
/// </remarks>
/// <param name="epoch">The wall-clock time at which the watcher's uptime was zero.</param>
/// <param name="now">The watcher's uptime.</param>
/// <param name="userSuppliedNames">The names that the user has supplied, by id.</param>
internal sealed class NodeViewBuilder(DateTimeOffset epoch, TimeSpan now, IReadOnlyDictionary<UniqueId, string> userSuppliedNames)
{
    /// <summary>Nodes are polled at different times, so the order of two observations within this margin is unknown.</summary>
    private static readonly TimeSpan TimingMargin = TimeSpan.FromSeconds(1);

    /// <summary>With the default heartbeat, all bonds with a dead node have closed after this time.</summary>
    private static readonly TimeSpan BondTimeout = TimeSpan.FromSeconds(7);

    /// <summary>The watcher's id.</summary>
    public PeerId LocalId { get; init; }

    public DateTimeOffset Now => epoch + now;

    /// <summary>Sums non-negative numbers without overflow, because nodes may report any value.</summary>
    public static long SaturatingSum(IEnumerable<long> numbers) =>
        numbers.Aggregate(0L, static (sum, number) => sum + Math.Min(number, long.MaxValue - sum));

    /// <summary>
    /// Returns a function from a name and an id to a unique name. A duplicate name gets the start of the id appended, and an empty name becomes
    /// the id.
    /// </summary>
    public static Func<string, string, string> CreateDisambiguator(IEnumerable<string> names)
    {
        var duplicates = names.CountBy(static name => name, StringComparer.Ordinal).Where(static name => name.Value > 1)
            .Select(static name => name.Key).ToHashSet(StringComparer.Ordinal);
        return (name, id) => name switch
        {
            "" => id,
            _ when duplicates.Contains(name) => $"{name}-{id[..4]}",
            _ => name,
        };
    }

    public DateTimeOffset ToWallClock(TimeSpan time) => epoch + time;

    public string ResolveName(UniqueId? id, IEnumerable<string?> reportedNames) =>
        reportedNames.FirstOrDefault(static name => !string.IsNullOrEmpty(name))
        ?? (id is { } knownId ? userSuppliedNames.GetValueOrDefault(knownId, "") : "");

    /// <summary>Returns a node's state according to the watcher's own polling.</summary>
    public NodeState GetState(PeerObservation observation, NodeSamples samples) => observation.Reachability switch
    {
        { } reachability when reachability.GetOutageReason(now) is not null => NodeState.Unresponsive,
        { HasNoStatus: true } => NodeState.UpWithoutStatus,
        { RespondedAt: not null } when samples.Newest is not null => NodeState.Up,
        _ => NodeState.Unknown,
    };

    /// <summary>Whether a graceful departure of the node was reported, and the watcher has received nothing from the node since.</summary>
    public bool HasLeft(ObservedNode node, EventAggregator events)
    {
        if (events.FindLastDeparture(node.Id) is not { } leftAt)
            return false;
        var lastSeenAt = node.PeerObservation.Reachability?.RespondedAt is { } respondedAt ? ToWallClock(respondedAt) : node.Entry.UpdatedAt;
        return lastSeenAt < ToWallClock(leftAt + TimingMargin);
    }

    /// <summary>Completes the views of the nodes. Omits nodes that have left, killed tools, and crashed nodes that a new process has replaced.</summary>
    /// <remarks>The incoming views only identify the node and hold the state from <see cref="GetState"/>.</remarks>
    public List<ObservedNode> BuildNodes(List<ObservedNode> discoveredNodes, IReadOnlyDictionary<PeerId, string> names, EventAggregator events)
    {
        var nodes = MarkNodesThatAnswerOthers(discoveredNodes);

        // Remove the nodes that have left or were replaced. Each running node replaces at most one crashed node.
        nodes.RemoveAll(node => node.View.State == NodeState.Unresponsive && (HasLeft(node, events) || IsTool(node)));
        var replacementCandidates = nodes.FindAll(static node => node.View.State is NodeState.Up or NodeState.UpWithoutStatus);
        foreach (var crashedNode in nodes.FindAll(static node => node.View.State == NodeState.Unresponsive))
        {
            if (replacementCandidates.Find(node => Replaces(node, crashedNode, names)) is not { } replacement)
                continue;
            replacementCandidates.Remove(replacement);
            nodes.Remove(crashedNode);
        }

        // A peer entry has only the ids of its tags. The names come from any node that reports them.
        var tagNames = nodes.SelectMany(static node => node.Samples.Newest?.Report.Details?.Tags ?? [])
            .ToLookup(static tag => tag.Id, static tag => tag.Name);
        var makeUnique = CreateDisambiguator(nodes.Select(node => names.GetValueOrDefault(node.Id, "")));
        return nodes.ConvertAll(node => node with
        {
            View = CompleteView(node, events) with
            {
                Name = makeUnique(names.GetValueOrDefault(node.Id, ""), node.Id.ToString("S", null)), // "S" is the short form of an id
                Tags = [.. node.Entry.Tags.Select(tag => (Id: tag, Name: GetTagName(tag))).OrderBy(static tag => tag.Name, StringComparer.Ordinal)],
            },
        });

        string GetTagName(Tag tag) => ResolveName(tag, tagNames[tag]) is { Length: > 0 } name ? name : tag.ToString("S", null);
    }

    /// <summary>
    /// Returns the network paths between the nodes. A failed probe can mean either a broken path or a crashed target node. A failing path
    /// is therefore omitted until the watcher's own polling shows whether the target is still running.
    /// </summary>
    public List<PathView> BuildPaths(List<ObservedNode> nodes)
    {
        var byId = nodes.ToDictionary(static node => node.Id);
        List<PathView> paths = [];
        foreach (var (source, probe, probedAt) in GetReportedProbes(nodes))
        {
            if (!byId.TryGetValue(probe.Peer, out var target) || target.Id == source || probe.State == PeerProbeState.Pending)
                continue;
            var hasProbeFailed = probe.State == PeerProbeState.Unresponsive;
            var isShown = hasProbeFailed ? IsStateKnownAfter(target, probedAt) : target.View.State != NodeState.Unresponsive;
            if (isShown)
                paths.Add(new PathView(source, target.Id, probe.State) { Rtt = probe.Rtt, Since = ToWallClock(probedAt), Reason = probe.Reason });
        }

        // A watcher that is one of the nodes needs no probe to know that its own path fails.
        foreach (var target in nodes.Where(node => node.View.State == NodeState.UnreachableFromWatcher && byId.ContainsKey(LocalId)))
        {
            if (target.View.Outage is var (since, reason) && !paths.Exists(path => path.From == LocalId && path.To == target.Id))
                paths.Add(new PathView(LocalId, target.Id, PeerProbeState.Unresponsive) { Since = since, Reason = reason });
        }

        return paths;

        static bool IsStateKnownAfter(ObservedNode node, TimeSpan time) =>
            node.View.State is NodeState.Unresponsive or NodeState.UnreachableFromWatcher
            || (node.PeerObservation.Reachability?.RespondedAt is { } respondedAt && respondedAt > time + TimingMargin);
    }

    private static bool IsTool(ObservedNode node) => ConsumerList.Contains(node.Entry, ConsumerList.ToolMarker) && node.Entry.Groups.IsEmpty;

    /// <summary>A node that has answered another node after it stopped answering the watcher is still running, and is marked as such.</summary>
    private List<ObservedNode> MarkNodesThatAnswerOthers(List<ObservedNode> nodes)
    {
        var successfulProbeTimes = GetReportedProbes(nodes)
            .Where(static report => report.Probe.State is PeerProbeState.Direct or PeerProbeState.Relayed)
            .ToLookup(static report => report.Probe.Peer, static report => report.At);
        return nodes.ConvertAll(node => node.View.State == NodeState.Unresponsive && AnswersOthers(node)
            ? node with { View = node.View with { State = NodeState.UnreachableFromWatcher } }
            : node);

        bool AnswersOthers(ObservedNode node) => node.PeerObservation.Reachability?.PendingSince is { } unansweredSince
            && (successfulProbeTimes[node.Id].Any(time => time > unansweredSince + TimingMargin) || IsBondedOnlyWithOthers(node.Id, unansweredSince));

        // The background evaluation requests no probes. A bond that has outlived the watcher's own bond shows as much, and costs no traffic.
        bool IsBondedOnlyWithOthers(PeerId peer, TimeSpan since) => nodes.Exists(node => node.Id == LocalId && !HasBond(node, peer))
            && nodes.Exists(node => node.CurrentSample?.ReceivedAt > since + BondTimeout && HasBond(node, peer));

        static bool HasBond(ObservedNode node, PeerId peer) => node.CurrentSample?.Report.Bonds.Values.Any(bonds => bonds.Contains(peer)) == true;
    }

    /// <summary>Returns the probe results that the responsive nodes have reported, each with the time of the result.</summary>
    private static IEnumerable<(PeerId From, PeerProbeResult Probe, TimeSpan At)> GetReportedProbes(List<ObservedNode> nodes) =>
        from node in nodes
        let sample = node.CurrentSample
        where sample is not null
        from probe in (sample.Report.Details?.Probes ?? []).DistinctBy(static probe => probe.Peer)
        select (node.Id, probe, sample.ReceivedAt - probe.Age);

    /// <summary>
    /// Whether <paramref name="node"/> appears to be <paramref name="crashedNode"/>, restarted with a new identity. The new node must have
    /// started after the crashed node was last seen, and must have the same tags, groups, streams and name. If the crashed node's name is
    /// unknown, the two nodes must share at least one tag, group, stream or address.
    /// </summary>
    private bool Replaces(ObservedNode node, ObservedNode crashedNode, IReadOnlyDictionary<PeerId, string> names)
    {
        var (entry, oldEntry) = (node.Entry, crashedNode.Entry);
        var status = node.CurrentSample?.Report;
        var lastResponseAt = crashedNode.PeerObservation.Reachability?.RespondedAt;
        var ranConcurrently = status is not null && lastResponseAt is not null && now - status.Uptime < lastResponseAt;
        if (entry.StartedAt <= oldEntry.UpdatedAt || ranConcurrently)
            return false;
        if (!entry.Tags.SetEquals(oldEntry.Tags) || !entry.Groups.SetEquals(oldEntry.Groups) || !entry.Streams.SetEquals(oldEntry.Streams))
            return false;

        // If a group counts both nodes as voters, the crashed node is still missing from that group.
        var voterSets = status?.Groups.Select(static group => group.Persistence?.Voters ?? []) ?? [];
        if (voterSets.Any(voters => voters.Contains(node.Id) && voters.Contains(crashedNode.Id)))
            return false;
        if (names.TryGetValue(crashedNode.Id, out var name))
            return name == names.GetValueOrDefault(node.Id);
        return oldEntry.Tags.Count + oldEntry.Groups.Count + oldEntry.Streams.Count > 0
            || entry.Address.EndPoints.Intersect(oldEntry.Address.EndPoints).Any();
    }

    private NodeView CompleteView(ObservedNode node, EventAggregator events)
    {
        var (entry, reachability, path, rtt) = node.PeerObservation;
        var status = node.CurrentSample?.Report;
        var view = node.View with
        {
            Address = entry.Address.EndPoints.MinBy(static e => e.Address.GetAddressBytes().Length)?.ToString(), // prefer IPv4
            Configuration = node.Samples.Newest?.Report.Details?.Configuration,
            Host = node.Samples.Newest?.Report.Details?.Host,
            Version = node.Samples.Newest?.Report.Version,
        };
        if (reachability?.GetOutageReason(now) is not { } reason)
        {
            var reportsCpuTime = status?.Details?.CpuTime > TimeSpan.Zero;
            return view with
            {
                Path = path,
                Rtt = rtt,
                SlowResponse = reachability?.Lateness,
                Uptime = status?.Uptime ?? entry.UptimeAt(Now),
                CpuPercent = reportsCpuTime ? 100 * node.Samples.GetRate(static s => s.Report.Details?.CpuTime.TotalSeconds) : null,
                Quotas = status?.Details?.Quotas,
                Findings = status?.Details?.Findings ?? [],
                WorkingSetBytes = status?.Details?.WorkingSetBytes is > 0 and var memory ? memory : null,
            };
        }

        var polledAt = reachability.PendingSince ?? now;
        if (reachability.RespondedAt is not null || view.State != NodeState.Unresponsive || entry.UpdatedAt >= ToWallClock(polledAt))
            return view with { Outage = (ToWallClock(polledAt), reason) };

        // The node was already down when monitoring started. It failed after its last announcement, and before another node reported the
        // outage (a Silent event). Neither time is exact: announcements are periodic, and a report can wait for a connection's idle timeout.
        var reportedAt = ToWallClock(events.FindLastEventTime(NodeEventKind.Silent, node.Id, before: polledAt) ?? polledAt);
        return view with { Outage = (entry.UpdatedAt, reason), LatestOutageStart = reportedAt > entry.UpdatedAt ? reportedAt : ToWallClock(polledAt) };
    }
}
