using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the section of a status report that lists the groups with conflicting histories
/// (docs/protocol/cluster.md#conflicts-in-the-status-report).
/// </summary>
internal static class ConflictsCodec
{
    private const byte SectionTag = 0xb8;

    public static void Write(ref PostcardWriter writer, IReadOnlyList<MemberReport> conflicts)
    {
        if (conflicts.Count == 0)
            return;
        writer.WriteByte(SectionTag);
        foreach (var report in DetailFields.BeginList(ref writer, conflicts, DetailsCodec.MaxListLength))
            writer.WriteBytes(new ClusterReply.Member(report).Encode());
    }

    public static IReadOnlyList<MemberReport> Read(ref PostcardReader reader)
    {
        var replies = reader.TryReadSectionTag(SectionTag) ? reader.ReadList(DetailsCodec.MaxListLength, static (ref r) => ClusterReply.Decode(r.ReadBytes())) : [];
        var reports = replies.OfType<ClusterReply.Member>().Select(static reply => reply.Report).ToArray();
        return reader.Require(reports.Length == replies.Length) ? reports : [];
    }
}
