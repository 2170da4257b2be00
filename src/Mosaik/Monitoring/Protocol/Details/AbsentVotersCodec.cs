using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the section of a status report that lists the absent voters of each group (docs/protocol/figures.md#missing-voters).
/// </summary>
internal static class AbsentVotersCodec
{
    private const byte SectionTag = 0xb7;

    public static void Write(ref PostcardWriter writer, IReadOnlyList<(GroupId Group, VoterRecord Voter)> voters)
    {
        if (voters.Count == 0)
            return;
        writer.WriteByte(SectionTag);
        foreach (var (group, voter) in BeginList(ref writer, voters, DetailsCodec.MaxListLength))
        {
            writer.WriteRaw(group.AsSpan());
            writer.WriteRaw(voter.Member.PeerId.AsSpan());
            WriteText(ref writer, voter.Name ?? "");
            writer.WriteUInt32(voter.HasDisk switch { false => 0u, true => 1u, null => 2u });
        }
    }

    public static IReadOnlyList<(GroupId Group, VoterRecord Voter)> Read(ref PostcardReader reader) =>
        reader.TryReadSectionTag(SectionTag) ? reader.ReadList(DetailsCodec.MaxListLength, static (ref r) => ((GroupId)r.ReadId(), ReadVoter(ref r))) : [];

    private static VoterRecord ReadVoter(ref PostcardReader reader) => new(
        new GroupMember(reader.ReadPeerUnchecked(), Incarnation.None),
        reader.ReadText() is { Length: > 0 } name ? name : null,
        reader.ReadNumber() switch { 0 => false, 1 => true, _ => null });
}
