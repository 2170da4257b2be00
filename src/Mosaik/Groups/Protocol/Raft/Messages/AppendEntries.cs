using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>The leader's replication message. Without entries, it is a heartbeat. <c>Tail</c> holds optional extension fields.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AppendEntries(
    Term Term, PeerId Leader, LogCursor Previous, EntryBlock Entries, LogIndex LeaderCommit, MessageTail Tail)
{
    /// <summary>The index of the message's last entry. For a heartbeat, the index of <see cref="Previous"/>.</summary>
    public LogIndex EndIndex => new(Previous.Index.Value + (ulong)Entries.Count);

    /// <summary>Decodes and validates a message.</summary>
    /// <param name="message">The received bytes. The decoded entries are slices of this buffer.</param>
    /// <param name="supportsExtensions">Whether the sender supports the extension fields. If not, they are not read.</param>
    /// <param name="value">The decoded message.</param>
    /// <param name="retainsMessages">Whether the receiver keeps every message buffer. If false, it reuses the buffers of some batches.</param>
    public static bool TryRead(ReadOnlyMemory<byte> message, bool supportsExtensions, out AppendEntries value, bool retainsMessages = true)
    {
        value = default;
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) // the message kind, which the caller has checked
            || !Term.TryRead(ref reader, out var term)
            || !reader.TryReadRaw(PeerId.Length, out var leader)
            || !LogCursor.TryRead(ref reader, out var previous)
            || !EntryBlock.TryRead(ref reader, message, isTermFirst: true, out var entries)
            || !LogIndex.TryRead(ref reader, out var commit)
            || !MessageTail.TryRead(ref reader, supportsExtensions, out var tail))
            return false;

        // Entries in a buffer that will be reused are only borrowed, so they must be copied before they are stored.
        var isBufferReused = !retainsMessages && RaftWire.CopiesEntries(message.Length, entries.Count);
        entries = entries with { IsBorrowed = isBufferReused };
        value = new AppendEntries(term, PeerId.FromRawUnchecked(leader), previous, entries, commit, tail);
        return !term.IsZero && RaftWire.IsInRange(term) && RaftWire.IsInRange(previous) && RaftWire.IsInRange(commit)
            && previous.Term <= term && entries.MaxTerm <= term;
    }
}
