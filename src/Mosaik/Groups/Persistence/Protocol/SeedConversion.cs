using Mosaik.FileSystem;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// Turns the journal of an <see cref="Safety.Available"/> group into the first journal of the same group with a quorum
/// (docs/protocol/definitions.md#from-available-to-majority). The source is left as it is.
/// </summary>
internal static class SeedConversion
{
    private const int BytesPerBatch = 4 << 20;

    /// <summary>Verifies the source.</summary>
    /// <exception cref="IOException">The directory is damaged, or a later release has written it.</exception>
    public static (ILogStore Log, RestoredLog Restored) Read(IDisk source, GroupId group, RandomSource random)
    {
        var log = new StoredLog(source);
        JournalFiles.CheckNewest(source);
        using var files = JournalFiles.Open(source, group, Incarnation.None, random, log, out var restored);
        return (log, restored);
    }

    /// <summary>
    /// Replaces the journal of the target. This node is its only voter afterwards, as after a recovery, and adds the others. The caller
    /// writes the file <c>group</c> last: without that file the target does not count, and an interrupted conversion starts over.
    /// </summary>
    public static void Write(
        (ILogStore Log, RestoredLog Restored) source, IDisk target, GroupId group, PeerId self, RandomSource random, SegmentSizes sizes)
    {
        Clear(target);
        var (term, log) = (source.Restored.HardState.Term, new InMemoryLogStore());
        using var files = JournalFiles.Open(target, group, Incarnation.Random(random), random, log, out _, sizes);
        var batch = new JournalBatch();
        if (source.Restored.State is { Header.IsEntries: false } state)
        {
            using var writer = new SnapshotWriter(target);
            foreach (var piece in state.Pieces)
                writer.Write(piece.Span);
            writer.Complete();
            batch.StartAfterSnapshot(state.Header.Cursor);
            files.Checkpoint(writer, state.Header.Cursor, LogIndex.Zero, batch, term, null, state.Header.Cursor.Index);
            batch = new JournalBatch();
        }

        for (var index = source.Log.Available.Start.Next; source.Log.TryGet(index, out var entry); index = index.Next)
        {
            batch.Append(index, entry.Term, (byte[])[(byte)EntryKind.Command, .. entry.Bytes.Span]);
            if (batch.EntryBytes < BytesPerBatch)
                continue;
            files.Write(batch, term, null, index);
            batch = new JournalBatch();
        }

        files.Write(batch, term, null, source.Log.Last.Index);
        GroupFolder.Recover(files, source.Log.Last.Index, term, self);
    }

    /// <summary>Deletes every file of a directory that holds no data.</summary>
    public static void Clear(IDisk target)
    {
        target.Delete(GroupFile.FileName);
        target.FlushDirectory();
        foreach (var name in target.List())
            target.Delete(name);
        target.FlushDirectory();
    }
}
