using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The PlumTree Graft message. It asks a neighbor to send full payloads again (eager push), which adds the link to the broadcast tree. It
/// can also request one missing payload.
/// </summary>
/// <param name="Id">The id of the missing payload, or null if no payload is requested.</param>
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
