using Mosaik.Bench.Contracts;
using Mosaik.Bench.Floors;

namespace Mosaik.Bench.Workloads.Streams;

/// <summary>
/// Computes the latency limit of benchmark S4: 1.6 times the one-way latency of asynchronous UDP, measured in the same round, plus 10 µs.
/// </summary>
internal sealed class LatencyLimit : IWorkloadSide
{
    private const double Factor = 1.6;
    private const double Allowance = 10;

    public string Name => "udp-limit";

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var floor = await UdpFloors.RoundTripAsync(plan.Window / 2);
        return new Sample((Factor * floor.Value / 2) + Allowance, "us", IsHigherBetter: false, floor.Samples, (plan.Window / 2).TotalSeconds);
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;
}
