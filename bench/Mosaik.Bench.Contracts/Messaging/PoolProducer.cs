using System.Diagnostics;

namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>The producer of benchmarks S8 and S9. It writes only during a measurement, and returns the number of messages.</summary>
public abstract class PoolProducer : INodeRole
{
    public const int Members = 3;
    public const int MessageBytes = 64;

    /// <summary>The <see cref="MeasureRequest.Variant"/> that requests a fixed rate instead of the maximum rate.</summary>
    public const string Paced = "paced";

    private const int Keys = 1000;
    private const int PacedRate = 10_000;

    public abstract Task<NodeReady> StartAsync(NodeStart start);

    public virtual async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        var (meter, start, count) = (new ResourceMeter(), Stopwatch.GetTimestamp(), 0L);
        if (measure.Variant == Paced)
        {
            // A message carries the time at which it was due, so the time for which the writer waits counts as a delay.
            for (; count < measure.WindowSeconds * PacedRate; count++)
            {
                var dueAt = start + (count * Stopwatch.Frequency / PacedRate);
                while (Stopwatch.GetTimestamp() < dueAt)
                    await Task.Delay(1);
                await WriteAsync((int)(count % Keys), dueAt);
            }
        }
        else
        {
            for (; Stopwatch.GetElapsedTime(start).TotalSeconds < measure.WindowSeconds; count += Keys)
            {
                for (var key = 0; key < Keys; key++)
                    await WriteAsync(key, dueAt: 0);
            }
        }

        await FlushAsync();
        return new MeasureResult(count, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);
    }

    public abstract ValueTask DisposeAsync();

    protected abstract ValueTask WriteAsync(int key, long dueAt);

    /// <summary>Waits for the acknowledgements, if the system has any.</summary>
    protected virtual ValueTask FlushAsync() => ValueTask.CompletedTask;
}
