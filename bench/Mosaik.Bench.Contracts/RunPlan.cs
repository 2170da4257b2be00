namespace Mosaik.Bench.Contracts;

/// <summary>How one side of one variant is to be run.</summary>
/// <param name="Variant">For example <c>size=64</c>.</param>
/// <param name="Placement">Where the processes run (B3).</param>
/// <param name="Processes">1 or 2 (B4).</param>
/// <param name="WarmUp">Not measured (B5).</param>
/// <param name="Window">Measured.</param>
/// <param name="IsQuick">Whether data amounts may be smaller.</param>
public sealed record RunPlan(
    string Variant, Placement Placement, int Processes, TimeSpan WarmUp, TimeSpan Window, bool IsQuick)
{
    /// <summary>Whether the variant measures new processes, without any warm-up.</summary>
    public bool IsFirstSeconds => Variant.EndsWith(",first", StringComparison.Ordinal);

    /// <summary>Warms the processes up unless their first seconds are measured, and returns the measurement to make.</summary>
    public async Task<NodeMeasure> PrepareAsync(Func<NodeMeasure, Task<Resources>> workAsync)
    {
        if (IsFirstSeconds)
            return new NodeMeasure(0, WindowSeconds: 4, 0);
        await CompilerRest.RehearseAsync(workAsync);
        return new NodeMeasure(0, Window.TotalSeconds, 0);
    }
}

/// <summary>Where processes run.</summary>
public enum Placement
{
    /// <summary>The scheduler decides.</summary>
    Free,

    /// <summary>Load on core 0, server on core 1.</summary>
    Pinned,
}
