using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// The state of a network monitor, without I/O (docs/protocol/figures.md). The caller polls the nodes and passes each status report to
/// <see cref="OnReport"/>, which stores it as a sample. <see cref="BuildOverview"/> combines the samples with the catalog (the peers known
/// from discovery). <paramref name="userSuppliedNames"/> label the streams, collections and tags for which no node reports a name.
/// </summary>
internal sealed class WatchCore(NetworkId network, PeerId localId, string localName, IEnumerable<string> userSuppliedNames)
{
    private const int MaxNames = 4096;

    /// <summary>Discovery is considered complete after this time without a new node.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(1);

    /// <summary>If the wall clock and the monotonic uptime diverge by more than this, the wall clock is assumed to have jumped.</summary>
    private static readonly TimeSpan MaxClockDrift = TimeSpan.FromSeconds(2);

    /// <summary>The local process has recovered after this time without a stall.</summary>
    private static readonly TimeSpan StallMemory = TimeSpan.FromSeconds(10);

    /// <summary>The longest time for which a patient watcher lets a node's timed-out probe of a running peer succeed after all.</summary>
    private static readonly TimeSpan MaxProbePatience = TimeSpan.FromSeconds(10);

    private readonly Queue<(TimeSpan EndedAt, TimeSpan Duration)> _stalls = [];
    private readonly Dictionary<UniqueId, string> _userSuppliedNames =
        userSuppliedNames.DistinctBy(UniqueId.From).ToDictionary(UniqueId.From, SettingText.Visible);
    private readonly Dictionary<PeerId, ObservedNode> _nodes = [];
    private readonly Dictionary<PeerId, NodeSamples> _samples = [];
    private readonly Dictionary<PeerId, string> _nodeNames = [];
    private readonly EventAggregator _events = new(localId);
    private readonly GroupViewBuilder _groupViewBuilder = new();
    private NetworkOverview? _lastOverview;
    private DateTimeOffset _wallTimeAtStart;
    private TimeSpan _lastNodeAddedAt;
    private int _lastNodeNumber; // each node gets a small number, which identifies it for as long as it is monitored

    public TimeSeriesHistory History { get; } = new();

    public ulong GetLastEventSequence(PeerId peer) => _samples.GetValueOrDefault(peer)?.LastEventSequence ?? 0;

    /// <summary>Records a status report of a peer or of the local node. <paramref name="now"/> is the local node's uptime.</summary>
    public void OnReport(NodeFigures report, TimeSpan now)
    {
        GetOrAddSamples(report.Peer).Add(report, now);
        if (report.Name.Length > 0)
            _nodeNames[report.Peer] = report.Name;
        foreach (var probe in report.Details?.Probes ?? []) // the reporter's connection tests, one per peer
            AddReportedName(probe.Peer, probe.Name);
        foreach (var item in report.Details?.Events ?? [])
        {
            if (item.Peer is { } peer)
                AddReportedName(peer, item.PeerName);
            var age = TimeMath.Max(TimeSpan.Zero, report.Uptime - item.At); // item.At is the reporter's uptime
            _events.Add(report.Peer, item, now - age);
        }
    }

    /// <summary>Records that the local process did not run for <paramref name="stall"/>, so that it could not discover nodes either.</summary>
    public void OnLocalStall(TimeSpan stall, TimeSpan now)
    {
        _stalls.Enqueue((now, stall));
        _lastNodeAddedAt += stall;
    }

    /// <summary>Builds the current overview.</summary>
    /// <param name="observations">The nodes in the catalog, and the local node if it should be shown.</param>
    /// <param name="now">The local node's uptime.</param>
    /// <param name="wallTime">The wall-clock time.</param>
    /// <param name="catalogs">
    /// The peer catalogs of other nodes. Available only if the local node is an observer, which reads those catalogs without joining the
    /// network.
    /// </param>
    public NetworkOverview BuildOverview(
        IReadOnlyList<PeerObservation> observations, TimeSpan now, DateTimeOffset wallTime, IReadOnlyList<RemoteCatalog>? catalogs = null)
    {
        if (_lastOverview is null || (wallTime - now - _wallTimeAtStart).Duration() > MaxClockDrift)
            _wallTimeAtStart = wallTime - now;
        var builder = new NodeViewBuilder(_wallTimeAtStart, now, _userSuppliedNames) { LocalId = localId };
        UpdateNodes(observations, builder, now);
        while (_stalls.TryPeek(out var oldestStall) && now - oldestStall.EndedAt > StallMemory)
            _stalls.Dequeue();

        // Name the nodes. An absent voter cannot report its name, but the other members of its group remember it.
        var knownNodes = _nodes.Values.OrderBy(static node => node.Id).ToList();
        foreach (var (_, voter) in knownNodes.SelectMany(static node => node.CurrentSample?.Report.Details?.AbsentVoters ?? []))
            AddReportedName(voter.Member.PeerId, voter.Name ?? "");
        var nodes = builder.BuildNodes(knownNodes, _nodeNames, _events);
        var names = new Dictionary<PeerId, string>(_nodeNames);
        foreach (var node in nodes)
            names[node.Id] = node.View.Name;

        var paths = builder.BuildPaths(nodes);
        var peerSamples = nodes.Where(node => node.Id != localId).Select(static node => node.CurrentSample);
        var reports = peerSamples.Append(GetOrAddSamples(localId).Newest).OfType<StatusSample>(); // the local node counts even if it is not shown
        var overview = new NetworkOverview(network, _wallTimeAtStart + now)
        {
            WatcherName = localName,
            WatcherStall = TimeSpan.FromTicks(_stalls.Sum(static stall => stall.Duration.Ticks)),
            Nodes = [.. nodes.Select(static node => node.View)],
            Paths = paths,
            Streams = StreamViewBuilder.Build(nodes, builder),
            Functions = FunctionView.Build(nodes, builder),
            Groups = _groupViewBuilder.Build(nodes, paths, builder),
            Faults = ConfigurationViewBuilder.BuildFaults(reports, builder), // why nodes cannot connect
            Conflicts = [.. nodes.SelectMany(static node => node.CurrentSample?.Report.Details?.Conflicts.Where(report => report.Node == node.Id) ?? [])],
            Suspensions = ConfigurationViewBuilder.BuildSuspensions(nodes, builder), // open groups in which a node takes no part
            SeparateClusters = ConfigurationViewBuilder.FindClusters(nodes, catalogs ?? [], now),
            GetNodeName = id => names.GetValueOrDefault(id) ?? id.ToString("S", null),
            UserSuppliedNames = _userSuppliedNames,
            IsSettled = nodes.Count > 0 && now - _lastNodeAddedAt >= SettleTime && nodes.TrueForAll(node => IsInitialPollingComplete(node, now)),
        };

        _lastOverview = AddEventsAndHealth(overview);
        History.Add(_lastOverview, now);
        return _lastOverview;
    }

    // The order matters: the event texts need the overview's nodes and groups, and the health analysis needs the events.
    private NetworkOverview AddEventsAndHealth(NetworkOverview overview)
    {
        // The events are sorted newest first. Transient events are the joins and departures of short-lived nodes, such as CLI commands.
        var events = _events.Read(overview, _wallTimeAtStart);
        overview = overview with { Events = events.FindAll(static e => !e.IsTransient), TransientEvents = events.FindAll(static e => e.IsTransient) };
        var mergedEvents = _events.CombineAcrossSubjects(overview); // joins similar events of different groups or streams
        var health = HealthAnalyzer.Analyze(overview).WithStartTimesFrom(_lastOverview?.Health);

        // The network has been healthy since the last problem, unhealthy event or end of an outage, whichever is latest. Max ignores nulls.
        var lastProblemAt = health.Level > Level.Healthy ? overview.At : _lastOverview?.LastProblemAt;
        var lastBadEventAt = overview.Events.FirstOrDefault(static item => item.Level > Level.Healthy)?.At;
        var lastReturnAt = EventAggregator.FindLastOutageEnd(events);
        return overview with { MergedEvents = mergedEvents, Health = health, LastProblemAt = new[] { lastProblemAt, lastBadEventAt, lastReturnAt }.Max() };
    }

    private bool IsInitialPollingComplete(ObservedNode node, TimeSpan now) => node.View.State switch
    {
        NodeState.Unknown => node.PeerObservation.Reachability is null, // the node is not polled at all
        NodeState.Up when node.PeerObservation.Reachability?.IsOverdue(now) == true => false, // the node may be slow or dead
        NodeState.Up => node.Samples.All.Count > 1 && !HasPendingProbe(node), // rates need two samples
        _ => true,
    };

    private bool HasPendingProbe(ObservedNode node) => node.CurrentSample?.Report.Details is { } details
        && details.Probes.Any(probe => _nodes.TryGetValue(probe.Peer, out var target) && (probe.State == PeerProbeState.Pending || MayBeLate(probe, target)));

    private static bool MayBeLate(PeerProbeResult probe, ObservedNode target) =>
        probe is { State: PeerProbeState.Unresponsive, Reason: OutageReason.NoResponse } && target.View.State == NodeState.Up
        && probe.Age < MaxProbePatience && probe.Age < target.PeerObservation.Reachability?.Patience;

    private void UpdateNodes(IReadOnlyList<PeerObservation> observations, NodeViewBuilder builder, TimeSpan now)
    {
        foreach (var observation in observations)
        {
            var id = observation.Entry.Id;
            var samples = GetOrAddSamples(id);
            if (!_nodes.TryGetValue(id, out var previousNode))
                _lastNodeAddedAt = now;
            else if (previousNode.Entry.StartedAt != observation.Entry.StartedAt)
                samples.Clear(); // the node has restarted, which has reset its counters
            var number = previousNode?.View.Number ?? ++_lastNodeNumber;
            var view = new NodeView(id, Name: "", builder.GetState(observation, samples)) { Number = number }; // BuildOverview adds the name
            _nodes[id] = new ObservedNode(observation, samples, view);
        }

        // If the local node is cut off from the network, all entries in its catalog expire after a few minutes. In that case, keep the last
        // known nodes instead of showing an empty network.
        var presentIds = observations.Select(static observation => observation.Entry.Id).ToHashSet();
        var isIsolated = _nodes.Values.All(static node => node.View.State == NodeState.Unresponsive);
        foreach (var removedNode in _nodes.Values.Where(node => !isIsolated && !presentIds.Contains(node.Id)).OrderBy(static node => node.Id).ToList())
        {
            _nodes.Remove(removedNode.Id);

            // Forgotten means that the node's catalog entry has expired, and Left that the node has shut down gracefully.
            var kind = removedNode.View.State == NodeState.Unresponsive ? NodeEventKind.Forgotten : NodeEventKind.Left;
            if (!builder.HasLeft(removedNode, _events)) // no node has reported the departure yet
                _events.Add(localId, new NodeEvent(kind, removedNode.Id), now);
        }

        foreach (var id in _samples.Keys.Where(id => id != localId && !_nodes.ContainsKey(id)).ToList())
            _samples.Remove(id);
        if (_nodeNames.Count <= MaxNames)
            return;
        foreach (var id in _nodeNames.Keys.Where(id => id != localId && !_nodes.ContainsKey(id) && !_events.Mentions(id)).ToList())
            _nodeNames.Remove(id);
    }

    private NodeSamples GetOrAddSamples(PeerId peer) => _samples.TryGetValue(peer, out var samples) ? samples : _samples[peer] = new NodeSamples();

    /// <summary>Stores a name that another node has reported, unless the name is already known.</summary>
    private void AddReportedName(PeerId peer, string name)
    {
        if (name.Length > 0)
            _nodeNames.TryAdd(peer, name);
    }
}
