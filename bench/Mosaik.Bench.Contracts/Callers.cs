using System.Diagnostics;

namespace Mosaik.Bench.Contracts;

/// <summary>Measures concurrent callers that each make one call at a time.</summary>
public static class Callers
{
    public static async Task<MeasureResult> MeasureAsync(int callers, MeasureRequest measure, Func<Task> call)
    {
        ArgumentNullException.ThrowIfNull(measure);
        var (latencies, window) = (new Latencies(), TimeSpan.FromSeconds(measure.WindowSeconds));
        var (meter, watch) = (new ResourceMeter(), Stopwatch.StartNew());
        await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(async () =>
        {
            while (watch.Elapsed < window)
            {
                var start = Stopwatch.GetTimestamp();
                await call();
                latencies.Record(start);
            }
        })).Append(Task.Delay(window)));
        var (seconds, summary) = (watch.Elapsed.TotalSeconds, latencies.Summary());
        return new MeasureResult(summary.Samples, seconds, meter.Stop(), summary);
    }
}
