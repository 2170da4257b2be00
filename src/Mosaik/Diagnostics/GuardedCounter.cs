using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>
/// A counter that ignores exceptions from metric listeners. Listeners run synchronously, so an exception would otherwise stop the component
/// that records the measurement.
/// </summary>
internal readonly struct GuardedCounter(Instrument<long> instrument)
{
    public bool Enabled => instrument.Enabled;

    public static implicit operator GuardedCounter(Counter<long> counter) => new(counter);

    public static implicit operator GuardedCounter(UpDownCounter<long> counter) => new(counter);

    /// <summary>
    /// Publishes an initial value of 0 for each counter. Without a zero sample, a collector cannot detect the first increment, and an alert
    /// would miss it.
    /// </summary>
    public static void Initialize(in TagList tags, params ReadOnlySpan<GuardedCounter> counters)
    {
        foreach (var counter in counters)
            counter.Add(0, tags);
    }

    /// <summary>Publishes an initial value of 0 for each of the possible <paramref name="values"/> of <paramref name="label"/>.</summary>
    public void Initialize(in TagList tags, string label, params ReadOnlySpan<string> values)
    {
        foreach (var value in values)
            Add(0, [.. tags, new(label, value)]);
    }

    /// <summary>Adds to the counter. If a listener throws, later listeners miss the measurement.</summary>
    public void Add(long delta, in TagList tags) => instrument.Measure(delta, tags);
}
