using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Cli.DataDirectories;

/// <summary>
/// A read-only, point-in-time view of a group's files, taken from a backup or from the data directory of a possibly running node. The CLI
/// runs the node's regular startup code against this view, which ignores writes and deletions.
/// </summary>
/// <remarks>
/// A group's journal consists of snapshots and log segments, and a segment is a sequence of write batches. The node makes the batches of
/// all groups durable in one redo log, so after a crash a segment may lack some batches. The view patches them in, in memory.
/// </remarks>
internal sealed class FrozenDirectory(string path, IReadOnlyDictionary<string, FrozenFile> files, IReadOnlyList<IDisposable> sources)
    : IDisk, IDisposable
{
    public const string SegmentExtension = ".log", SnapshotExtension = ".state";

    private const int MaxAttempts = 100, MaxTextBytes = 64 * 1024;

    public string Path => path;

    /// <summary>Captures a view of a directory. All files are opened up front, so they remain readable if the node deletes them.</summary>
    public static FrozenDirectory Capture(string path, IEnumerable<RedoRecord> redo)
    {
        for (var attempt = 0; attempt < MaxAttempts; attempt++)
        {
            List<IDisposable> openFiles = [];
            FrozenDirectory? view = null;
            try
            {
                view = TryCapture(path, redo, openFiles);
                if (view is not null)
                    return view;
            }
            catch (FileNotFoundException) when (attempt + 1 < MaxAttempts)
            {
                // The node deleted a file after it was listed.
            }
            finally
            {
                if (view is null)
                    openFiles.ForEach(static file => file.Dispose());
            }
        }

        throw new IOException($"the files in '{path}' are changing too fast to be read consistently; try again");
    }

    /// <summary>
    /// Captures a view that contains one small text file, or no file if it does not exist. The file is copied to memory, because on Windows
    /// an open handle would prevent the node from replacing the file.
    /// </summary>
    public static FrozenDirectory CaptureTextFile(string path, string name) =>
        new(path, CopyTextFile(path, name) is { } file ? new Dictionary<string, FrozenFile>(StringComparer.Ordinal) { [name] = file } : [with(StringComparer.Ordinal)], []);

    /// <summary>Whether the name identifies a log segment or a snapshot: 16 hexadecimal digits and an extension.</summary>
    public static bool IsJournalFile(string name) =>
        name.Length > 16 && name[16..] is SegmentExtension or SnapshotExtension && name[..16].All(char.IsAsciiHexDigitLower);

    public IReadOnlyList<string> ListFiles() => [.. files.Keys.Order(StringComparer.Ordinal)];

    /// <summary>Returns the names with the given extension, oldest first.</summary>
    public string[] List(string extension) => [.. ListFiles().Where(name => name.EndsWith(extension, StringComparison.Ordinal))];

    public FrozenFile this[string name] =>
        files.GetValueOrDefault(name) ?? throw new FileNotFoundException($"'{path}' does not contain the file '{name}'.");

    public IDiskFile OpenFile(string name) => this[name];

    public IReadOnlyList<string> ListDirectories() => [];

    public bool IsDiskFullError(IOException error) => false;

    public void Delete(string name)
    {
        // Ignored: the startup code deletes obsolete files, but inspecting a directory must not modify it.
    }

    public void FlushDirectory()
    {
        // Nothing has changed.
    }

    public IDisposable? TryLock() => throw new NotSupportedException();

    public IDisk OpenDirectory(string directory) => throw new NotSupportedException();

    public IDiskFile CreateFile(string name) => throw new NotSupportedException();

    public bool TryReserveFile(string name, long length) => throw new NotSupportedException();

    public void Rename(string from, string to) => throw new NotSupportedException();

    public void Dispose()
    {
        foreach (var source in sources)
            source.Dispose();
    }

    private static FrozenDirectory? TryCapture(string path, IEnumerable<RedoRecord> redo, List<IDisposable> openFiles)
    {
        // Read the metadata before listing the segments. The node creates the first segment before the metadata, so this order ensures that
        // a view with metadata also has a segment.
        var metadata = CopyTextFile(path, StoredGroup.MetadataFileName);
        var names = ListStartupFiles(path);
        var files = new Dictionary<string, FrozenFile>(StringComparer.Ordinal);
        foreach (var name in names)
        {
            var file = new SystemFile(System.IO.Path.Combine(path, name), FileAccess.Read);
            openFiles.Add(file);
            files[name] = new FrozenFile(file, 0, file.Length);
        }

        // Listing a directory is not atomic, so list it again and retry if it has changed.
        if (!names.SequenceEqual(ListStartupFiles(path), StringComparer.Ordinal))
            return null;
        if (Array.FindLast(names, static name => name.EndsWith(SegmentExtension, StringComparison.Ordinal)) is { } activeSegment)
            files[activeSegment] = CopyActiveSegment(files[activeSegment]);

        // Patch in the batches from the redo log.
        var redoBySegment = redo.GroupBy(static record => JournalFiles.GetSegmentName(record.Segment), StringComparer.Ordinal);
        foreach (var records in redoBySegment.Where(records => files.ContainsKey(records.Key)))
        {
            var bytes = files[records.Key].ReadAll();
            foreach (var record in RedoRecord.SelectMatching(records, files[records.Key]))
                record.Batch.CopyTo(bytes.AsMemory(record.Position));
            files[records.Key] = new FrozenFile(bytes);
        }

        if (metadata is not null)
            files[StoredGroup.MetadataFileName] = metadata;
        return new FrozenDirectory(path, files, openFiles);
    }

    /// <summary>
    /// Copies the log segment that the node is currently writing. Concurrent writes can leave the copy with an empty region followed by
    /// valid batches, which looks like corruption. In that case the segment is read again. If the gap has been filled, it was caused by
    /// concurrent writes, and the batches after the gap are removed from the copy.
    /// </summary>
    internal static FrozenFile CopyActiveSegment(FrozenFile segment)
    {
        var bytes = segment.ReadAll();
        if (SegmentScan.Scan(bytes) is { HasGap: true } firstScan && SegmentScan.Scan(segment.ReadAll())?.EndOffset > firstScan.EndOffset)
            bytes.AsSpan((int)firstScan.EndOffset).Clear();
        return new FrozenFile(bytes);
    }

    /// <summary>
    /// Whether a node reads this file at startup. Besides segments and snapshots, the node uses an empty marker file named after the newest
    /// segment, and the preallocated next segment, to detect a missing or truncated last segment.
    /// </summary>
    private static bool IsStartupFile(string name) =>
        IsJournalFile(name) || name == JournalFiles.PreallocatedName || name.EndsWith(JournalFiles.MarkerExtension, StringComparison.Ordinal);

    private static string[] ListStartupFiles(string path) =>
        [.. Directory.EnumerateFiles(path).Select(System.IO.Path.GetFileName).OfType<string>().Where(IsStartupFile).Order(StringComparer.Ordinal)];

    private static FrozenFile? CopyTextFile(string path, string name)
    {
        var filePath = System.IO.Path.Combine(path, name);
        if (!File.Exists(filePath))
            return null;
        using var file = new SystemFile(filePath, FileAccess.Read);
        return new FrozenFile(new FrozenFile(file, 0, Math.Min(file.Length, MaxTextBytes)).ReadAll());
    }
}
