namespace Mosaik.Bench.Contracts;

/// <summary>One side of a comparison: Mosaik or a compared system. It is started, run and stopped once per variant and round.</summary>
public interface IWorkloadSide
{
    /// <summary>"mosaik", or the name of the compared system.</summary>
    string Name { get; }

    /// <summary>Whether the bytes of this side are encrypted on the wire.</summary>
    bool IsEncrypted { get; }

    /// <summary>Why this side cannot run here; null if it can.</summary>
    string? UnavailableReason => null;

    /// <summary>Whether the side can run repeatedly after one start, and is idle between the runs.</summary>
    bool IsReusable => false;

    ValueTask StartAsync(RunPlan plan);

    ValueTask<Sample> RunAsync(RunPlan plan);

    ValueTask StopAsync();
}
