namespace Mosaik.Diagnostics.Prometheus;

/// <summary>The values of an instrument for one set of labels. Guarded by the lock of its <see cref="MetricFamily"/>.</summary>
/// <param name="labels">The labels as they were recorded.</param>
/// <param name="bucketBounds">The upper bounds of a histogram's buckets, or empty for other instruments.</param>
internal sealed class Series(KeyValuePair<string, object?>[] labels, ReadOnlyMemory<double> bucketBounds)
{
    public IReadOnlyList<KeyValuePair<string, object?>> Labels => labels;

    /// <summary>The value, or the sum for a histogram.</summary>
    public double Value { get; set; }

    public long MeasurementCount { get; private set; }

    /// <summary>The cumulative count of each bucket.</summary>
    public long[] BucketCounts { get; private init; } = new long[bucketBounds.Length];

    public void Add(double value)
    {
        Value += value;
        MeasurementCount++;
        var bounds = bucketBounds.Span;
        for (var i = bounds.Length - 1; i >= 0 && value <= bounds[i]; i--)
            BucketCounts[i]++;
    }

    /// <summary>Returns a snapshot that can be read without the lock.</summary>
    public Series Copy() => new(labels, bucketBounds) { Value = Value, MeasurementCount = MeasurementCount, BucketCounts = [.. BucketCounts] };

    /// <summary>Whether one of the labels has this name and value.</summary>
    public bool HasLabels(string label, string value) => labels.Any(l => l.Key == label && l.Value as string == value);

    /// <summary>Whether the series has exactly these labels, in this order.</summary>
    public bool HasLabels(ReadOnlySpan<KeyValuePair<string, object?>> otherLabels)
    {
        if (otherLabels.Length != labels.Length)
            return false;
        for (var i = 0; i < labels.Length; i++)
        {
            // This comparison is usually a cheap reference check, because streams and groups cache their labels.
            if (labels[i].Key != otherLabels[i].Key || !Equals(labels[i].Value, otherLabels[i].Value))
                return false;
        }

        return true;
    }
}
