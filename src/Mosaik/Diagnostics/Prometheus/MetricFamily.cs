using System.Diagnostics.Metrics;
using System.Globalization;
using System.Text;

namespace Mosaik.Diagnostics.Prometheus;

/// <summary>
/// All series of one instrument, rendered in the Prometheus text format 0.0.4. Recording runs on the node's hot paths, so it allocates
/// nothing for known labels.
/// </summary>
internal sealed class MetricFamily(Instrument instrument)
{
    /// <summary>The maximum number of label sets. Measurements with further label sets are dropped.</summary>
    public const int MaxSeries = 10_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<int, List<Series>> _seriesByLabelHash = [];
    private readonly bool _isGauge = instrument is Gauge<long>;
    private readonly double[] _bucketBounds = instrument is Histogram<double> { Advice.HistogramBucketBoundaries: { } bounds } ? [.. bounds] : [];
    private int _seriesCount;

    public string Name { get; } = instrument.Name.Replace('.', '_');

    private string Type => instrument switch
    {
        Counter<long> => "counter",
        Histogram<double> => "histogram",
        _ => "gauge",
    };

    public void Record(double value, ReadOnlySpan<KeyValuePair<string, object?>> labels)
    {
        var hash = default(HashCode);
        foreach (var (_, label) in labels)
            hash.Add(label);
        lock (_lock)
        {
            if (GetOrAdd(hash.ToHashCode(), labels) is not { } series)
                return;
            if (_isGauge)
                series.Value = value;
            else
                series.Add(value);
        }
    }

    public void Remove(Predicate<Series> match)
    {
        lock (_lock)
        {
            foreach (var (hash, list) in _seriesByLabelHash)
            {
                _seriesCount -= list.RemoveAll(match);
                if (list.Count == 0)
                    _seriesByLabelHash.Remove(hash);
            }
        }
    }

    /// <summary>Appends the series that match the filter, sorted by their labels.</summary>
    public void WriteTo(StringBuilder text, Func<Series, bool> filter)
    {
        Series[] snapshots;
        lock (_lock)
            snapshots = [.. _seriesByLabelHash.Values.SelectMany(static s => s).Where(filter).Select(static s => s.Copy())];
        if (snapshots.Length == 0)
            return;
        if (instrument.Description is { Length: > 0 } description)
            text.Append(CultureInfo.InvariantCulture, $"# HELP {Name} {Escape(description)}\n");
        text.Append(CultureInfo.InvariantCulture, $"# TYPE {Name} {Type}\n");
        foreach (var (labels, series) in snapshots.Select(static s => (FormatLabels(s.Labels), s)).OrderBy(static s => s.Item1, StringComparer.Ordinal))
            Write(text, labels, series);
    }

    private static string FormatLabels(IEnumerable<KeyValuePair<string, object?>> labels) => string.Join(',', labels.Select(static label =>
    {
        var value = Convert.ToString(label.Value, CultureInfo.InvariantCulture) ?? "";
        return $"{label.Key.Replace('.', '_')}=\"{Escape(value).Replace("\"", "\\\"", StringComparison.Ordinal)}\"";
    }));

    private static string Escape(string text) =>
        text.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

    private void Write(StringBuilder text, string labels, Series series)
    {
        if (_bucketBounds.Length == 0)
        {
            text.Append(CultureInfo.InvariantCulture, $"{Name}{{{labels}}} {series.Value}\n");
            return;
        }

        for (var i = 0; i < _bucketBounds.Length; i++)
            text.Append(CultureInfo.InvariantCulture, $"{Name}_bucket{{{labels},le=\"{_bucketBounds[i]}\"}} {series.BucketCounts[i]}\n");
        text.Append(CultureInfo.InvariantCulture, $"{Name}_bucket{{{labels},le=\"+Inf\"}} {series.MeasurementCount}\n");
        text.Append(CultureInfo.InvariantCulture, $"{Name}_sum{{{labels}}} {series.Value}\n{Name}_count{{{labels}}} {series.MeasurementCount}\n");
    }

    /// <summary>Returns the series with these labels, or null if a new series would exceed <see cref="MaxSeries"/>.</summary>
    private Series? GetOrAdd(int hash, ReadOnlySpan<KeyValuePair<string, object?>> labels)
    {
        if (!_seriesByLabelHash.TryGetValue(hash, out var list))
        {
            if (_seriesCount >= MaxSeries)
                return null;
            _seriesByLabelHash[hash] = list = [];
        }

        foreach (var series in list)
        {
            if (series.HasLabels(labels))
                return series;
        }

        if (_seriesCount >= MaxSeries)
            return null;
        _seriesCount++;
        var newSeries = new Series(labels.ToArray(), _bucketBounds);
        list.Add(newSeries);
        return newSeries;
    }
}
