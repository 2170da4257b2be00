using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Collects the recent events of a whole network. Reports of the same event from several nodes are merged.</summary>
/// <param name="self">The local node.</param>
internal sealed class EventAggregator(PeerId self)
{
    private const int MaxReporters = 256;

    private static readonly TimeSpan MergeWindow = TimeSpan.FromSeconds(10);

    /// <summary>The merge window for outages is longer, because some nodes detect an outage only when their connection times out.</summary>
    private static readonly TimeSpan OutageMergeWindow = TimeSpan.FromSeconds(40);

    private readonly List<Entry> _entries = []; // the oldest first
    private long _lastNumber;

    public void Add(PeerId reporter, NodeEvent item, TimeSpan at)
    {
        if (!Enum.IsDefined(item.Kind))
            return; // an unknown event kind from a newer Mosaik version
        if (item.Kind is NodeEventKind.GroupEnded or NodeEventKind.IdentityShared or NodeEventKind.IdentityFree)
            item = item with { Peer = reporter };
        if (_entries.FindLast(entry => IsSame(entry, item, at)) is { } same)
        {
            if (same.Reporters.Count < MaxReporters && !same.Reporters.Contains(reporter))
                same.Reporters.Add(reporter);
            same.Data = same.Data with { Number = Math.Max(same.Data.Number, item.Number), OtherPeer = same.Data.OtherPeer ?? item.OtherPeer };
            return;
        }

        _entries.Insert(_entries.FindLastIndex(entry => entry.At <= at) + 1, new Entry(++_lastNumber, at, [reporter]) { Data = item });
        if (_entries.Count > NodeEventLog.Capacity)
            _entries.RemoveAt(_entries.Count(IsRoutine) > NodeEventLog.Capacity / 2 ? _entries.FindIndex(IsRoutine) : 0);
    }

    public bool Mentions(PeerId peer) => _entries.Exists(entry => entry.Data.Peer == peer || entry.Data.OtherPeer == peer || entry.Reporters.Contains(peer));

    public TimeSpan? LastOf(NodeEventKind kind, PeerId peer) => _entries.FindLast(entry => entry.Data.Kind == kind && entry.Data.Peer == peer)?.At;

    /// <summary>
    /// Returns the formatted events, newest first. Events about the local node are omitted unless the local node is part of the overview.
    /// </summary>
    public List<EventView> Read(NetworkOverview overview, DateTimeOffset epoch)
    {
        var isShown = overview.Nodes.Any(node => node.Id == self);
        var all = _entries.Where(entry => isShown || entry.Data.Peer != self).Reverse()
            .Select(entry => new EventView(entry.Number, epoch + entry.At, entry.Data, [.. entry.Reporters])).ToList();
        var (formatter, departures) = (new EventFormatter(overview, all, self), all.Where(static item => NodeEventLog.IsTransientDeparture(item.Data)).ToLookup(static item => item.Data.Peer));
        return all.ConvertAll(item => formatter.Format([item]) with
        {
            IsTransient = item.Data.Kind <= NodeEventKind.Back && departures[item.Data.Peer].Any(end => (end.At - item.At).Duration() < OutageMergeWindow),
        });
    }

    /// <summary>Combines events that differ only in their group or stream.</summary>
    public List<EventView> Merge(NetworkOverview overview)
    {
        var runs = new List<List<EventView>>();
        foreach (var item in overview.Events.Reverse())
        {
            if (item.Data.Subject is not null && runs.FindLast(run => IsSimilar(run[0], item)) is { } similar && !similar.Exists(other => other.Data.Subject == item.Data.Subject))
                similar.Add(item);
            else
                runs.Add([item]);
        }

        var formatter = new EventFormatter(overview, overview.Events, self);
        return [.. runs.Select(run => run.Count == 1 ? run[0] : formatter.Format(run)).Reverse()];
    }

    private static bool IsSimilar(EventView first, EventView later) =>
        first.Data.Kind == later.Data.Kind && later.At - first.At <= MergeWindow && (first.Data.Peer, first.Data.Number, first.Level) == (later.Data.Peer, later.Data.Number, later.Level)
        && first.Reason == later.Reason;

    private static bool IsRoutine(Entry entry) => NodeEventLog.IsRoutine(entry.Data);

    private bool IsSame(Entry entry, NodeEvent item, TimeSpan at)
    {
        if (entry.Data.Kind != item.Kind || entry.Data.Peer != item.Peer || entry.Data.Subject != item.Subject
            || (entry.At - at).Duration() > (item.Kind == NodeEventKind.Silent ? OutageMergeWindow : MergeWindow))
            return false;

        // Do not merge two reports if the opposite event occurred between them, such as a departure between two joins.
        var opposite = item.Kind switch
        {
            NodeEventKind.Silent => NodeEventKind.Back,
            NodeEventKind.Back => NodeEventKind.Silent,
            NodeEventKind.Relayed => NodeEventKind.Direct,
            NodeEventKind.Direct => NodeEventKind.Relayed,
            NodeEventKind.Joined => NodeEventKind.Left,
            NodeEventKind.Left => NodeEventKind.Joined,
            _ => default,
        };
        return !_entries.Exists(other => other.Data.Kind == opposite && other.Data.Peer == item.Peer && other.At > entry.At && other.At <= at);
    }

    private sealed record Entry(long Number, TimeSpan At, List<PeerId> Reporters)
    {
        public required NodeEvent Data { get; set; }
    }
}
