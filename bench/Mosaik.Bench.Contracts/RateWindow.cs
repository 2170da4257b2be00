using System.Diagnostics;

namespace Mosaik.Bench.Contracts;

/// <summary>Measures throughput at the receiver, until a time limit or a byte limit is reached.</summary>
public sealed class RateWindow
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);
    private long _count;

    public void Add(long amount) => Interlocked.Add(ref _count, amount);

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure, Func<LatencySummary?>? latency = null, Action? onWindow = null)
    {
        ArgumentNullException.ThrowIfNull(measure);
        onWindow?.Invoke();
        var meter = new ResourceMeter();
        var first = Interlocked.Read(ref _count);
        var start = Stopwatch.GetTimestamp();
        var window = TimeSpan.FromSeconds(measure.WindowSeconds);
        while (Stopwatch.GetElapsedTime(start) < window
            && (measure.MaxBytes == 0 || Interlocked.Read(ref _count) - first < measure.MaxBytes))
            await Task.Delay(PollInterval);
        var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        return new MeasureResult(Interlocked.Read(ref _count) - first, seconds, meter.Stop(), latency?.Invoke());
    }
}
