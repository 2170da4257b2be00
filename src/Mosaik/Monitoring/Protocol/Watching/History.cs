namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The last ten minutes of the curves of the page: one value each 5 s.</summary>
internal sealed class History
{
    public const int Points = 120;

    public static readonly TimeSpan Step = TimeSpan.FromSeconds(5);

    private Dictionary<string, Queue<double?>> _curves = new(StringComparer.Ordinal);
    private TimeSpan? _lastAt;

    /// <summary>Takes a value for each curve if it is time for one. Curves of what has gone end.</summary>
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

    /// <summary>Those that have any value; the oldest value first.</summary>
    public IReadOnlyList<(string Key, double?[] Values)> Read() =>
        [.. _curves.Where(static curve => curve.Value.Any(static value => value is not null)).Select(static curve => (curve.Key, curve.Value.ToArray()))];

    /// <summary>The page goes on with the same keys and values by itself.</summary>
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
