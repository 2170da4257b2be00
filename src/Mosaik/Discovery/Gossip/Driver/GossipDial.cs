using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>An outbound connection attempt, which is queued, running or canceled.</summary>
internal sealed class GossipDial(PeerId peer) : CancellationTokenSource
{
    public PeerId Peer { get; } = peer;
}
