using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;

namespace Mosaik.Diagnostics;

/// <summary>Records measurements and catches the exceptions of metric listeners, so that they cannot stop the node.</summary>
internal static class GuardedInstrument
{
    /// <summary>Records a measurement if the instrument is enabled. Callers do not need to check <c>Enabled</c>.</summary>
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
