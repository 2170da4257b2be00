using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A message that carries a broadcast payload. The wire protocol calls it <c>Gossip</c>.</summary>
/// <param name="Id">The BLAKE3 hash of the content. Decoding does not verify it.</param>
/// <param name="Content">The bytes.</param>
/// <param name="Scope">Whether receivers forward the message (swarm scope), and if so, its hop count (round).</param>
internal sealed record BroadcastMessage(MessageId Id, ReadOnlyMemory<byte> Content, GossipScope Scope) : GossipMessage(GossipMessageKind.Gossip)
{
    private const uint SwarmVariant = 0, NeighborsVariant = 1, ScopeVariantCount = 2;

    private bool IsIdVerified { get; init; }

    /// <summary>Creates the message for a payload that this node originates.</summary>
    public static BroadcastMessage Create(ReadOnlyMemory<byte> content, GossipScope scope)
    {
        var id = MessageId.FromContent(content.Span);
        VerifiedPayloadCache.Shared.Add(id, content);
        return new BroadcastMessage(id, content, scope) { IsIdVerified = true };
    }

    /// <summary>Checks that the id matches the content. Cached payloads are not hashed again.</summary>
    public bool VerifyId()
    {
        if (IsIdVerified)
            return true;
        if (MessageId.FromContent(Content.Span) != Id)
            return false;
        VerifiedPayloadCache.Shared.Add(Id, Content);
        return true;
    }

    public static BroadcastMessage Read(ref PostcardReader reader)
    {
        var id = new MessageId(reader.ReadId());
        var content = reader.ReadBytes();
        var isSwarm = reader.ReadUInt32(max: ScopeVariantCount - 1) == SwarmVariant;
        var scope = isSwarm ? GossipScope.FromSwarmRound(reader.ReadUInt16()) : GossipScope.Neighbors;
        var isKnown = VerifiedPayloadCache.Shared.TryGet(id, content, out var payload);
        return new BroadcastMessage(id, isKnown ? payload : content.ToArray(), scope) { IsIdVerified = isKnown };
    }

    public void Write(ref PostcardWriter writer)
    {
        Id.Write(ref writer);
        writer.WriteBytes(Content.Span);
        writer.WriteVariant(Scope.IsSwarm ? SwarmVariant : NeighborsVariant);
        if (Scope.IsSwarm)
            writer.WriteUInt16(Scope.Round);
    }
}
