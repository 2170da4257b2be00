using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Derives a deduplication id for a command that was submitted without one. In a group without a quorum, a command can be rolled back when
/// a network partition heals, and then be executed again. All members derive the same id, so that it is executed again only once
/// (docs/protocol/groups.md#repeatable-calls).
/// </summary>
internal static class ReexecutionId
{
    // An id is the term and index (the cursor) of the command's original log entry, followed by a hash of them and the group.
    private const int CursorLength = 2 * sizeof(ulong), HashLength = UniqueId.Length - CursorLength;

    /// <summary>
    /// Returns the id of a log entry. <paramref name="lineage"/> identifies the bootstrap that started the log. It is needed for entries of
    /// term 1, because every bootstrap uses that term.
    /// </summary>
    public static UniqueId Create(GroupId group, LogCursor entry, UniqueId? lineage)
    {
        Span<byte> id = stackalloc byte[UniqueId.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(id, entry.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(id[sizeof(ulong)..], entry.Index.Value);
        var hash = group.Derive(id[..CursorLength]);
        if (entry.Term == Term.One && lineage is { } bootstrapId)
            hash = hash.Derive(bootstrapId);
        hash.AsSpan()[..HashLength].CopyTo(id[CursorLength..]);
        return UniqueId.FromRaw(id);
    }

    /// <summary>Whether a log contains the entry that an id was derived from. If so, the original execution has survived.</summary>
    public static bool IsInLog(UniqueId id, GroupId group, ILogStore log, UniqueId? lineage)
    {
        var entry = new LogCursor(
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan())),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()[sizeof(ulong)..])));
        return log.TermAt(entry.Index) == entry.Term && Create(group, entry, lineage) == id;
    }
}
