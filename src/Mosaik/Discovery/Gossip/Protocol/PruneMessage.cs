using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The PlumTree Prune message. It asks a neighbor to send only payload ids (IHave) instead of full payloads, which removes the link from
/// the broadcast tree.
/// </summary>
internal sealed record PruneMessage : GossipMessage
{
    public static PruneMessage Instance { get; } = new();

    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Prune;

    private protected override void WriteBody(ref PostcardWriter writer)
    {
    }
}
