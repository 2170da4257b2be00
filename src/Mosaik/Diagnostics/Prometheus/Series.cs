namespace Mosaik.Diagnostics.Prometheus;

/// <summary>The values of an instrument for one set of labels. Guarded by the lock of its <see cref="MetricFamily"/>.</summary>
/// <param name="labels">The labels as they were recorded.</param>
/// <param name="buckets">The upper bounds of a histogram's buckets, or empty for other instruments.</param>
internal sealed class Series(KeyValuePair<string, object?>[] labels, ReadOnlyMemory<double> buckets)
{
    private long[] _counts = new long[buckets.Length];

    public IReadOnlyList<KeyValuePair<string, object?>> Labels => labels;

    /// <summary>The value, or the sum for a histogram.</summary>
    public double Value { get; private set; }

    public long Count { get; private set; }

    /// <summary>The cumulative count of each bucket.</summary>
    public IReadOnlyList<long> Buckets => _counts;

    public void Set(double value) => Value = value;

    public void Add(double value)
    {
        Value += value;
        Count++;
        var bounds = buckets.Span;
        for (var i = bounds.Length - 1; i >= 0 && value <= bounds[i]; i--)
            _counts[i]++;
    }

    /// <summary>Returns a snapshot that can be read without the lock.</summary>
    public Series Copy() => new(labels, buckets) { Value = Value, Count = Count, _counts = [.. _counts] };

    public bool Has(string label, string value) => labels.Any(l => l.Key == label && l.Value as string == value);

    public bool Has(ReadOnlySpan<KeyValuePair<string, object?>> others)
    {
        if (others.Length != labels.Length)
            return false;
        for (var i = 0; i < labels.Length; i++)
        {
            // This comparison is usually a cheap reference check, because streams and groups cache their labels.
            if (labels[i].Key != others[i].Key || !Equals(labels[i].Value, others[i].Value))
                return false;
        }

        return true;
    }
}
