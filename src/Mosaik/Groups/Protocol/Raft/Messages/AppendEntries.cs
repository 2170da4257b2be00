using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>The leader's replication message. Without entries, it is a heartbeat.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AppendEntries(
    Term Term, PeerId Leader, LogCursor Previous, EntryBlock Entries, LogIndex LeaderCommit, MessageTail Tail)
{
    /// <summary>The index of the message's last entry. For a heartbeat, the index of <see cref="Previous"/>.</summary>
    public LogIndex EndIndex => new(Previous.Index.Value + (ulong)Entries.Count);

    public static bool TryRead(ReadOnlyMemory<byte> message, bool supportsExtensions, out AppendEntries value, bool retainsMessages = true)
    {
        value = default;
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _)
            || !Term.TryRead(ref reader, out var term)
            || !reader.TryReadRaw(PeerId.Length, out var leader)
            || !LogCursor.TryRead(ref reader, out var previous)
            || !EntryBlock.TryRead(ref reader, message, isTermFirst: true, out var entries)
            || !LogIndex.TryRead(ref reader, out var commit)
            || !MessageTail.TryRead(ref reader, supportsExtensions, out var tail))
            return false;
        entries = entries with { IsBorrowed = !retainsMessages && RaftWire.CopiesEntries(message.Length, entries.Count) };
        value = new AppendEntries(term, PeerId.FromRawUnchecked(leader), previous, entries, commit, tail);
        return !term.IsZero && RaftWire.IsInRange(term) && RaftWire.IsInRange(previous) && RaftWire.IsInRange(commit)
            && previous.Term <= term && entries.MaxTerm <= term;
    }
}
