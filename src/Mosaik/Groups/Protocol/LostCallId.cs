using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The id under which a command without one is executed again: the same on all members that had it, and it says which entry that was
/// (docs/protocol/groups.md#repeatable-calls).
/// </summary>
internal static class LostCallId
{
    private const int CursorLength = 2 * sizeof(ulong);

    /// <summary>That of an entry.</summary>
    /// <param name="group">Its group.</param>
    /// <param name="entry">Its place.</param>
    /// <param name="lineage">The founding of its log, which counts in term 1.</param>
    public static UniqueId Of(GroupId group, LogCursor entry, UniqueId? lineage)
    {
        Span<byte> id = stackalloc byte[UniqueId.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(id, entry.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(id[sizeof(ulong)..], entry.Index.Value);
        var hash = group.Derive(id[..CursorLength]);
        if (entry.Term == Term.One && lineage is { } founding)
            hash = hash.Derive(founding);
        hash.AsSpan()[..CursorLength].CopyTo(id[CursorLength..]);
        return UniqueId.FromRaw(id);
    }

    /// <summary>Whether an id is that of an entry which a log has: the history in which the command was executed first goes on after all.</summary>
    public static bool IsIn(UniqueId id, GroupId group, ILogStore log, UniqueId? lineage)
    {
        var entry = new LogCursor(
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan())),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()[sizeof(ulong)..])));
        return log.TermAt(entry.Index) == entry.Term && Of(group, entry, lineage) == id;
    }
}
