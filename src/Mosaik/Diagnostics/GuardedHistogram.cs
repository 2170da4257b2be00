using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>A histogram that ignores exceptions from its listeners; see <see cref="GuardedCounter"/>.</summary>
internal readonly struct GuardedHistogram(Histogram<double> histogram)
{
    /// <summary>Buckets for durations in seconds. The default buckets of collectors assume milliseconds.</summary>
    public static readonly InstrumentAdvice<double> SecondsBuckets = new()
    {
        HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60],
    };

    /// <summary>Buckets for commits, which usually take less than the smallest of <see cref="SecondsBuckets"/>.</summary>
    public static readonly InstrumentAdvice<double> CommitBuckets = new()
    {
        HistogramBucketBoundaries = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10],
    };

    public bool Enabled => histogram.Enabled;

    public static implicit operator GuardedHistogram(Histogram<double> histogram) => new(histogram);

    /// <summary>Records a value. If a listener throws, later listeners miss the measurement.</summary>
    public void Record(double value, in TagList tags) => histogram.Measure(value, tags);
}
