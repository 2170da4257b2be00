using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// The roster that a state stands on, in groups that have one: the entry as it is in the log, and its index.
/// </summary>
internal sealed class RosterAt(LogIndex index, ReadOnlyMemory<byte> entry)
{
    private const int MaxVarint = 10;

    /// <summary>The roster of a group's committed state; null where there is none.</summary>
    public static RosterAt? Of((LogIndex Index, ConfigEntry Entry)? roster) =>
        roster is { } known ? new RosterAt(known.Index, known.Entry.Encode()) : null;

    /// <summary>Reads what <see cref="Encode"/> wrote.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, out RosterAt? roster)
    {
        var reader = new PostcardReader(bytes);
        roster = null;
        if (!LogIndex.TryRead(ref reader, out var index) || !RaftWire.IsSane(index))
            return false;
        roster = new RosterAt(index, reader.Unread.ToArray());
        return true;
    }

    /// <summary>Index and entry.</summary>
    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[MaxVarint + entry.Length];
        var writer = new PostcardWriter(bytes);
        index.Write(ref writer);
        writer.WriteRaw(entry.Span);
        return bytes.AsMemory(0, writer.Position);
    }

    /// <summary>The roster in a group of so many voters; null when the entry is none for it.</summary>
    public (LogIndex Index, ConfigEntry Entry)? In(int voters) =>
        ConfigEntry.TryRead(entry.Span, voters, out var read) && read is not null ? (index, read) : null;

    /// <summary>Whether two say the same.</summary>
    public static bool AreSame(RosterAt? one, RosterAt? other) =>
        (one?.Encode() ?? default).Span.SequenceEqual((other?.Encode() ?? default).Span);
}
