using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>One system of benchmark P6. Its data serves all rounds, and each round overwrites some random rows before it stops replicas.</summary>
internal abstract class RestartSide : IWorkloadSide
{
    public const int CustomerCount = 300_000, UpdateCount = 10_000;

    public abstract string Name { get; }

    public bool IsEncrypted => Name == "mosaik";

    public virtual string? UnavailableReason => null;

    protected int RowCount { get; set; }

    public async ValueTask StartAsync(RunPlan plan)
    {
        var rowCount = int.Parse(plan.Variant.Split('=')[1], CultureInfo.InvariantCulture);
        if (rowCount > RowCount)
            await GrowAsync(rowCount);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var seconds = (await UpdateAndRestartAsync(plan.Variant.Split(',')[0])).TotalSeconds;
        return new Sample(seconds, "s", IsHigherBetter: false, RowCount, seconds);
    }

    public ValueTask StopAsync() => default;

    public abstract Task CloseAsync();

    protected abstract Task GrowAsync(int rowCount);

    /// <summary>Returns the time from the start of the new processes until they are ready.</summary>
    /// <param name="kind">Whether one replica stops gracefully (restart), also loses its data (empty), or all replicas are killed (killed).</param>
    protected abstract Task<TimeSpan> UpdateAndRestartAsync(string kind);
}
