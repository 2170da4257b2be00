using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>The instruments <c>mosaik.collections.*</c> of one collection. Also logs its snapshot transfers.</summary>
internal sealed class CollectionMetrics : ISyncWatch
{
    private readonly GuardedGauge _size;
    private readonly GuardedCounter _served;
    private readonly GuardedCounter _sessions;
    private readonly GuardedCounter _bytes;
    private readonly GuardedCounter _merged;
    private readonly GuardedCounter _contested;
    private readonly GuardedCounter? _expired;
    private readonly GuardedCounter? _conflicts;
    private readonly GuardedHistogram _duration;
    private readonly ILogger _logger;
    private TagList _labels;
    private GroupId _group;

    public CollectionMetrics(Meter meter, ILogger logger, NetworkId network, GroupId group, string kind, string? name = null)
    {
        (_logger, _group) = (logger, group);
        _labels = new TagList { { "network", network.ToString("S", null) }, { "group", group.ToString("S", null) }, { "name", name ?? "" } };
        _size = meter.CreateGauge<long>($"mosaik.collections.{kind}.size", null, "Number of items in the collection.");
        _served = meter.CreateCounter<long>("mosaik.collections.syncs.started", null, "Snapshots offered to other members.");
        _sessions = meter.CreateCounter<long>(
            "mosaik.collections.sync.sessions", null, "Times this node fell behind and requested a snapshot.");
        _bytes = meter.CreateCounter<long>(
            "mosaik.collections.sync.bytes", "By", "Size of the items received in snapshots.");
        _merged = meter.CreateCounter<long>(
            "mosaik.collections.merged", null, "Changes from this side of a network partition that were merged.");
        _contested = meter.CreateCounter<long>(
            "mosaik.collections.contested", null, "Changes discarded after a network partition because of a conflict.");
        _duration = meter.CreateHistogram(
            "mosaik.collections.sync.duration", "s", "Time to fetch a snapshot.", tags: null, GuardedHistogram.Seconds);
        GuardedCounter.Begin(_labels, _served, _sessions, _bytes, _merged, _contested);
        if (kind != Protocol.CollectionKind.Table.Name)
            return;
        GuardedCounter expired = meter.CreateCounter<long>("mosaik.collections.table.expired", null, "Rows that expired on this replica.");
        GuardedCounter conflicts = meter.CreateCounter<long>(
            "mosaik.collections.table.conflicts", null, "Attempts of this node's transactions that were rejected because of a conflict.");
        GuardedCounter.Begin(_labels, expired, conflicts);
        (_expired, _conflicts) = (expired, conflicts);
    }

    /// <summary>Updates the group label, because the node may have joined the collection under another id.</summary>
    public void Follow(GroupId group)
    {
        if (group != _group)
            (_group, _labels[1]) = (group, new("group", group.ToString("S", null)));
    }

    public void Size(int items) => _size.Record(items, _labels);

    public void Expired(long rows) => _expired?.Add(rows, _labels);

    /// <summary>Counts a rejected transaction attempt.</summary>
    public void Conflicted() => _conflicts?.Add(1, _labels);

    /// <summary>Counts the changes that a finished merge has kept and discarded.</summary>
    public void Merged(int merged, int contested)
    {
        _merged.Add(merged, _labels);
        _contested.Add(contested, _labels);
    }

    /// <inheritdoc/>
    public void Offered() => _served.Add(1, _labels);

    /// <inheritdoc/>
    public void Began() => _sessions.Add(1, _labels);

    /// <inheritdoc/>
    public void Received(long bytes) => _bytes.Add(bytes, _labels);

    /// <inheritdoc/>
    public void Contradicted() => CollectionsLog.Contradicted(_logger, _group);

    /// <inheritdoc/>
    public void Installed(TimeSpan duration, int items)
    {
        _duration.Record(duration.TotalSeconds, _labels);
        CollectionsLog.Installed(_logger, _group, items, duration);
    }
}
