using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>The reasons for a missing leader that their original field truncates (docs/protocol/figures.md#long-reasons).</summary>
internal static class LongReasonsCodec
{
    private const byte Mark = 0xb9;
    private const int MaxReason = 600;

    public static void Write(ref PostcardWriter writer, IEnumerable<GroupFigures> groups)
    {
        var truncated = groups.Where(static group => group.MissingVoters?.Length > PersistenceCodec.MaxClause).ToList();
        if (truncated.Count == 0)
            return;
        writer.WriteByte(Mark);
        foreach (var group in BeginList(ref writer, truncated, DetailsCodec.MaxListed))
        {
            writer.WriteRaw(group.Id.AsSpan());
            WriteText(ref writer, group.MissingVoters ?? "", MaxReason);
        }
    }

    public static IReadOnlyList<(GroupId Group, string Reason)> Read(ref PostcardReader reader) =>
        reader.TryReadMark(Mark) ? reader.ReadList(DetailsCodec.MaxListed, static (ref r) => ((GroupId)r.ReadId(), r.ReadText(MaxReason))) : [];
}
