using System.Net;

namespace Mosaik.Simulation.Groups;

/// <summary>Injects network faults between healthy nodes.</summary>
/// <param name="world">The simulation.</param>
/// <param name="hosts">The addresses of the nodes.</param>
/// <param name="maxLatency">The maximum link latency when no fault is active.</param>
/// <param name="loss">The loss rate of the links.</param>
internal sealed class LinkFaults(NodeWorld world, IReadOnlyList<IPAddress> hosts, TimeSpan maxLatency, double loss)
{
    /// <summary>All links are slow for a while.</summary>
    public async Task SlowDownAsync(GroupFault fault)
    {
        world.Faults.Count(fault.Kind);
        world.Transports.Links.Default = NodeWorld.Links(
            TimeSpan.FromMilliseconds(50 + (fault.Duration.TotalMilliseconds % 400)), loss);
        await world.DelayAsync(fault.Duration);
        world.Transports.Links.Default = NodeWorld.Links(maxLatency, loss);
    }

    /// <summary>Partitions the nodes for a while. A one-way fault blocks only the messages from one node to some others.</summary>
    public async Task PartitionAsync(GroupFault fault)
    {
        world.Faults.Count(fault.Kind);
        world.Record(fault.Node, fault.Kind == FaultKind.Partition ? "is cut off" : "one way", fault.Others);
        IPAddress[] others = [.. fault.OthersOf(hosts.Count).Select(i => hosts[i])];
        var isWide = fault.Kind == FaultKind.Partition && fault.Duration.Ticks / TimeSpan.TicksPerMillisecond % 2 == 0;
        IPAddress[] near = isWide ? [.. hosts.Except(others)] : [hosts[fault.Node]];
        (IPAddress From, IPAddress To)[] directions = [.. from a in near from b in others select (a, b)];
        if (fault.Kind == FaultKind.Partition)
            directions = [.. directions, .. directions.Select(static link => (link.To, link.From))];
        foreach ((var from, var to) in directions)
            world.Transports.Links.Block(from, to);
        await world.DelayAsync(fault.Duration);
        foreach ((var from, var to) in directions)
            world.Transports.Links.Unblock(from, to);
        world.Record(fault.Node, "healed", fault.Others);
    }
}
