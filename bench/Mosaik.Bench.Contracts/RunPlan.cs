namespace Mosaik.Bench.Contracts;

/// <summary>The settings for one run of a benchmark variant.</summary>
/// <param name="Variant">For example <c>size=64</c>.</param>
/// <param name="Placement">Whether the processes are pinned to cores.</param>
/// <param name="Processes">The number of processes. With 1, all nodes run in this process.</param>
/// <param name="WarmUp">The duration of the warm-up, which is not measured.</param>
/// <param name="Window">The duration of the measurement.</param>
/// <param name="IsQuick">Whether this is a quick run, which may use less data.</param>
public sealed record RunPlan(
    string Variant, Placement Placement, int Processes, TimeSpan WarmUp, TimeSpan Window, bool IsQuick)
{
    /// <summary>Whether the variant measures new processes, without any warm-up.</summary>
    public bool IsColdStart => Variant.EndsWith(",first", StringComparison.Ordinal);

    /// <summary>Warms the processes up unless their first seconds are measured, and returns the measurement to make.</summary>
    public async Task<MeasureRequest> PrepareAsync(Func<MeasureRequest, Task<Resources>> workAsync)
    {
        if (IsColdStart)
            return new MeasureRequest(0, WindowSeconds: 4, 0);
        await JitWarmUp.RepeatUntilIdleAsync(workAsync);
        return new MeasureRequest(0, Window.TotalSeconds, 0);
    }
}

/// <summary>How processes are assigned to CPU cores.</summary>
public enum Placement
{
    /// <summary>The operating system's scheduler decides.</summary>
    Free,

    /// <summary>The load generator runs on core 0, and the server on core 1.</summary>
    Pinned,
}
