using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>The replicated variant of benchmark C1: measures the time per entry to commit and apply writes of 1,000 entries.</summary>
internal sealed class ExtendSide(int members) : IWorkloadSide
{
    private const double Nanoseconds = 1e9;
    private CollectionNodes? _nodes;

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan) => _nodes = await CollectionNodes.StartAsync(members, entries: 0, hasLateJoiner: false);

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var leader = _nodes!.Leader; // set by StartAsync
        await leader.MeasureAsync(CollectionMember.Extend(plan.WarmUp.TotalSeconds));

        // Pause the load, because the JIT postpones optimization while all cores are busy.
        await leader.MeasureAsync(new MeasureRequest(1, 0, 0));
        var measured = await leader.MeasureAsync(CollectionMember.Extend(plan.Window.TotalSeconds));
        return new Sample(Nanoseconds * measured.Seconds / measured.Operations, "ns/op", false, measured.Operations, measured.Seconds)
        {
            Resources = measured.Resources,
        };
    }

    public async ValueTask StopAsync()
    {
        if (_nodes is not null)
            await _nodes.DisposeAsync();
    }
}
