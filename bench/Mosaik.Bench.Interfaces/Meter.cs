using System.Diagnostics;
using System.Runtime;

namespace Mosaik.Bench.Interfaces;

/// <summary>Makes one call. The number selects the replica and the key, and concurrent calls have different numbers.</summary>
internal delegate ValueTask Operation(int number);

/// <summary>The cost of one operation, for all replicas and callers together.</summary>
internal sealed record Cost(double CpuMicroseconds, double WallMicroseconds, double? Bytes)
{
    public override string ToString() => $"{Format(CpuMicroseconds)} | {Format(WallMicroseconds)} | {Bytes:N0}";

    private static string Format(double microseconds) => microseconds switch { < 10 => $"{microseconds:F2}", < 100 => $"{microseconds:F1}", _ => $"{microseconds:N0}" };
}

internal static class Meter
{
    public const int Keys = 480;

    private const int WarmUpPasses = 4, SettledWindows = 3, MaxWindows = 30;

    private static readonly TimeSpan Window = TimeSpan.FromMilliseconds(120);

    /// <summary>Measures until tiered compilation has settled, and returns the window with the lowest CPU time per operation.</summary>
    public static async Task<Cost> MeasureAsync(Operation call, int callers)
    {
        // Reads reach their steady state only after a few passes over all keys, which a window may be too short for.
        for (var i = 0; callers == 1 && i < WarmUpPasses * Keys; i++)
            await call(i % Keys);

        List<Cost> costs = [];
        for (var settled = 0; settled < SettledWindows && costs.Count < MaxWindows;)
        {
            var compilation = JitInfo.GetCompilationTime();
            var (cpu, bytes, start) = (Environment.CpuUsage.TotalTime, GC.GetTotalAllocatedBytes(precise: true), Stopwatch.GetTimestamp());
            var counts = await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(() => RepeatAsync(call, caller, callers, start))));
            double count = counts.Sum();
            costs.Add(new(
                (Environment.CpuUsage.TotalTime - cpu).TotalMicroseconds / count,
                Stopwatch.GetElapsedTime(start).TotalMicroseconds / count,
                (GC.GetTotalAllocatedBytes(precise: true) - bytes) / count));
            settled = JitInfo.GetCompilationTime() - compilation < Window / 10 ? settled + 1 : 0;
        }

        return costs.OrderBy(static cost => cost.CpuMicroseconds).First();
    }

    private static async Task<int> RepeatAsync(Operation call, int caller, int callers, long start)
    {
        // A lone caller may be faster than the clock, so it reads the clock less often.
        var (count, stride) = (0, callers == 1 ? 16 : 1);
        do
            await call((caller + (count++ * callers)) % Keys);
        while (count % stride != 0 || Stopwatch.GetElapsedTime(start) < Window);
        return count;
    }
}
