using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>Reports a constant in place of a compared system, so that a benchmark can be checked against an absolute limit.</summary>
internal sealed class FixedLimit(string name, double value, string unit) : IWorkloadSide
{
    public string Name => name;

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public ValueTask<Sample> RunAsync(RunPlan plan) => ValueTask.FromResult(new Sample(value, unit, IsHigherBetter: false, 1, 1));

    public ValueTask StopAsync() => ValueTask.CompletedTask;
}
