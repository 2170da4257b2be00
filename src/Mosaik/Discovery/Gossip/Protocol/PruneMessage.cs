using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Asks a neighbor to send IHave instead of payloads, which removes the link from the broadcast tree.</summary>
internal sealed record PruneMessage : GossipMessage
{
    public static PruneMessage Instance { get; } = new();

    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Prune;

    private protected override void WriteBody(ref PostcardWriter writer)
    {
    }
}
