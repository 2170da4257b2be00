using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Collects the recent events of a whole network, and merges the reports that several nodes (the reporters) send for the same event. An
/// event's <c>Peer</c> is the node that it concerns. The kind <c>Silent</c> starts a peer's outage, and <c>Back</c> ends it.
/// </summary>
internal sealed class EventAggregator(PeerId localId)
{
    private const int MaxReporters = 256;

    private static readonly TimeSpan MergeWindow = TimeSpan.FromSeconds(10);

    /// <summary>The merge window for outages is longer, because some nodes detect an outage only when their connection times out.</summary>
    private static readonly TimeSpan OutageMergeWindow = TimeSpan.FromSeconds(40);

    private readonly List<Entry> _entries = []; // oldest first; all TimeSpan times are the local node's uptime
    private long _lastSequenceNumber;

    /// <summary>Returns when a node last returned from an outage, according to the result of <see cref="Read"/>.</summary>
    public static DateTimeOffset? FindLastOutageEnd(IEnumerable<EventView> events)
    {
        HashSet<PeerId?> silentPeers = [];
        DateTimeOffset? endedAt = null;
        foreach (var item in events.Reverse())
        {
            if (item is { Data.Kind: NodeEventKind.Silent, IsTransient: false })
                silentPeers.Add(item.Data.Peer);
            else if (item.Data.Kind is NodeEventKind.Back or NodeEventKind.Joined && silentPeers.Remove(item.Data.Peer))
                endedAt = item.At;
        }

        return endedAt;
    }

    public void Add(PeerId reporter, NodeEvent item, TimeSpan time)
    {
        if (!Enum.IsDefined(item.Kind))
            return; // an unknown event kind from a newer Mosaik version
        if (item.Kind is NodeEventKind.GroupEnded or NodeEventKind.IdentityShared or NodeEventKind.IdentityFree)
            item = item with { Peer = reporter }; // these events concern the reporter itself
        if (_entries.FindLast(entry => IsSameEvent(entry, item, time)) is { } existingEntry)
        {
            if (existingEntry.Reporters.Count < MaxReporters && !existingEntry.Reporters.Contains(reporter))
                existingEntry.Reporters.Add(reporter);

            // Reports of one event can differ in their details. Keep the highest number, and the first OtherPeer (such as a former leader).
            var known = existingEntry.Data;
            existingEntry.LastReportedAt = TimeMath.Max(existingEntry.LastReportedAt, time);
            existingEntry.Data = known with { Number = Math.Max(known.Number, item.Number), OtherPeer = known.OtherPeer ?? item.OtherPeer };
            return;
        }

        var index = _entries.FindLastIndex(entry => entry.At <= time) + 1;
        _entries.Insert(index, new Entry(++_lastSequenceNumber, time, [reporter]) { Data = item });

        // Evict the oldest event. If routine events (joins, departures, elections) fill over half the list, evict the oldest of those.
        if (_entries.Count > NodeEventLog.Capacity)
        {
            var isMostlyRoutine = _entries.Count(IsRoutine) > NodeEventLog.Capacity / 2;
            _entries.RemoveAt(isMostlyRoutine ? _entries.FindIndex(IsRoutine) : 0);
        }
    }

    public bool Mentions(PeerId peer) =>
        _entries.Exists(entry => entry.Data.Peer == peer || entry.Data.OtherPeer == peer || entry.Reporters.Contains(peer));

    public TimeSpan? FindLastEventTime(NodeEventKind kind, PeerId peer, TimeSpan before) =>
        _entries.FindLast(entry => entry.Data.Kind == kind && entry.Data.Peer == peer && entry.At < before)?.At;

    /// <summary>Returns when a node last left. Two departures merge if the node ran too briefly in between for its join to be reported.</summary>
    public TimeSpan? FindLastDeparture(PeerId peer) =>
        _entries.Where(entry => entry.Data.Kind == NodeEventKind.Left && entry.Data.Peer == peer).Max(static entry => (TimeSpan?)entry.LastReportedAt);

    /// <summary>
    /// Returns the formatted events, newest first. Events about the local node are omitted unless the local node is part of the overview.
    /// <paramref name="epoch"/> is the wall-clock time at which the local node started.
    /// </summary>
    public List<EventView> Read(NetworkOverview overview, DateTimeOffset epoch)
    {
        var includesLocalNode = overview.Nodes.Any(node => node.Id == localId);
        var events = _entries.Where(entry => includesLocalNode || entry.Data.Peer != localId).Reverse()
            .Select(entry => new EventView(entry.SequenceNumber, epoch + entry.At, entry.Data, [.. entry.Reporters])).ToList();
        var formatter = new EventFormatter(overview, events, localId);
        var departures = events.Where(static item => NodeEventLog.IsTransientDeparture(item.Data)).ToLookup(static item => item.Data.Peer);
        return events.ConvertAll(item => formatter.Format([item]) with { IsTransient = IsTransient(item) });

        // Whether the event is the coming or going of a node that stayed for only seconds, such as a CLI command.
        bool IsTransient(EventView item) =>
            item.Data.Kind is NodeEventKind.Joined or NodeEventKind.Left or NodeEventKind.Forgotten or NodeEventKind.Silent or NodeEventKind.Back
            && departures[item.Data.Peer].Any(departure => (departure.At - item.At).Duration() < OutageMergeWindow);
    }

    /// <summary>Combines events that differ only in their group or stream.</summary>
    public List<EventView> CombineAcrossSubjects(NetworkOverview overview)
    {
        var eventGroups = new List<List<EventView>>();
        foreach (var item in overview.Events.Reverse())
        {
            var similarEvents = item.Data.Subject is null ? null : eventGroups.FindLast(eventGroup => IsSimilar(eventGroup[0], item));
            if (similarEvents is not null && !similarEvents.Exists(other => other.Data.Subject == item.Data.Subject))
                similarEvents.Add(item);
            else
                eventGroups.Add([item]);
        }

        var formatter = new EventFormatter(overview, overview.Events, localId);
        return [.. eventGroups.Select(eventGroup => eventGroup.Count == 1 ? eventGroup[0] : formatter.Format(eventGroup)).Reverse()];
    }

    private static bool IsSimilar(EventView first, EventView second) => second.At - first.At <= MergeWindow
        && (first.Data.Kind, first.Data.Peer, first.Data.Number) == (second.Data.Kind, second.Data.Peer, second.Data.Number)
        && (first.Level, first.Reason) == (second.Level, second.Reason);

    private static bool IsRoutine(Entry entry) => NodeEventLog.IsRoutine(entry.Data);

    private bool IsSameEvent(Entry entry, NodeEvent item, TimeSpan time)
    {
        var hasSameContent = entry.Data.Kind == item.Kind && entry.Data.Peer == item.Peer && entry.Data.Subject == item.Subject;
        var window = item.Kind == NodeEventKind.Silent ? OutageMergeWindow : MergeWindow;
        if (!hasSameContent || (entry.At - time).Duration() > window)
            return false;

        // Do not merge two reports if the opposite event occurred between them, such as a departure between two joins.
        var oppositeKind = item.Kind switch
        {
            NodeEventKind.Silent => NodeEventKind.Back,
            NodeEventKind.Back => NodeEventKind.Silent,
            NodeEventKind.Relayed => NodeEventKind.Direct,
            NodeEventKind.Direct => NodeEventKind.Relayed,
            NodeEventKind.Joined => NodeEventKind.Left,
            NodeEventKind.Left => NodeEventKind.Joined,
            _ => default, // not a defined kind, so no entry matches
        };
        var entriesInBetween = _entries.Where(other => other.At > entry.At && other.At <= time);
        return !entriesInBetween.Any(other => other.Data.Kind == oppositeKind && other.Data.Peer == item.Peer);
    }

    private sealed record Entry(long SequenceNumber, TimeSpan At, List<PeerId> Reporters)
    {
        public required NodeEvent Data { get; set; }

        /// <summary>The latest time that a merged report gives for the event.</summary>
        public TimeSpan LastReportedAt { get; set; } = At;
    }
}
