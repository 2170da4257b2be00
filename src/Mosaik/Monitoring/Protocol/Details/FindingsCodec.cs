using Mosaik.Diagnostics;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>Encodes the findings of a node's modules (docs/protocol/figures.md#findings).</summary>
internal static class FindingsCodec
{
    private const byte SectionTag = 0xbb;
    private const int MaxTextLength = 600;

    public static void Write(ref PostcardWriter writer, IReadOnlyList<Finding> findings)
    {
        if (findings.Count == 0)
            return;
        writer.WriteByte(SectionTag);
        foreach (var finding in BeginList(ref writer, findings, FindingSources.MaxFindings))
        {
            WriteText(ref writer, finding.Code);
            writer.WriteUInt32((uint)finding.Level);
            foreach (var text in (ReadOnlySpan<string>)[finding.Summary, finding.Cause, finding.Impact, finding.Fix])
                WriteText(ref writer, text, MaxTextLength);
            writer.WriteByte(finding.Group is null ? (byte)0 : (byte)1);
            if (finding.Group is { } group)
                writer.WriteRaw(group.AsSpan());
        }
    }

    public static IReadOnlyList<Finding> Read(ref PostcardReader reader) =>
        reader.TryReadSectionTag(SectionTag) ? reader.ReadList(FindingSources.MaxFindings, ReadFinding) : [];

    private static Finding ReadFinding(ref PostcardReader reader) => new(
        reader.ReadText(), (FindingLevel)reader.ReadNumber((long)FindingLevel.Unhealthy),
        reader.ReadText(MaxTextLength), reader.ReadText(MaxTextLength), reader.ReadText(MaxTextLength), reader.ReadText(MaxTextLength))
    {
        Group = reader.ReadByte() == 0 ? default(GroupId?) : (GroupId)reader.ReadId(),
    };
}
