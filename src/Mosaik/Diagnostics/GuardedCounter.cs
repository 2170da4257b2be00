using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Mosaik.Diagnostics;

/// <summary>
/// A counter that ignores exceptions from its listeners. Listeners run synchronously, so an exception would otherwise stop the node's loop.
/// </summary>
internal readonly struct GuardedCounter
{
    private readonly Instrument<long> _instrument;
    private readonly Instrument<long>? _alias;

    private GuardedCounter(Instrument<long> instrument) => (_instrument, _alias) = (instrument, instrument.CreateAlias());

    public bool Enabled => _instrument.Enabled || _alias is { Enabled: true };

    /// <summary>Guards a counter.</summary>
    /// <param name="counter">The counter.</param>
    public static implicit operator GuardedCounter(Counter<long> counter) => new(counter);

    /// <summary>Guards a counter.</summary>
    /// <param name="counter">The counter.</param>
    public static implicit operator GuardedCounter(UpDownCounter<long> counter) => new(counter);

    /// <summary>
    /// Publishes series with the value 0. A series that first appears with the value 1 shows no increase, so an alert would miss the event.
    /// </summary>
    public static void Initialize(in TagList tags, params ReadOnlySpan<GuardedCounter> counters)
    {
        foreach (var counter in counters)
            counter.Add(0, tags);
    }

    /// <summary>Publishes a series with the value 0 for each value of an additional label.</summary>
    public void Initialize(in TagList tags, string label, params ReadOnlySpan<string> values)
    {
        foreach (var value in values)
        {
            TagList labelled = [.. tags];
            labelled.Add(label, value);
            Add(0, labelled);
        }
    }

    /// <summary>Adds to the counter. If a listener throws, later listeners miss the measurement.</summary>
    public void Add(long delta, in TagList tags)
    {
        _instrument.Measure(delta, tags);
        _alias?.Measure(delta, tags);
    }
}
