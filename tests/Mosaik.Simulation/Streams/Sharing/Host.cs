using System.Net;
using Mosaik.Primitives;
using Mosaik.Simulation.Groups;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>One process. It can run a producer and a member of each subscription.</summary>
/// <param name="index">The number of the process.</param>
/// <param name="identity">The number of its key, which a restarted process can share with its predecessor.</param>
/// <param name="node">The node.</param>
/// <param name="processor">The scheduler of the node and of its application.</param>
internal sealed class Host(int index, int identity, Network node, NodeProcessor processor)
{
    public int Index => index;

    public int Identity => identity;

    public Network Node => node;

    public NodeProcessor Processor => processor;

    public PeerId Id { get; } = node.Local.Id;

    public IPAddress Address { get; } = node.Local.Endpoint.LocalAddresses[0].Address;

    /// <summary>Whether the process has crashed. The oracles ignore whatever its node does afterwards.</summary>
    public bool IsDead { get; set; }

    /// <summary>Whether the handlers take so long that the members keep a backlog.</summary>
    public bool IsSlow { get; set; }

    /// <summary>The sum of the given-up messages in the node's log.</summary>
    public long LoggedLossCount { get; set; }

    /// <summary>Waits on the process's own clock, so that a pause also stops the application.</summary>
    public async Task DelayAsync(TimeSpan duration, CancellationToken cancellationToken = default) =>
        await new Signal(processor, processor.Clock).WaitAsync(duration, cancellationToken);

    public override string ToString() => $"n{index}";
}
