using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>Records the <c>mosaik.collections.*</c> metrics of one collection, and logs its snapshot transfers.</summary>
internal sealed class CollectionMetrics : ISnapshotSyncObserver
{
    private const int GroupLabelIndex = 1;

    private readonly GuardedGauge _size;
    private readonly GuardedCounter _offeredSnapshots;
    private readonly GuardedCounter _syncSessions;
    private readonly GuardedCounter _syncBytes;
    private readonly GuardedCounter _mergedChanges;
    private readonly GuardedCounter _mergeConflicts;
    private readonly GuardedHistogram _syncDuration;
    private readonly ILogger _logger;
    private TagList _labels;
    private GroupId _group;

    public CollectionMetrics(Meter meter, ILogger logger, NetworkId network, GroupId group, string kind, string? name = null)
    {
        _logger = logger;
        _group = group;
        _labels = new TagList { { "network", network.ToString("S", null) }, { "group", group.ToString("S", null) }, { "name", name ?? "" } };
        var kindName = kind == "depq" ? "priority_queue" : kind; // depq: double-ended priority queue
        _size = meter.CreateGauge<long>($"mosaik.collections.{kindName}.size", unit: null, "Number of items in the collection.");
        _offeredSnapshots = meter.CreateCounter<long>("mosaik.collections.syncs.started", null, "Snapshots offered to other members.");
        _syncSessions = meter.CreateCounter<long>("mosaik.collections.sync.sessions", null, "Times this node fell behind and requested a snapshot.");
        _syncBytes = meter.CreateCounter<long>("mosaik.collections.sync.bytes", "By", "Size of the items received in snapshots.");
        _mergedChanges = meter.CreateCounter<long>(
            "mosaik.collections.merged", null, "Changes from this side of a network partition that were merged.");
        _mergeConflicts = meter.CreateCounter<long>(
            "mosaik.collections.merge.conflicts", null, "Changes discarded after a network partition because of a conflict.");
        _syncDuration = meter.CreateHistogram(
            "mosaik.collections.sync.duration", "s", "Time to fetch a snapshot.", tags: null, GuardedHistogram.SecondsBuckets);
        GuardedCounter.Initialize(_labels, _offeredSnapshots, _syncSessions, _syncBytes, _mergedChanges, _mergeConflicts);
    }

    /// <summary>Registers an additional counter, and returns a function that increments it with this collection's labels.</summary>
    public Action<long> AddCounter(GuardedCounter counter)
    {
        GuardedCounter.Initialize(_labels, counter);
        return amount => counter.Add(amount, _labels);
    }

    /// <summary>Returns a function that records a duration in seconds with this collection's labels.</summary>
    public Action<TimeSpan> AddHistogram(GuardedHistogram histogram) => duration => histogram.Record(duration.TotalSeconds, _labels);

    /// <summary>Returns a function that records a gauge with this collection's labels, and with a value for one more label.</summary>
    public Action<string, long> AddGauge(GuardedGauge gauge, string label) => (labelValue, amount) =>
    {
        var labels = _labels;
        labels.Add(label, labelValue);
        gauge.Record(amount, labels);
    };

    /// <summary>Updates the group label. The group id can change after opening if the node joins an existing group with a different id.</summary>
    public void UpdateGroupId(GroupId group)
    {
        if (group == _group)
            return;
        _group = group;
        _labels[GroupLabelIndex] = new("group", group.ToString("S", null));
    }

    public void RecordSize(int items) => _size.Record(items, _labels);

    public void RecordMerge(int mergedCount, int conflictCount)
    {
        _mergedChanges.Add(mergedCount, _labels);
        _mergeConflicts.Add(conflictCount, _labels);
    }

    public void OnSnapshotOffered() => _offeredSnapshots.Add(1, _labels);

    public void OnCatchUpStarted() => _syncSessions.Add(1, _labels);

    public void OnChunkReceived(long bytes) => _syncBytes.Add(bytes, _labels);

    public void OnChunkMismatch() => CollectionsLog.SnapshotMismatch(_logger, _group);

    public void OnSnapshotInstalled(TimeSpan duration, int itemCount)
    {
        _syncDuration.Record(duration.TotalSeconds, _labels);
        CollectionsLog.SnapshotInstalled(_logger, _group, itemCount, duration);
    }
}
