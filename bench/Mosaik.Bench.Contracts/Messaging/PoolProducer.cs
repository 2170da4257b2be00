using System.Diagnostics;

namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>The producer of benchmarks S1, S8 and S9. It writes only during a measurement, and returns the number of messages.</summary>
/// <typeparam name="T">The message type.</typeparam>
/// <param name="create">Creates the message for a key and for the timestamp at which the message is due, which is zero at the maximum rate.</param>
public abstract class PoolProducer<T>(Func<int, long, T> create) : INodeRole
{
    private const int Keys = 1000;
    private const int PacedRate = 10_000;

    // Creating a message is the application's work, so the maximum rate excludes it. Each write still serializes its message.
    private readonly T[] _messages = [.. Enumerable.Range(0, Keys).Select(key => create(key, 0))];

    public abstract Task<NodeReady> StartAsync(NodeStart start);

    public virtual async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        var (meter, start, count) = (new ResourceMeter(), Stopwatch.GetTimestamp(), 0L);
        if (measure.Variant == PoolMember.Paced)
        {
            // A message carries the time at which it was due, so the time for which the writer waits counts as a delay.
            for (; count < measure.WindowSeconds * PacedRate; count++)
            {
                var dueAt = start + (count * Stopwatch.Frequency / PacedRate);
                while (Stopwatch.GetTimestamp() < dueAt)
                    await Task.Delay(1);
                await WriteAsync(create((int)(count % Keys), dueAt));
            }
        }
        else
        {
            for (; Stopwatch.GetElapsedTime(start).TotalSeconds < measure.WindowSeconds; count += Keys)
                await WriteEachKeyAsync();
        }

        await FlushAsync();
        return new MeasureResult(count, Stopwatch.GetElapsedTime(start).TotalSeconds, meter.Stop(), null);
    }

    public abstract ValueTask DisposeAsync();

    protected abstract ValueTask WriteAsync(T message);

    /// <summary>Waits for the acknowledgements, if the system has any.</summary>
    protected virtual ValueTask FlushAsync() => ValueTask.CompletedTask;

    private async Task WriteEachKeyAsync()
    {
        foreach (var message in _messages)
            await WriteAsync(message);
    }
}
