using Mosaik.Simulation.Groups;

namespace Mosaik.Simulation.Collections;

/// <summary>Injects the faults of a plan, except those that exceed the collection's fault tolerance.</summary>
internal sealed class CollectionsFaults(CollectionsWorld world)
{
    private const int Breaks = 4;
    private readonly LinkFaults _links = new(
        world, [.. world.Nodes.Select(static node => node.Host)], world.Plan.MaxLatency, world.Plan.Loss);
    private int _lost;

    public async Task RunAsync(GroupFault fault)
    {
        await world.DelayAsync(fault.At - world.Now);
        var node = world.Nodes[fault.Node];
        switch (fault.Kind)
        {
            case FaultKind.Partition or FaultKind.OneWay:
                await _links.PartitionAsync(fault);
                break;
            case FaultKind.LatencyTail:
                await _links.SlowDownAsync(fault);
                break;
            case FaultKind.ConnectionLost:
                await BreakAsync(node, fault);
                break;
            default:
                if (node is { IsBusy: false, Network: not null })
                {
                    node.IsBusy = true;
                    await InterruptAsync(node, fault);
                    node.IsBusy = false;
                }

                break;
        }
    }

    /// <summary>Isolates a node for a while.</summary>
    public Task IsolateAsync(CollectionNode node, TimeSpan duration) =>
        _links.PartitionAsync(new GroupFault(world.Now, FaultKind.Partition, node.Index, -1, duration));

    /// <summary>Repeatedly aborts a node's bonds with some other nodes.</summary>
    public async Task BreakAsync(CollectionNode node, GroupFault fault)
    {
        world.Faults.Count(fault.Kind);
        for (var i = 0; i < Breaks; i++)
        {
            foreach (var other in fault.OthersOf(world.Plan.Nodes))
            {
                node.BreakBonds(world.Nodes[other]);
                world.Nodes[other].BreakBonds(node);
            }

            world.Record(node.Index, "bonds break", fault.Others);
            await world.DelayAsync(fault.Duration / Breaks);
        }
    }

    /// <summary>
    /// Whether the node may lose its state. A majority of the voters must retain theirs, so each loss counts against the budget.
    /// </summary>
    public bool TryLose(CollectionNode node) =>
        node.Handle is null || (world.Plan.HasDisks && !world.IsQuiet) || node.Index >= world.Plan.Voters || ++_lost <= world.Plan.Budget;

    private async Task InterruptAsync(CollectionNode node, GroupFault fault)
    {
        var wasOpen = node.Handle is not null;
        switch (fault.Kind)
        {
            case FaultKind.Crash or FaultKind.Leave when TryLose(node):
                world.Faults.Count(fault.Kind);
                await node.StopAsync(crash: fault.Kind == FaultKind.Crash);
                await world.DelayAsync(fault.Duration);
                await node.StartAsync(hasNewKey: fault.Others % 3 == 0 && !world.Plan.HasDisks);
                if (wasOpen)
                    node.Open();
                break;
            case FaultKind.Withdrawal when wasOpen && TryLose(node):
                world.Faults.Count(fault.Kind);
                await node.CloseAsync();
                await world.DelayAsync(fault.Duration);
                node.Open();
                break;
            case FaultKind.Pause:
                world.Faults.Count(fault.Kind);
                world.Record(node.Index, "pauses");
                node.Processor.Pause();
                await world.DelayAsync(fault.Duration);
                world.Record(node.Index, "goes on");
                node.Processor.Resume();
                break;
            default:
                break; // this fault would exceed the fault tolerance
        }
    }
}
