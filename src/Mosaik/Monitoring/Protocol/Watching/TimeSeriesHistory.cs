namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The last ten minutes of the dashboard's time series, with one point every 5 s.</summary>
internal sealed class TimeSeriesHistory
{
    public const int MaxPoints = 120;

    public static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(5);

    private Dictionary<string, Queue<double?>> _series = new(StringComparer.Ordinal);
    private TimeSpan? _lastSampleAt;

    /// <summary>
    /// Appends a point to each series if the sampling interval has elapsed. Drops the series of nodes, groups and streams that no longer
    /// exist.
    /// </summary>
    public void Add(NetworkOverview overview, TimeSpan now)
    {
        // The first sample waits until the initial discovery and polling are complete.
        var isDue = _lastSampleAt is { } previous ? now - previous >= SampleInterval : overview.IsSettled;
        if (!isDue)
            return;
        // Advance by exactly one interval to avoid drift, unless a whole sample was missed.
        _lastSampleAt = _lastSampleAt is { } last && now - last < 2 * SampleInterval ? last + SampleInterval : now;
        var newSeries = new Dictionary<string, Queue<double?>>(StringComparer.Ordinal);
        foreach (var (key, value) in GetCurrentValues(overview))
        {
            if (value is null && !_series.ContainsKey(key))
                continue; // most tables of a large database never get a value
            var series = newSeries[key] = _series.GetValueOrDefault(key) ?? [];
            series.Enqueue(value);
            if (series.Count > MaxPoints)
                series.Dequeue();
        }

        _series = newSeries;
    }

    /// <summary>Returns the series that have at least one value, oldest value first.</summary>
    public IReadOnlyList<(string Key, double?[] Values)> Read() =>
        [.. _series.Where(static series => series.Value.Any(static value => value is not null)).Select(static series => (series.Key, series.Value.ToArray()))];

    /// <summary>
    /// Returns the current value of each series. The dashboard's JavaScript appends further points in the browser, so the script must use
    /// the same keys and calculations.
    /// </summary>
    private static (string Key, double? Value)[] GetCurrentValues(NetworkOverview overview) =>
    [
        ("up", overview.Nodes.Count(static node => node.State is NodeState.Up or NodeState.UpWithoutStatus)),
        ("writes", overview.Groups.Sum(static group => group.Rate)),
        ("items", overview.Streams.Sum(static stream => stream.Rate)),
        ("slow", overview.Groups.Where(static group => group.Rate > 0).Max(static group => group.WriteLatency?.TotalMilliseconds)),
        ("enqueued", overview.Groups.Sum(static group => group.Queue?.ConsumerGroups.Sum(static jobs => jobs.EnqueuedPerSecond))),
        ("completed", overview.Groups.Sum(static group => group.Queue?.ConsumerGroups.Sum(static jobs => jobs.CompletedPerSecond))),
        ("failed", overview.Groups.Sum(static group => group.Queue?.ConsumerGroups.Sum(static jobs => jobs.FailedPerSecond))),
        ("waiting", overview.Groups.Sum(static group => group.Queue?.ConsumerGroups.Sum(static jobs => (double)jobs.Waiting))),
        .. overview.Nodes.Select(static node => ($"n{node.Id:S}", node.CpuPercent)),
        .. overview.Groups.Select(static group => ($"g{group.Id:S}", group.Rate)),
        .. overview.Streams.Select(static stream => ($"s{stream.Id:S}", stream.Rate)),
        .. overview.Functions.SelectMany(static function => new (string, double?)[]
        {
            ($"calls{function.Id:S}", function.CallRate), ($"failures{function.Id:S}", function.FailureRate),
            ($"p50{function.Id:S}", function.Activity.GetPercentile(50)?.TotalMilliseconds), ($"p99{function.Id:S}", function.Activity.GetPercentile(99)?.TotalMilliseconds),
        }),
        .. from @group in overview.Groups
           from table in @group.NamedSchema.Where(static item => !item.Details.IsIndex).Select(static item => (item.Details.Id, Suffix: "/" + item.Details.IdText)).Prepend((Id: 0UL, Suffix: ""))
           let activity = @group.TableActivity.GetValueOrDefault(table.Id)
           from series in new (string, double?)[] { ($"commits{@group.Id:S}{table.Suffix}", activity?.WriteRate), ($"conflicts{@group.Id:S}{table.Suffix}", activity?.ConflictRate) }
           select series,
    ];
}
