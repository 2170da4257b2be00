using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;

namespace Mosaik.Diagnostics;

/// <summary>Records measurements so that an application's listener cannot throw into a node's loop.</summary>
internal static class GuardedInstrument
{
    /// <summary>Records a measurement. Callers need not check <c>Enabled</c>, because this method does so first.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Measure<T>(this Instrument<T> instrument, T value, in TagList tags)
        where T : struct
    {
        if (instrument.Enabled)
            Publish(instrument, value, tags);
    }

    private static void Publish<T>(Instrument<T> instrument, T value, in TagList tags)
        where T : struct
    {
        try
        {
            (instrument as Counter<T>)?.Add(value, tags);
            (instrument as UpDownCounter<T>)?.Add(value, tags);
            (instrument as Gauge<T>)?.Record(value, tags);
            (instrument as Histogram<T>)?.Record(value, tags);
        }
        catch (Exception)
        {
            // The listener has failed, and only this measurement is lost.
        }
    }
}
