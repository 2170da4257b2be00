using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Encodes and decodes gossip frames. A frame is a 4-byte big-endian length followed by a postcard-encoded message.</summary>
/// <remarks>The messages belong to two protocol layers: HyParView for membership, and Plumtree for broadcast.</remarks>
internal static class GossipCodec
{
    public const int PrefixLength = 4;

    private const uint LayerCount = 2, MembershipKindCount = 6, BroadcastKindCount = 4;

    /// <summary>
    /// The encoded size of a broadcast's two type tags, message id, scope and initial hop count. Excludes the content's length prefix.
    /// </summary>
    private const int BroadcastOverhead = 1 + 1 + UniqueId.Length + 1 + 1;

    /// <summary>Encodes the first frame of a stream, which names its topic.</summary>
    public static byte[] EncodeHeader(TopicId topic) => CreateFrame(topic.Value.AsSpan());

    /// <summary>Decodes the payload of a stream's first frame. Bytes after the topic are ignored.</summary>
    public static bool TryDecodeHeader(ReadOnlySpan<byte> payload, out TopicId topic)
    {
        topic = default;
        if (payload.Length < UniqueId.Length)
            return false;
        topic = new TopicId(UniqueId.FromRaw(payload[..UniqueId.Length]));
        return true;
    }

    /// <summary>Encodes a message with its length prefix.</summary>
    public static byte[] Encode(GossipMessage message)
    {
        var writer = new PostcardWriter(stackalloc byte[512]);
        try
        {
            writer.WriteVariant((uint)message.Kind >> 8); // the protocol layer: 0 for membership, 1 for broadcast
            writer.WriteVariant((uint)message.Kind & 0xff);
            WriteBody(message, ref writer);
            return CreateFrame(writer.Written);
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>
    /// Whether a payload of this length may be sent. Sent payloads must be shorter than the limit, although received payloads may equal it.
    /// </summary>
    public static bool IsWithinSendLimit(int payloadLength, int maxMessageSize) => payloadLength < maxMessageSize;

    /// <summary>Returns the maximum content size, in bytes, for a broadcast that this node originates.</summary>
    public static int GetMaxContentLength(GossipScope scope, int maxMessageSize)
    {
        // A swarm broadcast is forwarded to all nodes. Other broadcasts reach only the neighbors, and have no hop count.
        var overhead = scope.IsSwarm ? BroadcastOverhead : BroadcastOverhead - 1;
        var availableBytes = maxMessageSize - 1 - overhead; // for the content and its length prefix, strictly below the limit
        var length = availableBytes - 1;
        while (length + GetVarintLength(length) > availableBytes)
            length--;
        return length;
    }

    /// <summary>Decodes the payload of a frame; bytes after the message are ignored.</summary>
    /// <param name="payload">Untrusted bytes, no longer than the frame limit.</param>
    /// <param name="message">The message, which holds no reference to <paramref name="payload"/>.</param>
    public static bool TryDecode(ReadOnlySpan<byte> payload, [NotNullWhen(true)] out GossipMessage? message)
    {
        var reader = new PostcardReader(payload);
        var layer = reader.ReadUInt32(LayerCount - 1);
        var tag = reader.ReadUInt32((layer == 0 ? MembershipKindCount : BroadcastKindCount) - 1);
        var body = ReadBody((GossipMessageKind)((layer << 8) | tag), ref reader);
        message = reader.IsValid() ? body : null;
        return message is not null;
    }

    private static GossipMessage ReadBody(GossipMessageKind kind, ref PostcardReader reader) => kind switch
    {
        GossipMessageKind.Join => new JoinMessage(GossipPeerInfo.ReadData(ref reader)),
        GossipMessageKind.ForwardJoin => new ForwardJoinMessage(GossipPeerInfo.Read(ref reader), reader.ReadUInt16()),
        GossipMessageKind.Shuffle => new ShuffleMessage(GossipPeerInfo.ReadId(ref reader), GossipPeerInfo.ReadList(ref reader), reader.ReadUInt16()),
        GossipMessageKind.ShuffleReply => new ShuffleReplyMessage(GossipPeerInfo.ReadList(ref reader)),
        GossipMessageKind.Neighbor => new NeighborMessage((NeighborPriority)reader.ReadUInt32(max: 1), GossipPeerInfo.ReadData(ref reader)),
        GossipMessageKind.Disconnect => DisconnectMessage.Read(ref reader),
        GossipMessageKind.Gossip => BroadcastMessage.Read(ref reader),
        GossipMessageKind.Graft => new GraftMessage(reader.ReadBool() ? new MessageId(reader.ReadId()) : null, reader.ReadUInt16()),
        GossipMessageKind.IHave => IHaveMessage.Read(ref reader),
        _ => PruneMessage.Instance,
    };

    private static void WriteBody(GossipMessage message, ref PostcardWriter writer)
    {
        switch (message)
        {
            case BroadcastMessage broadcast:
                broadcast.Write(ref writer);
                break;
            case IHaveMessage iHave:
                writer.WriteCount(iHave.Items.Count);
                foreach (var item in iHave.Items)
                {
                    item.Id.Write(ref writer);
                    writer.WriteUInt16(item.Round);
                }

                break;
            case GraftMessage graft:
                writer.WriteOption(graft.Id is not null);
                graft.Id?.Write(ref writer);
                writer.WriteUInt16(graft.Round);
                break;
            case JoinMessage join:
                GossipPeerInfo.WriteData(ref writer, join.Data);
                break;
            case ForwardJoinMessage forwardJoin:
                forwardJoin.Peer.Write(ref writer);
                writer.WriteUInt16(forwardJoin.Ttl);
                break;
            case ShuffleMessage shuffle:
                writer.WriteRaw(shuffle.Origin.AsSpan());
                GossipPeerInfo.WriteList(ref writer, shuffle.Nodes);
                writer.WriteUInt16(shuffle.Ttl);
                break;
            case ShuffleReplyMessage reply:
                GossipPeerInfo.WriteList(ref writer, reply.Nodes);
                break;
            case NeighborMessage neighbor:
                writer.WriteVariant((uint)neighbor.Priority);
                GossipPeerInfo.WriteData(ref writer, neighbor.Data);
                break;
            case DisconnectMessage disconnect:
                writer.WriteBool(disconnect.IsAlive);
                writer.WriteBool(false); // an obsolete field
                break;
        }
    }

    private static byte[] CreateFrame(ReadOnlySpan<byte> payload)
    {
        var frame = new byte[PrefixLength + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame, payload.Length);
        payload.CopyTo(frame.AsSpan(PrefixLength));
        return frame;
    }

    private static int GetVarintLength(int value) => (int.Log2(value) / 7) + 1;
}
