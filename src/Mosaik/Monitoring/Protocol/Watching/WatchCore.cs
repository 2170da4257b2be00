using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Builds network overviews from discovery data and status reports (docs/protocol/figures.md). It retains names, events and time series
/// between overviews.
/// </summary>
/// <param name="network">The network.</param>
/// <param name="self">The local node.</param>
/// <param name="selfName">The local node's name.</param>
/// <param name="texts">Names that the user has supplied, to label ids whose names no node reports.</param>
internal sealed class WatchCore(NetworkId network, PeerId self, string selfName, IEnumerable<string> texts)
{
    private const int MaxNames = 4096;

    /// <summary>Discovery is considered complete after this time without a new node.</summary>
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(1);

    /// <summary>A larger difference between the wall clock and the elapsed uptime means that the clock has jumped.</summary>
    private static readonly TimeSpan Drift = TimeSpan.FromSeconds(2);

    private readonly Dictionary<UniqueId, string> _given = texts.DistinctBy(UniqueId.From).ToDictionary(UniqueId.From, SettingText.Visible);
    private readonly Dictionary<PeerId, Seen> _listed = [];
    private readonly Dictionary<PeerId, NodeSamples> _samples = [];
    private readonly Dictionary<PeerId, string> _names = [];
    private readonly EventBook _events = new(self);
    private readonly GroupPainter _groups = new();
    private Picture? _last;
    private DateTimeOffset _epoch;
    private TimeSpan _lastAdded;
    private int _numbers;

    public History History { get; } = new();

    /// <summary>Returns the sequence number of the last event that a node has reported.</summary>
    public ulong LastEventOf(PeerId peer) => _samples.GetValueOrDefault(peer)?.LastEvent ?? 0;

    /// <summary>Records a status report of a peer or of the local node.</summary>
    public void OnFigures(NodeFigures figures, TimeSpan now)
    {
        SamplesOf(figures.Peer).Add(figures, now);
        if (figures.Name.Length > 0)
            _names[figures.Peer] = figures.Name;
        foreach (var contact in figures.Details?.Contacts ?? [])
            Hear(contact.Peer, contact.Name);
        foreach (var item in figures.Details?.Events ?? [])
        {
            if (item.Peer is { } peer)
                Hear(peer, item.PeerName);
            _events.Add(figures.Peer, item, item.At < figures.Uptime ? now - (figures.Uptime - item.At) : now);
        }
    }

    /// <summary>Builds the current overview.</summary>
    /// <param name="sightings">The nodes in the catalog, and the local node if it should be shown.</param>
    /// <param name="now">The local node's uptime.</param>
    /// <param name="clock">The wall-clock time.</param>
    /// <param name="catalogs">The catalogs of other nodes, if the watcher is an observer.</param>
    public Picture Look(IReadOnlyList<Sighting> sightings, TimeSpan now, DateTimeOffset clock, IReadOnlyList<RemoteCatalog>? catalogs = null)
    {
        if (_last is null || (clock - now - _epoch).Duration() > Drift)
            _epoch = clock - now;
        var painter = new Painter(_epoch, now, _given);
        List(sightings, painter, now);
        foreach (var (_, voter) in _listed.Values.OrderBy(static node => node.Id).SelectMany(static node => node.Current?.Figures.Details?.AbsentVoters ?? []))
            Hear(voter.Member.PeerId, voter.Name ?? "");
        var nodes = painter.Nodes([.. _listed.Values.OrderBy(static node => node.Id)], _names, _events);
        var names = new Dictionary<PeerId, string>(_names);
        foreach (var node in nodes)
            names[node.Id] = node.View.Name;
        var paths = painter.Paths(nodes);
        var reports = nodes.Where(node => node.Id != self).Select(static node => node.Current).Append(SamplesOf(self).Newest).OfType<Sample>();
        var picture = new Picture(network, _epoch + now)
        {
            SeenFrom = selfName,
            Nodes = [.. nodes.Select(static node => node.View)],
            Paths = paths,
            Streams = StreamPainter.Paint(nodes, painter),
            Groups = _groups.Paint(nodes, paths, painter),
            Faults = ConfigurationPainter.Faults(reports, painter),
            Conflicts = [.. nodes.SelectMany(static node => node.Current?.Figures.Details?.Conflicts.Where(report => report.Node == node.Id) ?? [])],
            Suspensions = ConfigurationPainter.Suspensions(nodes, painter),
            Clusters = ConfigurationPainter.Clusters(nodes, catalogs ?? [], now),
            NameOf = id => names.GetValueOrDefault(id) ?? id.ToString("S", null),
            GivenNames = _given,
            IsSettled = nodes.Count > 0 && now - _lastAdded >= Quiet && nodes.TrueForAll(IsSettled),
        };
        var events = _events.Read(picture, _epoch);
        picture = picture with { Events = events.FindAll(static item => !item.IsOfVisit), Visits = events.FindAll(static item => item.IsOfVisit) };
        picture = picture with { Digest = _events.Merge(picture), Verdict = Judge.Of(picture).After(_last?.Verdict) };
        var lastTrouble = picture.Events.FirstOrDefault(static item => item.Level > Level.Well)?.At;
        var quietSince = picture.Verdict.Level > Level.Well ? picture.At : _last?.QuietSince;
        _last = picture with { QuietSince = quietSince is null || lastTrouble > quietSince ? lastTrouble : quietSince };
        History.Add(_last, now);
        return _last;
    }

    private bool IsSettled(Seen node) => node.View.State switch
    {
        NodeState.Unknown => node.Sighting.Reach is null,
        NodeState.Up => node.Samples.All.Count > 1
            && node.Current?.Figures.Details?.Contacts.Any(c => c.State == ContactState.Asked && _listed.ContainsKey(c.Peer)) != true,
        _ => true,
    };

    private void List(IReadOnlyList<Sighting> sightings, Painter painter, TimeSpan now)
    {
        foreach (var sighting in sightings)
        {
            var (id, samples) = (sighting.Entry.Id, SamplesOf(sighting.Entry.Id));
            var isKnown = _listed.TryGetValue(id, out var before);
            if (!isKnown)
                _lastAdded = now;
            else if (before?.Entry.StartedAt != sighting.Entry.StartedAt)
                samples.Clear();
            _listed[id] = new Seen(sighting, samples, new NodeView(id, "", painter.StateOf(sighting, samples)) { Number = before?.View.Number ?? ++_numbers });
        }

        // An isolated watcher's catalog empties after a few minutes. Keep the last known nodes instead of showing an empty network.
        var present = sightings.Select(static sighting => sighting.Entry.Id).ToHashSet();
        var isCutOff = _listed.Values.All(static node => node.View.State == NodeState.Silent);
        foreach (var gone in _listed.Values.Where(node => !isCutOff && !present.Contains(node.Id)).OrderBy(static node => node.Id).ToList())
        {
            _listed.Remove(gone.Id);
            if (!painter.HasLeft(gone, _events))
                _events.Add(self, new Happening(gone.View.State == NodeState.Silent ? HappeningKind.Forgotten : HappeningKind.Left, gone.Id), now);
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
    private void Hear(PeerId peer, string name)
    {
        if (name.Length > 0)
            _names.TryAdd(peer, name);
    }
}
