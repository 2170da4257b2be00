using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Derives a deduplication id for re-executing a rolled-back command that had none. The id encodes the original log position, so it is the
/// same on all members (docs/protocol/groups.md#repeatable-calls).
/// </summary>
internal static class ReexecutionId
{
    private const int CursorLength = 2 * sizeof(ulong);

    /// <summary>Returns the id of a log entry.</summary>
    /// <param name="group">The group id.</param>
    /// <param name="entry">The entry's log position.</param>
    /// <param name="lineage">The id of the log's bootstrap, which distinguishes entries of term 1.</param>
    public static UniqueId Of(GroupId group, LogCursor entry, UniqueId? lineage)
    {
        Span<byte> id = stackalloc byte[UniqueId.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(id, entry.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(id[sizeof(ulong)..], entry.Index.Value);
        var hash = group.Derive(id[..CursorLength]);
        if (entry.Term == Term.One && lineage is { } bootstrapId)
            hash = hash.Derive(bootstrapId);
        hash.AsSpan()[..CursorLength].CopyTo(id[CursorLength..]);
        return UniqueId.FromRaw(id);
    }

    /// <summary>Whether a log contains the entry that an id was derived from. If so, the original execution has survived.</summary>
    public static bool IsInLog(UniqueId id, GroupId group, ILogStore log, UniqueId? lineage)
    {
        var entry = new LogCursor(
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan())),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()[sizeof(ulong)..])));
        return log.TermAt(entry.Index) == entry.Term && Of(group, entry, lineage) == id;
    }
}
