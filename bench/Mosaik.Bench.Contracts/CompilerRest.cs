using System.Diagnostics;
using System.Runtime;

namespace Mosaik.Bench.Contracts;

/// <summary>
/// Detects when the JIT compiler has become idle, so that only fully optimized code is measured. A fixed warm-up time would penalize
/// managed code compared with precompiled or native code.
/// </summary>
public sealed class CompilerRest
{
    private static readonly TimeSpan Quiet = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(20);

    private readonly long _start = Stopwatch.GetTimestamp();
    private long _methods = -1;
    private long _changed = Stopwatch.GetTimestamp();

    /// <summary>Returns true if no method has been compiled for 0.4 s, or the 6 s timeout has expired.</summary>
    public bool IsReached()
    {
        var methods = JitInfo.GetCompiledMethodCount();
        if (methods != _methods)
            (_methods, _changed) = (methods, Stopwatch.GetTimestamp());
        return Stopwatch.GetElapsedTime(_changed) >= Quiet || Stopwatch.GetElapsedTime(_start) >= Patience;
    }

    /// <summary>
    /// Repeats one second of work until the JIT is nearly idle in two consecutive seconds, for at most 40 s. This is needed when there are
    /// more processes than cores, because their JIT compilers compete for the CPU for many seconds.
    /// </summary>
    /// <param name="workAsync">Runs the requested measurement and returns its resource usage.</param>
    public static async Task RehearseAsync(Func<NodeMeasure, Task<Resources>> workAsync)
    {
        ArgumentNullException.ThrowIfNull(workAsync);
        for (var (seconds, quiet) = (0, 0); seconds < 40 && quiet < 2; seconds++)
            quiet = (await workAsync(new NodeMeasure(0, 1, 0))).CompilerSeconds < 0.05 ? quiet + 1 : 0;
    }

    /// <summary>Waits until the JIT is idle, and for at least <paramref name="atLeast"/>. The workload must be running concurrently.</summary>
    public static async Task WaitAsync(TimeSpan atLeast)
    {
        var rest = new CompilerRest();
        while (!rest.IsReached() || Stopwatch.GetElapsedTime(rest._start) < atLeast)
            await Task.Delay(Step);
    }
}
