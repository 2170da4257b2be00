using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>Describes a log from the time without a quorum well enough to tell whether it has another log's entries. Immutable.</summary>
/// <param name="TermEnds">The last entry of each of its latest terms, newest first. The list is never empty.</param>
/// <param name="Origin">The start of its lineage, or 0 if that is unknown.</param>
internal sealed record ConvertedLog(IReadOnlyList<LogCursor> TermEnds, ulong Origin)
{
    public const int MaxTerms = 256;

    public static ConvertedLog Read(ref PostcardReader reader)
    {
        var log = new ConvertedLog(reader.ReadList(MaxTerms, static (ref r) => r.ReadCursor()), reader.ReadUInt64());
        _ = reader.Require(log.TermEnds.Count > 0);
        return log;
    }

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteCount(TermEnds.Count);
        foreach (var end in TermEnds)
            end.Write(ref writer);
        writer.WriteUInt64(Origin);
    }

    /// <summary>Whether this log provably has every entry of the log with that end and origin. Only term 1 can have had several leaders.</summary>
    public bool Contains(LogCursor end, ulong origin) =>
        TermEnds.Any(own => own.Term == end.Term && own.Index >= end.Index) && (end.Term.Value > 1 || Origin == origin || Origin == 0 || origin == 0);
}
