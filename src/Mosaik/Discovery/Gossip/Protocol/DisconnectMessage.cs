using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Notifies a peer that it is no longer the sender's neighbor.</summary>
/// <param name="IsAlive">Whether the sender stays in the topic and may be kept in the passive view.</param>
internal sealed record DisconnectMessage(bool IsAlive) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Disconnect;

    public static DisconnectMessage Read(ref PostcardReader reader)
    {
        var isAlive = reader.ReadBool();
        _ = reader.ReadBool(); // an obsolete field
        return new DisconnectMessage(isAlive);
    }

    private protected override void WriteBody(ref PostcardWriter writer)
    {
        writer.WriteBool(IsAlive);
        writer.WriteBool(false);
    }
}
