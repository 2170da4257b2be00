using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the full text of long <see cref="GroupFigures.MissingVoters"/> explanations (docs/protocol/figures.md#long-reasons).
/// <see cref="PersistenceCodec"/> must truncate these texts for compatibility with older releases, so this section repeats them with a
/// larger limit.
/// </summary>
internal static class LongReasonsCodec
{
    private const byte SectionTag = 0xb9;
    private const int MaxReasonLength = 600;

    public static void Write(ref PostcardWriter writer, IEnumerable<GroupFigures> groups)
    {
        var truncatedGroups = groups.Where(static group => group.MissingVoters?.Length > PersistenceCodec.MaxReasonLength).ToList();
        if (truncatedGroups.Count == 0)
            return;
        writer.WriteByte(SectionTag);
        foreach (var group in BeginList(ref writer, truncatedGroups, DetailsCodec.MaxListLength))
        {
            writer.WriteRaw(group.Id.AsSpan());
            WriteText(ref writer, group.MissingVoters ?? "", MaxReasonLength);
        }
    }

    public static IReadOnlyList<(GroupId Group, string Reason)> Read(ref PostcardReader reader) =>
        reader.TryReadSectionTag(SectionTag) ? reader.ReadList(DetailsCodec.MaxListLength, static (ref r) => ((GroupId)r.ReadId(), r.ReadText(MaxReasonLength))) : [];
}
