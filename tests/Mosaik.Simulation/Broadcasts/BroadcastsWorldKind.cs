namespace Mosaik.Simulation.Broadcasts;

/// <summary>The world <c>broadcasts</c>: the routing of the SignalR backplane on complete nodes, under partitions, slow links and crashes.</summary>
/// <remarks>
/// BR-1: a message arrives at every node that it is addressed to, and at every node whose subscription was confirmed when it was published,
/// unless one of the two crashes or the receiver reports a gap. BR-2: the messages of a sender arrive in order and once. BR-3: an addressed
/// message reaches no other node, and without faults a published message reaches only subscribers. BR-4: a subscription is confirmed within
/// 2.6 s, whatever fails.
/// </remarks>
internal sealed class BroadcastsWorldKind : IWorld
{
    public string Name => "broadcasts";

    public int Plan => 1;

    public string Summary => "3-5 whole nodes that subscribe, publish and address messages; BR-1 to BR-4";

    public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 5);

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new BroadcastsWorld(seed, options);
        return world.Run(seed);
    }
}
