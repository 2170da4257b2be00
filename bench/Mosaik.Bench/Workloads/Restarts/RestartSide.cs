using System.Diagnostics;
using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>One system of benchmark P6. Each round measures all kinds of restart, and its value is the time of the planned restart.</summary>
internal abstract class RestartSide : IWorkloadSide
{
    public const int CustomerCount = 300_000;

    public abstract string Name { get; }

    public bool IsEncrypted => Name == "mosaik";

    public virtual string? UnavailableReason => null;

    protected int RowCount { get; private set; }

    /// <summary>The results of the current round.</summary>
    protected Dictionary<string, double> Figures { get; private set; } = [];

    public async ValueTask StartAsync(RunPlan plan)
    {
        RowCount = int.Parse(plan.Variant.Split('=', ',')[1], CultureInfo.InvariantCulture);
        await PrepareAsync();
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        Figures = new(StringComparer.Ordinal);
        await RestartAsync(killsAll: !plan.Variant.EndsWith(",single", StringComparison.Ordinal));
        var seconds = Figures["plannedSeconds"];
        Figures["stopAndStartSeconds"] = Figures["stopSeconds"] + seconds;
        return new Sample(seconds, "s", IsHigherBetter: false, RowCount, seconds) { Details = Figures };
    }

    public virtual ValueTask StopAsync() => default;

    public abstract Task CloseAsync();

    /// <summary>Provides a table with <see cref="RowCount"/> rows. Runs before each round.</summary>
    protected abstract Task PrepareAsync();

    /// <summary>Runs one round, which fills <see cref="Figures"/>.</summary>
    /// <param name="killsAll">Whether the round also measures the start of all replicas after they were killed.</param>
    protected abstract Task RestartAsync(bool killsAll);

    protected async Task MeasureAsync(string figure, Func<Task> action)
    {
        var startedAt = Stopwatch.GetTimestamp();
        await action();
        Figures[figure] = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
    }
}
