using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>
/// A counter whose listeners cannot harm the node. They run inside the call that counts, and what one throws would end
/// the loop that has counted.
/// </summary>
internal readonly struct GuardedCounter
{
    private readonly Instrument<long> _instrument;

    private GuardedCounter(Instrument<long> instrument) => _instrument = instrument;

    /// <summary>Whether anybody listens.</summary>
    public bool Enabled => _instrument.Enabled;

    /// <summary>Guards a counter.</summary>
    /// <param name="counter">The counter.</param>
    public static implicit operator GuardedCounter(Counter<long> counter) => new(counter);

    /// <summary>Guards a counter.</summary>
    /// <param name="counter">The counter.</param>
    public static implicit operator GuardedCounter(UpDownCounter<long> counter) => new(counter);

    /// <summary>
    /// Makes series known as 0. One that is born by its first event begins at 1, and collectors see no increase: an alert would miss it.
    /// </summary>
    public static void Begin(in TagList tags, params ReadOnlySpan<GuardedCounter> counters)
    {
        foreach (var counter in counters)
            counter.Add(0, tags);
    }

    /// <summary>The same for each value that a further label can have.</summary>
    public void Begin(in TagList tags, string label, params ReadOnlySpan<string> values)
    {
        foreach (var value in values)
        {
            TagList labelled = [.. tags];
            labelled.Add(label, value);
            Add(0, labelled);
        }
    }

    /// <summary>Counts. A measurement that a listener cannot take is lost to those behind it.</summary>
    public void Add(long delta, in TagList tags) => _instrument.Measure(delta, tags);
}
