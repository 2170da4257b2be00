using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The most recent status reports (<see cref="NodeFigures"/>) of one node. A sample is a report with its time of arrival.</summary>
internal sealed class NodeSamples
{
    /// <summary>The number of reports over which rates are computed.</summary>
    private const int MaxSamples = 5;

    private readonly List<StatusSample> _samples = [];

    /// <summary>The samples, oldest first.</summary>
    public IReadOnlyList<StatusSample> All => _samples;

    /// <summary>The latest sample, or null if the node has sent no report.</summary>
    public StatusSample? Newest => _samples is [.., var last] ? last : null;

    /// <summary>The next status request asks for the events after this sequence number. It is 0 after the node has restarted.</summary>
    public ulong LastEventSequence { get; private set; }

    public void Add(NodeFigures report, TimeSpan receivedAt)
    {
        if (report.Uptime < Newest?.Report.Uptime)
        {
            Clear(); // the node has restarted, so its counters and event sequence numbers were reset
        }
        else if (report.Details?.Events is [.., var last])
        {
            LastEventSequence = last.Sequence;
        }

        if (_samples.Count == MaxSamples)
            _samples.RemoveAt(0);
        _samples.Add(new StatusSample(report, receivedAt));
    }

    /// <summary>Discards the samples after the node has restarted.</summary>
    public void Clear()
    {
        _samples.Clear();
        LastEventSequence = 0;
    }

    /// <summary>Returns a counter's increase per second, or null if it is not known yet.</summary>
    public double? GetRate(Func<StatusSample, double?> counter)
    {
        if (_samples is not [var first, .., var last] || counter(first) is not { } firstValue || counter(last) is not { } lastValue)
            return null;
        var seconds = (last.Report.Uptime - first.Report.Uptime).TotalSeconds;
        return seconds > 0 && lastValue >= firstValue ? (lastValue - firstValue) / seconds : null;
    }
}

/// <summary>A status report and the time at which it was received.</summary>
/// <remarks>The lists of details and configurations have the same order as the report's groups and streams, so they share one index.</remarks>
internal sealed class StatusSample(NodeFigures report, TimeSpan receivedAt)
{
    private Dictionary<GroupId, int>? _groupIndexes;
    private Dictionary<(StreamId, bool), int>? _streamIndexes;

    public NodeFigures Report => report;

    public TimeSpan ReceivedAt => receivedAt;

    public GroupFigures? FindGroup(GroupId id) => report.Groups.ElementAtOrDefault(IndexOf(id));

    public GroupDetails? FindDetails(GroupId id) => report.Details?.Groups.ElementAtOrDefault(IndexOf(id));

    public GroupConfiguration? FindConfiguration(GroupId id) => report.Details?.Configuration?.Groups.ElementAtOrDefault(IndexOf(id));

    public StreamFigures? FindStream(StreamId id, bool isProducer) => report.Streams.ElementAtOrDefault(IndexOf(id, isProducer));

    public StreamDetails? FindDetails(StreamId id, bool isProducer) => report.Details?.Streams.ElementAtOrDefault(IndexOf(id, isProducer));

    private static Dictionary<TKey, int> BuildIndex<TKey>(IEnumerable<TKey> keys)
        where TKey : notnull => keys.Index().DistinctBy(static key => key.Item).ToDictionary(static key => key.Item, static key => key.Index);

    private int IndexOf(GroupId id) => (_groupIndexes ??= BuildIndex(report.Groups.Select(static g => g.Id))).GetValueOrDefault(id, -1);

    private int IndexOf(StreamId id, bool isProducer) =>
        (_streamIndexes ??= BuildIndex(report.Streams.Select(static s => (s.Id, s.IsProducer)))).GetValueOrDefault((id, isProducer), -1);
}
