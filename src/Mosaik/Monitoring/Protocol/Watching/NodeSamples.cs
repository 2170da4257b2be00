using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The most recent status reports of one node.</summary>
internal sealed class NodeSamples
{
    /// <summary>The number of reports over which rates are computed.</summary>
    private const int Kept = 5;

    private readonly List<Sample> _samples = [];

    /// <summary>The samples, oldest first.</summary>
    public IReadOnlyList<Sample> All => _samples;

    /// <summary>The latest sample, or null if the node has sent no report.</summary>
    public Sample? Newest => _samples is [.., var last] ? last : null;

    /// <summary>The sequence number of the last event that the node has reported.</summary>
    public ulong LastEvent { get; private set; }

    public void Add(NodeFigures figures, TimeSpan at)
    {
        if (figures.Uptime < Newest?.Figures.Uptime)
        {
            Clear(); // the node restarted, so the events were requested from the wrong sequence number
        }
        else if (figures.Details?.Events is [.., var last])
        {
            LastEvent = last.Serial;
        }

        if (_samples.Count == Kept)
            _samples.RemoveAt(0);
        _samples.Add(new Sample(figures, at));
    }

    /// <summary>Discards the samples after the node has restarted.</summary>
    public void Clear()
    {
        _samples.Clear();
        LastEvent = 0;
    }

    /// <summary>Returns a counter's increase per second, or null if it is not known yet.</summary>
    public double? RateOf(Func<Sample, double?> counter)
    {
        if (_samples is not [var first, .., var last] || counter(first) is not { } before || counter(last) is not { } after)
            return null;
        var seconds = (last.Figures.Uptime - first.Figures.Uptime).TotalSeconds;
        return seconds > 0 && after >= before ? (after - before) / seconds : null;
    }
}

/// <summary>A status report and the time at which it was received.</summary>
internal sealed class Sample(NodeFigures figures, TimeSpan at)
{
    private Dictionary<GroupId, int>? _groups;
    private Dictionary<(StreamId, bool), int>? _streams;

    public NodeFigures Figures => figures;

    public TimeSpan At => at;

    public GroupFigures? Group(GroupId id) => figures.Groups.ElementAtOrDefault(PlaceOf(id));

    public GroupDetails? DetailsOf(GroupId id) => figures.Details?.Groups.ElementAtOrDefault(PlaceOf(id));

    public GroupConfiguration? ConfigurationOf(GroupId id) => figures.Details?.Configuration?.Groups.ElementAtOrDefault(PlaceOf(id));

    public StreamFigures? Stream(StreamId id, bool isProducer) => figures.Streams.ElementAtOrDefault(PlaceOf(id, isProducer));

    public StreamDetails? DetailsOf(StreamId id, bool isProducer) => figures.Details?.Streams.ElementAtOrDefault(PlaceOf(id, isProducer));

    private static Dictionary<TKey, int> PlacesOf<TKey>(IEnumerable<TKey> keys)
        where TKey : notnull => keys.Index().DistinctBy(static key => key.Item).ToDictionary(static key => key.Item, static key => key.Index);

    private int PlaceOf(GroupId id) => (_groups ??= PlacesOf(figures.Groups.Select(static g => g.Id))).GetValueOrDefault(id, -1);

    private int PlaceOf(StreamId id, bool isProducer) =>
        (_streams ??= PlacesOf(figures.Streams.Select(static s => (s.Id, s.IsProducer)))).GetValueOrDefault((id, isProducer), -1);
}
