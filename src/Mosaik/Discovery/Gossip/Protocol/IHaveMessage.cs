using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The PlumTree IHave message. It lists payload ids for a neighbor that is not sent full payloads. The neighbor can request a missing
/// payload with Graft.
/// </summary>
/// <param name="Items">The payloads.</param>
internal sealed record IHaveMessage(IReadOnlyList<AdvertisedPayload> Items) : GossipMessage
{
    private const int MinItemSize = UniqueId.Length + 1, MaxItemSize = UniqueId.Length + 3;

    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.IHave;

    /// <summary>
    /// The maximum number of items per frame. As in Rust, 33 bytes are reserved for the topic id and layer tag, and 3 for the message
    /// header.
    /// </summary>
    public static int GetMaxItemCount(int maxMessageSize) => (maxMessageSize - 33 - 3) / MaxItemSize;

    public static IHaveMessage Read(ref PostcardReader reader) =>
        new(reader.ReadList(int.MaxValue, static (ref r) => new AdvertisedPayload(new MessageId(r.ReadId()), r.ReadUInt16()), MinItemSize));

    private protected override void WriteBody(ref PostcardWriter writer)
    {
        writer.WriteCount(Items.Count);
        foreach (var item in Items)
        {
            item.Id.Write(ref writer);
            writer.WriteUInt16(item.Round);
        }
    }
}
