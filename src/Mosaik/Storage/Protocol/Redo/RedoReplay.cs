using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol.Redo;

/// <summary>
/// Copies the records of the node's shared <see cref="RedoLog"/>, which holds the latest writes of all groups, into each group's own
/// journal (write-ahead log). Repeating an interrupted replay is harmless.
/// </summary>
internal static class RedoReplay
{
    /// <summary>Completes the journals after a crash, and deletes the redo log. The caller must hold the directory's lock.</summary>
    /// <exception cref="JournalDamagedException">The redo log is needed, but is missing or corrupted.</exception>
    public static void Recover(IDisk dataDirectory, IDisk groupsDirectory)
    {
        // The fence is a flag on disk that means that the journals may be incomplete without the redo log.
        if (RedoFence.IsSet(dataDirectory))
        {
            var hasRedoLog = dataDirectory.ListFiles().Contains(RedoLog.FileName, StringComparer.Ordinal);
            using var file = hasRedoLog ? dataDirectory.OpenFile(RedoLog.FileName) : null;
            foreach (var (directory, records) in GroupByDirectory(groupsDirectory, Read(file)))
                Apply(directory, records);
        }

        Discard(dataDirectory);
    }

    /// <summary>Removes the fence and deletes the redo log. No journal may still depend on the log's records.</summary>
    public static void Discard(IDisk dataDirectory)
    {
        RedoFence.Remove(dataDirectory);
        foreach (var name in dataDirectory.ListFiles().Where(static name => name is RedoLog.FileName or JournalFiles.PreallocatedName))
            dataDirectory.Delete(name);
    }

    /// <summary>Reads all records of the redo log. The argument is null if the file is missing.</summary>
    /// <exception cref="JournalDamagedException">The file is missing or corrupted.</exception>
    public static List<RedoRecord> Read(IDiskFile? file)
    {
        var bytes = new byte[Math.Min(file?.Length ?? 0, new SegmentSizes().MaxBytes)];
        file?.Read(0, bytes);
        if (!SegmentHeader.TryRead(bytes, out var header))
            throw CreateDamageError();
        List<RedoRecord> records = [];
        var reader = new SegmentReader(bytes, header);
        for (var batchOffset = reader.Position; reader.TryRead(out var batch, out _); batchOffset = reader.Position)
        {
            // A batch is one write. Each batch of the redo log holds records, and each record wraps a batch of one group's journal.
            var body = bytes.AsMemory((int)batchOffset + BatchHeader.Length, batch.BodyLength);
            for (; RedoRecord.TryRead(body, out var record); body = body[(RedoRecord.HeaderLength + record.Batch.Length)..])
                records.Add(record);
            if (!body.IsEmpty)
                throw new JournalFormatException($"batch {batch.Number} of {RedoLog.FileName}");
        }

        // An unreadable last batch is only a torn write, but a valid batch after it proves corruption.
        return reader.IsTruncated() || reader.HasLaterBatch() ? throw CreateDamageError() : records;
    }

    /// <summary>Returns each group's directory with its records. Omits the groups whose directories have been deleted.</summary>
    public static IEnumerable<(IDisk Directory, IEnumerable<RedoRecord> Records)> GroupByDirectory(IDisk groupsDirectory, IEnumerable<RedoRecord> records)
    {
        var existing = groupsDirectory.ListDirectories().ToHashSet(StringComparer.Ordinal);
        return records.GroupBy(static record => record.Group).Where(group => existing.Contains($"{group.Key}"))
            .Select(group => (groupsDirectory.OpenDirectory($"{group.Key}"), group.AsEnumerable()));
    }

    /// <summary>
    /// Makes one group's records durable in its segments. A batch is rewritten even if the segment already contains it, because a failed
    /// fsync may have marked its pages as clean.
    /// </summary>
    public static void Apply(IDisk directory, IEnumerable<RedoRecord> records)
    {
        foreach (var segment in records.GroupBy(static record => record.Segment))
        {
            using var file = TryOpen(directory, JournalFiles.GetSegmentName(segment.Key));
            if (file is null)
                continue;
            foreach (var record in RedoRecord.SelectMatching(segment, file)) // skips records if the file was replaced or truncated
                file.Write(record.Position, record.Batch.Span);
            file.Flush();
        }
    }

    private static IDiskFile? TryOpen(IDisk directory, string name)
    {
        try
        {
            return directory.OpenFile(name);
        }
        catch (FileNotFoundException)
        {
            return null; // compaction deletes segments at any time, and the journal detects a missing segment that it still needs
        }
    }

    private static JournalDamagedException CreateDamageError() =>
        new($"the file '{RedoLog.FileName}', which holds the latest writes of all groups, is missing or unreadable");
}
