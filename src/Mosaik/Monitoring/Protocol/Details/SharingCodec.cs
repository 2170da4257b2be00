using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>Encodes the section of a status report that has the shared subscriptions of the node's producers (docs/protocol/figures.md#shared-subscriptions).</summary>
internal static class SharingCodec
{
    private const byte SectionTag = 0xc3;

    public static void Write(ref PostcardWriter writer, IReadOnlyList<SharedSubscriptionState> subscriptions)
    {
        foreach (var subscription in BeginSection(ref writer, SectionTag, subscriptions, DetailsCodec.MaxListLength))
        {
            writer.WriteRaw(subscription.Stream.AsSpan());
            WriteText(ref writer, subscription.Name, SharingRequest.MaxNameBytes);
            foreach (var member in BeginList(ref writer, subscription.Members, DetailsCodec.MaxListLength))
            {
                writer.WriteRaw(member.Id.AsSpan());
                writer.WriteUInt32((uint)member.Role);
                writer.WriteUInt64((ulong)member.FinishedCount);
                writer.WriteUInt64((ulong)member.UnfinishedCount);
            }

            writer.WriteUInt64((ulong)subscription.UnfinishedCount);
            WriteDuration(ref writer, subscription.OldestAge);
            writer.WriteUInt64((ulong)subscription.RedeliveredCount);
            writer.WriteUInt64((ulong)subscription.AbandonedCount);
        }
    }

    public static SharedSubscriptionState[] Read(ref PostcardReader reader) =>
        reader.TryReadSectionTag(SectionTag) ? reader.ReadList(DetailsCodec.MaxListLength, ReadSubscription) : [];

    private static SharedSubscriptionState ReadSubscription(ref PostcardReader reader) => new(
        (StreamId)reader.ReadId(), reader.ReadText(SharingRequest.MaxNameBytes), reader.ReadList(DetailsCodec.MaxListLength, ReadMember),
        UnfinishedCount: reader.ReadNumber(), OldestAge: reader.ReadDuration(), RedeliveredCount: reader.ReadNumber(), AbandonedCount: reader.ReadNumber());

    private static SharedMemberState ReadMember(ref PostcardReader reader) => new(
        reader.ReadPeerUnchecked(), (MemberRole)reader.ReadNumber(max: (long)MemberRole.Leaving), FinishedCount: reader.ReadNumber(), UnfinishedCount: reader.ReadNumber());
}
