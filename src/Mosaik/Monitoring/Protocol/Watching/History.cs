namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The last ten minutes of the dashboard's time series, with one point every 5 s.</summary>
internal sealed class History
{
    public const int Points = 120;

    public static readonly TimeSpan Step = TimeSpan.FromSeconds(5);

    private Dictionary<string, Queue<double?>> _curves = new(StringComparer.Ordinal);
    private TimeSpan? _lastAt;

    /// <summary>Appends a point to each series if one is due. Drops the series of nodes, groups and streams that no longer exist.</summary>
    public void Add(Picture picture, TimeSpan now)
    {
        if (now - _lastAt < Step || (_lastAt is null && !picture.IsSettled))
            return;
        _lastAt = _lastAt is { } last && now - last < 2 * Step ? last + Step : now;
        var curves = new Dictionary<string, Queue<double?>>(StringComparer.Ordinal);
        foreach (var (key, value) in ValuesOf(picture))
        {
            var curve = curves[key] = _curves.GetValueOrDefault(key) ?? [];
            curve.Enqueue(value);
            if (curve.Count > Points)
                curve.Dequeue();
        }

        _curves = curves;
    }

    /// <summary>Returns the series that have at least one value, oldest value first.</summary>
    public IReadOnlyList<(string Key, double?[] Values)> Read() =>
        [.. _curves.Where(static curve => curve.Value.Any(static value => value is not null)).Select(static curve => (curve.Key, curve.Value.ToArray()))];

    /// <summary>The dashboard's script continues these series, so it must use the same keys and values.</summary>
    private static (string Key, double? Value)[] ValuesOf(Picture picture) =>
    [
        ("up", picture.Nodes.Count(static node => node.State is NodeState.Up or NodeState.Mute)),
        ("writes", picture.Groups.Sum(static group => group.Rate)),
        ("items", picture.Streams.Sum(static stream => stream.Rate)),
        ("slow", picture.Groups.Max(static group => group.WriteTime?.TotalMilliseconds)),
        .. picture.Nodes.Select(static node => ($"n{node.Id:S}", node.Processor)),
        .. picture.Groups.Select(static group => ($"g{group.Id:S}", group.Rate)),
        .. picture.Streams.Select(static stream => ($"s{stream.Id:S}", stream.Rate)),
    ];
}
