using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>A histogram whose listeners cannot harm the node; see <see cref="GuardedCounter"/>.</summary>
internal readonly struct GuardedHistogram
{
    /// <summary>Buckets for a duration in seconds. Those that collectors take by themselves are made for milliseconds.</summary>
    public static readonly InstrumentAdvice<double> Seconds = new()
    {
        HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60],
    };

    private readonly Histogram<double> _histogram;

    private GuardedHistogram(Histogram<double> histogram) => _histogram = histogram;

    /// <summary>Guards a histogram.</summary>
    /// <param name="histogram">The histogram.</param>
    public static implicit operator GuardedHistogram(Histogram<double> histogram) => new(histogram);

    /// <summary>Records a value. One that a listener cannot take is lost to those behind it.</summary>
    public void Record(double value, in TagList tags) => _histogram.Measure(value, tags);
}
