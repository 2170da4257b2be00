using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>Measures benchmarks S1 and S8: the time from the first write until the receivers have handled every message.</summary>
internal sealed class PoolRateSide(string name, string system, string type, int receivers) : PoolSide(name, system, type, receivers)
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(60);

    public override async ValueTask StartAsync(RunPlan plan)
    {
        await base.StartAsync(plan);
        await JitWarmUp.RepeatUntilIdleAsync(async work => (await MeasureAsync(work)).Resources);
    }

    public override async ValueTask<Sample> RunAsync(RunPlan plan) => await MeasureAsync(new MeasureRequest(0, plan.Window.TotalSeconds, 0));

    private async Task<Sample> MeasureAsync(MeasureRequest measure)
    {
        await CollectAsync(Members);
        var brokerCpu = GetBrokerCpuSeconds();
        var written = await Producer.MeasureAsync(measure);
        var (drain, handled, resources) = (Stopwatch.StartNew(), 0L, written.Resources);
        while (true)
        {
            foreach (var result in await CollectAsync(Members))
                (handled, resources) = (handled + result.Operations, resources.Plus(result.Resources with { PeakResidentBytes = 0 }));
            if (handled == written.Operations)
                break;
            if (handled > written.Operations || drain.Elapsed > DrainTimeout)
                throw new InvalidDataException($"The receivers have handled {handled} of {written.Operations} messages.");
            await Task.Delay(10);
        }

        var seconds = written.Seconds + drain.Elapsed.TotalSeconds;
        return new Sample(handled / seconds, "1/s", IsHigherBetter: true, handled, seconds)
        {
            Resources = resources.Plus(new Resources(CpuSeconds: GetBrokerCpuSeconds() - brokerCpu)),
        };
    }

    private double GetBrokerCpuSeconds() => UsesNats ? Brokers.CpuSeconds("nats-server") : 0;
}
