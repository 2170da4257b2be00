using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The PlumTree IHave message. It lists payload ids for a neighbor that is not sent full payloads. The neighbor can request a missing
/// payload with Graft.
/// </summary>
/// <param name="Items">The payloads.</param>
internal sealed record IHaveMessage(IReadOnlyList<AdvertisedPayload> Items) : GossipMessage(GossipMessageKind.IHave)
{
    private const int MinItemSize = UniqueId.Length + 1, MaxItemSize = UniqueId.Length + 3; // an id and a 16-bit varint
    private const int TopicIdAndLayerTagSize = 33, MessageHeaderSize = 3;

    /// <summary>The maximum number of items per frame. It reserves the same space for headers as the Rust implementation.</summary>
    public static int GetMaxItemCount(int maxMessageSize) => (maxMessageSize - TopicIdAndLayerTagSize - MessageHeaderSize) / MaxItemSize;

    public static IHaveMessage Read(ref PostcardReader reader) =>
        new(reader.ReadList(int.MaxValue, static (ref r) => new AdvertisedPayload(new MessageId(r.ReadId()), r.ReadUInt16()), MinItemSize));
}
