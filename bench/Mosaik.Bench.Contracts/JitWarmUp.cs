using System.Diagnostics;
using System.Globalization;
using System.Runtime;

namespace Mosaik.Bench.Contracts;

/// <summary>
/// Detects when the JIT compiler has become idle, so that only fully optimized code is measured. A fixed warm-up time would penalize
/// managed code compared with precompiled or native code.
/// </summary>
public sealed class JitWarmUp
{
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>The longest warm-up of <see cref="RepeatUntilIdleAsync"/>. MOSAIK_BENCH_WARM_UP sets it in seconds.</summary>
    public static readonly TimeSpan RepeatTimeout =
        TimeSpan.FromSeconds(int.Parse(Environment.GetEnvironmentVariable("MOSAIK_BENCH_WARM_UP") ?? "40", CultureInfo.InvariantCulture));

    private readonly long _start = Stopwatch.GetTimestamp();
    private long _compiledMethods = -1;
    private long _lastCompiledAt = Stopwatch.GetTimestamp();

    /// <summary>Returns true if no method has been compiled for 0.4 s, or the 6 s timeout has expired.</summary>
    public bool IsComplete()
    {
        var methods = JitInfo.GetCompiledMethodCount();
        if (methods != _compiledMethods)
            (_compiledMethods, _lastCompiledAt) = (methods, Stopwatch.GetTimestamp());
        return Stopwatch.GetElapsedTime(_lastCompiledAt) >= IdlePeriod || Stopwatch.GetElapsedTime(_start) >= WaitTimeout;
    }

    /// <summary>
    /// Repeats one second of work until the JIT is nearly idle in two consecutive seconds, or until the timeout. This is needed when there are
    /// more processes than cores, because their JIT compilers compete for the CPU for many seconds.
    /// </summary>
    /// <param name="workAsync">Runs the requested measurement and returns its resource usage.</param>
    public static async Task RepeatUntilIdleAsync(Func<MeasureRequest, Task<Resources>> workAsync)
    {
        ArgumentNullException.ThrowIfNull(workAsync);
        for (var (start, idleSeconds) = (Stopwatch.GetTimestamp(), 0); Stopwatch.GetElapsedTime(start) < RepeatTimeout && idleSeconds < 2;)
            idleSeconds = (await workAsync(new MeasureRequest(0, 1, 0))).CompilerSeconds < 0.05 ? idleSeconds + 1 : 0;
    }

    /// <summary>Waits until the JIT is idle, and for at least <paramref name="atLeast"/>. The workload must be running concurrently.</summary>
    public static async Task WaitAsync(TimeSpan atLeast)
    {
        var warmUp = new JitWarmUp();
        while (!warmUp.IsComplete() || Stopwatch.GetElapsedTime(warmUp._start) < atLeast)
            await Task.Delay(PollInterval);
    }
}
