using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Asks a neighbor to resume eager push, which adds the link to the broadcast tree. It can also request one payload.</summary>
/// <param name="Id">The missing payload, or null to change only the tree.</param>
/// <param name="Round">The hop count with which the payload was advertised.</param>
internal sealed record GraftMessage(MessageId? Id, ushort Round) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Graft;

    private protected override void WriteBody(ref PostcardWriter writer)
    {
        writer.WriteOption(Id is not null);
        Id?.Write(ref writer);
        writer.WriteUInt16(Round);
    }
}
