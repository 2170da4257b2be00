using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The leader's log entries from the fork point (the last entry that it shares with the receiver's log) up to a snapshot. They are sent with
/// the snapshot, so that the two sides of a network partition can be merged.
/// </summary>
/// <remarks>
/// The receiver must merge its own writes into the snapshot, which alone does not show which changes were reverted or already merged. The
/// receiver also retains the entries, in case further sides of the partition reconnect later.
/// </remarks>
internal sealed record LogSuffix(ulong ForkIndex, IReadOnlyList<LogEntry> Entries)
{
    /// <summary>The largest suffix that is sent, as measured by <see cref="GetSize"/>.</summary>
    public const int MaxBytes = 4 * 1024 * 1024;

    private const int EntryOverheadBytes = 16;
    private const int MaxCount = MaxBytes / EntryOverheadBytes;

    /// <summary>
    /// The commands that roll the snapshot back to the state at <see cref="ForkIndex"/>, which future merges need. They are sent only to a
    /// joining member, because it has no log of its own from which to rebuild that state.
    /// </summary>
    public byte[][]? UndoCommands { get; init; }

    public static int GetSize(LogEntry entry) => entry.Bytes.Length + EntryOverheadBytes;

    /// <summary>
    /// Decodes the output of <see cref="Encode"/>. Returns null if the input is malformed, or does not end at the snapshot's last included
    /// entry.
    /// </summary>
    public static LogSuffix? Read(ReadOnlySpan<byte> bytes, LogCursor lastIncluded)
    {
        var reader = new PostcardReader(bytes);
        var maxCount = (int)Math.Min(MaxCount, lastIncluded.Index.Value);
        var entries = reader.ReadList(
            maxCount, static (ref r) => new LogEntry(new Term(r.ReadUInt64()), r.ReadBytes(MaxBytes).ToArray()), minItemBytes: 2);
        var undoCommands = reader.IsAtEnd ? null : reader.ReadList(MaxCount, static (ref r) => r.ReadBytes(MaxBytes).ToArray());
        var isValid = reader.IsValid() && entries is [.., var last] && last.Term == lastIncluded.Term;
        return isValid ? new LogSuffix(lastIncluded.Index.Value - (ulong)entries.Length, entries) { UndoCommands = undoCommands } : null;
    }

    public bool IsWellFormed(CollectionCore core) =>
        Entries.All(e => core.IsWellFormed(e.Bytes.Span)) && (UndoCommands ?? []).All(c => core.IsWellFormed(c));

    /// <summary>Returns the entries after an index, or null if the suffix does not reach back to that index.</summary>
    /// <remarks>The entry at offset 0 has the index <see cref="ForkIndex"/> + 1.</remarks>
    public LogSuffix? SliceAfter(ulong index) =>
        index < ForkIndex ? null : new(index, [.. Entries.Where((_, offset) => ForkIndex + (ulong)offset >= index)]);

    /// <summary>
    /// Returns a copy that includes the <see cref="UndoCommands"/>. The state at index 0 is empty and needs no commands. Returns null if
    /// the commands are too large, or would have to roll back a write-once value (<c>Once</c>), which cannot be cleared.
    /// </summary>
    public LogSuffix? WithUndo(CollectionCore core, Tree<StoredItem> snapshot, Tree<StoredItem> itemsAtFork)
    {
        long remainingBytes = MaxBytes - Entries.Sum(GetSize);
        if (ForkIndex == 0)
            return remainingBytes < 0 ? null : this with { UndoCommands = [] };

        var undoCommands = new List<byte[]>();
        foreach (var command in core.EncodeDifference(snapshot, itemsAtFork, MaxCount))
        {
            remainingBytes -= command.Length + EntryOverheadBytes;
            if (remainingBytes < 0)
                break;
            undoCommands.Add(command);
        }

        return remainingBytes < 0 || core is OnceCore ? null : this with { UndoCommands = [.. undoCommands] };
    }

    /// <summary>Applies the <see cref="UndoCommands"/> to a snapshot. Overwrites the state of the state machine <paramref name="core"/>.</summary>
    public CollectionState RebuildStateAtFork(CollectionCore core, Tree<StoredItem> snapshot)
    {
        core.Load(ForkIndex == 0 ? default : snapshot);
        foreach (var command in UndoCommands ?? [])
            core.Apply(command);
        return core.Freeze(ForkIndex);
    }

    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[EntryOverheadBytes + Entries.Sum(GetSize) + (UndoCommands ?? []).Sum(static c => c.Length + EntryOverheadBytes)];
        var writer = new PostcardWriter(bytes);
        writer.WriteCount(Entries.Count);
        foreach (var entry in Entries)
        {
            writer.WriteUInt64(entry.Term.Value);
            writer.WriteBytes(entry.Bytes.Span);
        }

        if (UndoCommands is not null)
            writer.WriteCount(UndoCommands.Length);
        foreach (var command in UndoCommands ?? [])
            writer.WriteBytes(command);
        return bytes.AsMemory(0, writer.Position);
    }
}
