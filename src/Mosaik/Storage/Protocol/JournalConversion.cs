using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Keeps a group's data when its safety mode changes from <see cref="Safety.Available"/> (no quorum) to Majority. The change creates a new
/// group with its own directory. This class converts the old group's journal (its snapshot and Raft log on disk) to the Majority format, and
/// writes it to the new directory (docs/protocol/definitions.md#from-available-to-majority). The old journal is kept.
/// </summary>
internal static class JournalConversion
{
    private const int BytesPerBatch = 4 << 20;

    /// <summary>Reads the old journal. <c>Log</c> has its entries, and <c>Restored</c> has its snapshot and Raft term.</summary>
    /// <exception cref="IOException">The directory is damaged, or a later release has written it.</exception>
    public static (ILogStore Log, RestoredLog Restored) Read(IDisk source, GroupId group, RandomSource random)
    {
        var log = new StoredLog(source);
        JournalFiles.VerifyNewestSegmentExists(source);
        using var files = JournalFiles.Open(source, group, Incarnation.None, random, log, out var restored);
        return (log, restored);
    }

    /// <summary>
    /// Writes the converted journal to <paramref name="target"/>, replacing its content. This node becomes the only voter, as after a
    /// recovery, and adds other voters later. The caller must then write the metadata file <c>group</c>, which marks the conversion as
    /// complete. If that file is missing, the conversion starts over.
    /// </summary>
    public static void Write(
        (ILogStore Log, RestoredLog Restored) source, IDisk target, GroupId group, PeerId localId, RandomSource random, SegmentSizes sizes)
    {
        Clear(target);
        var term = source.Restored.HardState.Term;
        var log = new InMemoryLogStore(); // Open requires a log to load into, although the target is empty
        using var files = JournalFiles.Open(target, group, Incarnation.Random(random), random, log, out _, sizes);
        var batch = new JournalBatch();

        // Copy the snapshot, and then the log entries. If the state machine cannot take snapshots, the snapshot file holds only log entries,
        // which the loop below copies.
        if (source.Restored.Snapshot is { Header.ContainsLogEntries: false } snapshot)
        {
            using var writer = new SnapshotWriter(target);
            foreach (var chunk in snapshot.Chunks)
                writer.Write(chunk.Span);
            writer.Complete();
            var cursor = snapshot.Header.Cursor;
            batch.StartAfterSnapshot(cursor);
            files.WriteCheckpoint(writer, cursor, configIndex: LogIndex.Zero, batch, term, vote: null, commitIndex: cursor.Index);
            batch = new JournalBatch();
        }

        for (var index = source.Log.Available.Start.Next; source.Log.TryGet(index, out var entry); index = index.Next)
        {
            batch.Append(index, entry.Term, (byte[])[(byte)EntryKind.Command, .. entry.Bytes.Span]); // Majority entries start with a kind byte
            if (batch.EntryBytes < BytesPerBatch)
                continue;
            files.Write(batch, term, vote: null, commitIndex: index);
            batch = new JournalBatch();
        }

        files.Write(batch, term, vote: null, commitIndex: source.Log.Last.Index);
        GroupDirectory.Recover(files, source.Log.Last.Index, term, localId); // appends the entry that makes this node the only voter
    }

    /// <summary>Deletes all files in the target directory. The directory must not contain data that is still needed.</summary>
    public static void Clear(IDisk target)
    {
        target.Delete(GroupFile.FileName); // first, so that a partly cleared directory never looks complete
        target.FlushDirectory();
        foreach (var name in target.ListFiles())
            target.Delete(name);
        target.FlushDirectory();
    }
}
