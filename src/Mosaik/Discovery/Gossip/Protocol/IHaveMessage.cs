using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Payloads that the sender has and does not push to us.</summary>
/// <param name="Items">The payloads.</param>
internal sealed record IHaveMessage(IReadOnlyList<Announced> Items) : GossipMessage
{
    private const int MinimumItemSize = UniqueId.Length + 1, LargestItemSize = UniqueId.Length + 3;

    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.IHave;

    /// <summary>
    /// Items sent in one frame: as Rust counts, with topic id, layer tag and head of the message apart.
    /// </summary>
    public static int MaxItems(int maxMessageSize) => (maxMessageSize - 33 - 3) / LargestItemSize;

    public static IHaveMessage Read(ref PostcardReader reader) =>
        new(reader.ReadList(int.MaxValue, static (ref r) => new Announced(new MessageId(r.ReadId()), r.ReadUInt16()), MinimumItemSize));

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
