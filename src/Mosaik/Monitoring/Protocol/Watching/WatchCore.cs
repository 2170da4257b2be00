using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Builds network overviews from discovery data and status reports (docs/protocol/figures.md). It retains names, events and time series
/// between overviews.
/// </summary>
/// <param name="network">The network.</param>
/// <param name="self">The local node.</param>
/// <param name="selfName">The local node's name.</param>
/// <param name="givenNames">
/// User-supplied names of streams, collections or tags. A name is shown instead of the matching id if no node reports a name for that id.
/// </param>
internal sealed class WatchCore(NetworkId network, PeerId self, string selfName, IEnumerable<string> givenNames)
{
    private const int MaxNames = 4096;

    /// <summary>Discovery is considered complete after this time without a new node.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(1);

    /// <summary>If the wall clock and the monotonic uptime diverge by more than this, the wall clock is assumed to have jumped.</summary>
    private static readonly TimeSpan MaxClockDrift = TimeSpan.FromSeconds(2);

    private readonly Dictionary<UniqueId, string> _givenNames = givenNames.DistinctBy(UniqueId.From).ToDictionary(UniqueId.From, SettingText.Visible);
    private readonly Dictionary<PeerId, ObservedNode> _listed = [];
    private readonly Dictionary<PeerId, NodeSamples> _samples = [];
    private readonly Dictionary<PeerId, string> _names = [];
    private readonly EventAggregator _events = new(self);
    private readonly GroupViewBuilder _groups = new();
    private NetworkOverview? _last;
    private DateTimeOffset _epoch;
    private TimeSpan _lastAdded;
    private int _lastNumber;

    public TimeSeriesHistory History { get; } = new();

    public ulong LastEventOf(PeerId peer) => _samples.GetValueOrDefault(peer)?.LastEvent ?? 0;

    /// <summary>Records a status report of a peer or of the local node.</summary>
    public void OnReport(NodeFigures report, TimeSpan now)
    {
        SamplesOf(report.Peer).Add(report, now);
        if (report.Name.Length > 0)
            _names[report.Peer] = report.Name;
        foreach (var probe in report.Details?.Probes ?? [])
            AddReportedName(probe.Peer, probe.Name);
        foreach (var item in report.Details?.Events ?? [])
        {
            if (item.Peer is { } peer)
                AddReportedName(peer, item.PeerName);
            _events.Add(report.Peer, item, item.At < report.Uptime ? now - (report.Uptime - item.At) : now);
        }
    }

    /// <summary>Builds the current overview.</summary>
    /// <param name="observations">The nodes in the catalog, and the local node if it should be shown.</param>
    /// <param name="now">The local node's uptime.</param>
    /// <param name="clock">The wall-clock time.</param>
    /// <param name="catalogs">
    /// The peer catalogs of other nodes. Available only if the local node is an observer, which reads those catalogs without joining the
    /// network.
    /// </param>
    public NetworkOverview BuildOverview(IReadOnlyList<PeerObservation> observations, TimeSpan now, DateTimeOffset clock, IReadOnlyList<RemoteCatalog>? catalogs = null)
    {
        if (_last is null || (clock - now - _epoch).Duration() > MaxClockDrift)
            _epoch = clock - now;
        var builder = new NodeViewBuilder(_epoch, now, _givenNames);
        UpdateNodes(observations, builder, now);
        foreach (var (_, voter) in _listed.Values.OrderBy(static node => node.Id).SelectMany(static node => node.Current?.Status.Details?.AbsentVoters ?? []))
            AddReportedName(voter.Member.PeerId, voter.Name ?? "");
        var nodes = builder.Nodes([.. _listed.Values.OrderBy(static node => node.Id)], _names, _events);
        var names = new Dictionary<PeerId, string>(_names);
        foreach (var node in nodes)
            names[node.Id] = node.View.Name;
        var paths = builder.Paths(nodes);
        var reports = nodes.Where(node => node.Id != self).Select(static node => node.Current).Append(SamplesOf(self).Newest).OfType<Sample>();
        var overview = new NetworkOverview(network, _epoch + now)
        {
            WatcherName = selfName,
            Nodes = [.. nodes.Select(static node => node.View)],
            Paths = paths,
            Streams = StreamViewBuilder.Build(nodes, builder),
            Groups = _groups.Build(nodes, paths, builder),
            Faults = ConfigurationViewBuilder.Faults(reports, builder),
            Conflicts = [.. nodes.SelectMany(static node => node.Current?.Status.Details?.Conflicts.Where(report => report.Node == node.Id) ?? [])],
            Suspensions = ConfigurationViewBuilder.Suspensions(nodes, builder),
            Clusters = ConfigurationViewBuilder.Clusters(nodes, catalogs ?? [], now),
            NameOf = id => names.GetValueOrDefault(id) ?? id.ToString("S", null),
            GivenNames = _givenNames,
            IsSettled = nodes.Count > 0 && now - _lastAdded >= SettleTime && nodes.TrueForAll(IsSettled),
        };
        var events = _events.Read(overview, _epoch);
        overview = overview with { Events = events.FindAll(static item => !item.IsTransient), TransientEvents = events.FindAll(static item => item.IsTransient) };
        overview = overview with { MergedEvents = _events.Merge(overview), Health = HealthAnalyzer.Analyze(overview).WithStartTimesFrom(_last?.Health) };
        var lastProblem = overview.Events.FirstOrDefault(static item => item.Level > Level.Healthy)?.At;
        var healthySince = overview.Health.Level > Level.Healthy ? overview.At : _last?.HealthySince;
        _last = overview with { HealthySince = healthySince is null || lastProblem > healthySince ? lastProblem : healthySince };
        History.Add(_last, now);
        return _last;
    }

    private bool IsSettled(ObservedNode node) => node.View.State switch
    {
        NodeState.Unknown => node.PeerObservation.Reachability is null,
        NodeState.Up => node.Samples.All.Count > 1
            && node.Current?.Status.Details?.Probes.Any(c => c.State == PeerProbeState.Pending && _listed.ContainsKey(c.Peer)) != true,
        _ => true,
    };

    private void UpdateNodes(IReadOnlyList<PeerObservation> observations, NodeViewBuilder builder, TimeSpan now)
    {
        foreach (var observation in observations)
        {
            var (id, samples) = (observation.Entry.Id, SamplesOf(observation.Entry.Id));
            var isKnown = _listed.TryGetValue(id, out var before);
            if (!isKnown)
                _lastAdded = now;
            else if (before?.Entry.StartedAt != observation.Entry.StartedAt)
                samples.Clear();
            _listed[id] = new ObservedNode(observation, samples, new NodeView(id, "", builder.StateOf(observation, samples)) { Number = before?.View.Number ?? ++_lastNumber });
        }

        // If the local node is cut off from the network, all entries in its catalog expire after a few minutes. In that case, keep the last
        // known nodes instead of showing an empty network.
        var present = observations.Select(static observation => observation.Entry.Id).ToHashSet();
        var isIsolated = _listed.Values.All(static node => node.View.State == NodeState.Unresponsive);
        foreach (var gone in _listed.Values.Where(node => !isIsolated && !present.Contains(node.Id)).OrderBy(static node => node.Id).ToList())
        {
            _listed.Remove(gone.Id);
            if (!builder.HasLeft(gone, _events))
                _events.Add(self, new NodeEvent(gone.View.State == NodeState.Unresponsive ? NodeEventKind.Forgotten : NodeEventKind.Left, gone.Id), now);
        }

        foreach (var id in _samples.Keys.Where(id => id != self && !_listed.ContainsKey(id)).ToList())
            _samples.Remove(id);
        if (_names.Count <= MaxNames)
            return;
        foreach (var id in _names.Keys.Where(id => id != self && !_listed.ContainsKey(id) && !_events.Mentions(id)).ToList())
            _names.Remove(id);
    }

    private NodeSamples SamplesOf(PeerId peer) => _samples.TryGetValue(peer, out var samples) ? samples : _samples[peer] = new NodeSamples();

    /// <summary>Stores a name that another node has reported, unless the name is already known.</summary>
    private void AddReportedName(PeerId peer, string name)
    {
        if (name.Length > 0)
            _names.TryAdd(peer, name);
    }
}
