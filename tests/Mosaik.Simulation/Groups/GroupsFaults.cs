namespace Mosaik.Simulation.Groups;

/// <summary>
/// Injects the faults of a plan. A node has at most one process fault at a time, and a group never loses more voters than it tolerates.
/// </summary>
internal sealed class GroupsFaults(GroupsWorld world)
{
    private const int Breaks = 4;
    private readonly LinkFaults _links = new(
        world, [.. world.Nodes.Select(static node => node.Host)], world.Plan.MaxLatency, world.Plan.Loss);

    public async Task RunAsync(GroupFault fault)
    {
        await world.DelayAsync(fault.At - world.Now);
        var node = world.Nodes[fault.Node];
        GroupNode[] disturbed = fault.Kind is FaultKind.Partition or FaultKind.LatencyTail
            ? [.. world.Nodes]
            : fault.Kind is FaultKind.OneWay or FaultKind.ConnectionLost ? [node, .. OthersOf(fault)] : [node];
        foreach (var one in disturbed)
            one.BeginFault();
        await InjectAsync(node, fault);
        foreach (var one in disturbed)
            one.EndFault();
    }

    private async Task InjectAsync(GroupNode node, GroupFault fault)
    {
        switch (fault.Kind)
        {
            case FaultKind.Partition or FaultKind.OneWay:
                await _links.PartitionAsync(fault);
                foreach (var member in world.Members)
                    member.BondMonitor.OnHealed();
                break;
            case FaultKind.ConnectionLost:
                await BreakAsync(node, fault);
                break;
            case FaultKind.LatencyTail:
                await _links.SlowDownAsync(fault);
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

    private async Task InterruptAsync(GroupNode node, GroupFault fault)
    {
        var group = world.Groups[fault.Others % world.Groups.Count];
        switch (fault.Kind)
        {
            case FaultKind.Crash or FaultKind.Leave when world.Groups.All(g => g.TryLose(node)):
                world.Faults.Count(fault.Kind);
                await node.StopAsync(crash: fault.Kind == FaultKind.Crash);
                await world.DelayAsync(fault.Duration);
                await node.StartAsync(hasNewKey: fault.Others % 3 == 0 && !world.Plan.HasDisks);
                break;
            case FaultKind.Withdrawal when node.MemberOf(group) is not null && group.TryLose(node):
                world.Faults.Count(fault.Kind);
                await node.LeaveAsync(group);
                await world.DelayAsync(fault.Duration);
                node.Join(group);
                break;
            case FaultKind.BrokenMachine when node.MemberOf(group) is { } member && group.TryLose(node):
                world.Faults.Count(fault.Kind);
                await BreakMachineAsync(node, group, member, fault);
                break;
            case FaultKind.Pause:
                world.Faults.Count(fault.Kind);
                world.Record(node.Index, "pauses");
                node.Processor.Pause();
                await world.DelayAsync(fault.Duration);
                world.Record(node.Index, "goes on");
                node.Processor.Resume();
                break;
            case FaultKind.Revocation when world.Plan.HasTickets:
                world.Faults.Count(fault.Kind);
                world.Record(node.Index, "loses its ticket");
                node.Network!.Discovery.ReplaceTicket(world.TicketIssuer.Issue(fault.Duration / 2)); // the node is running
                await world.DelayAsync(fault.Duration);
                node.Network.Discovery.ReplaceTicket(world.TicketIssuer.Issue(null));
                break;
            default:
                break; // the group would not tolerate the fault, or the fault does not apply
        }
    }

    /// <summary>Makes the state machine throw at the next note. Only this group on this node may terminate.</summary>
    private async Task BreakMachineAsync(GroupNode node, SimulatedGroup group, Membership member, GroupFault fault)
    {
        member.ScheduleFailure();
        await world.DelayAsync(fault.Duration);
        if (!member.IsBroken)
        {
            member.CancelFailure();
            return;
        }

        await member.EndAsync();
        if (world.Groups.Any(g => g != group && node.MemberOf(g) is { IsRunning: false }))
            world.Fail("RE-5", $"{member} has ended, and other groups with it");
        await node.RejoinAsync(group);
    }

    /// <summary>Repeatedly breaks the bonds between a node and some of its peers.</summary>
    private async Task BreakAsync(GroupNode node, GroupFault fault)
    {
        world.Faults.Count(fault.Kind);
        for (var i = 0; i < Breaks; i++)
        {
            foreach (var other in OthersOf(fault))
            {
                node.BreakBonds(other);
                other.BreakBonds(node);
            }

            world.Record(node.Index, "bonds break", fault.Others);
            await world.DelayAsync(fault.Duration / Breaks);
        }
    }

    private IEnumerable<GroupNode> OthersOf(GroupFault fault) =>
        fault.OthersOf(world.Nodes.Count).Select(i => world.Nodes[i]);
}
