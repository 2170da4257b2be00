using System.IO.Hashing;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// A view of the Raft log in a newly opened journal (write-ahead log). The log can be as large as the state, so this class stores
/// only the file ranges of runs (adjacent entries), and reads entries on demand. The view is valid until the journal's next snapshot.
/// </summary>
internal sealed class StoredLog(IDisk disk) : ILogStore
{
    private const int TargetRunBytes = 64 * 1024, ReadAheadBytes = 1 << 20;

    private static readonly Comparer<Run> FirstIndexComparer = Comparer<Run>.Create(static (a, b) => a.FirstIndex.CompareTo(b.FirstIndex));

    // Reading ahead stops at a file's last entry. The rest is preallocated space, for which each small group would allocate a full buffer.
    private readonly Dictionary<string, long> _entriesEndByFile = new(StringComparer.Ordinal);
    private List<Run> _runs = [];
    private LogCursor _start; // the position before the first entry
    private byte[] _buffer = [];
    private FileRange _bufferedRange;
    private (Run Run, List<byte[]> Entries) _cachedRun;

    public LogRange Available => new(_start.Index, Last.Index);

    public LogCursor Last { get; private set; }

    /// <summary>Registers the next entry, given its length-prefixed bytes and their file offset.</summary>
    public void Add(Term term, ReadOnlySpan<byte> encoded, string file, long offset)
    {
        Last = new LogCursor(term, Last.Index.Next);

        // Entries are adjacent in the file only if they belong to the same journal record. All entries of a run therefore have the same
        // term, and no truncation lies between them.
        bool CanExtend(FileRange last) => last.Length < TargetRunBytes && last.End == offset && last.FileName == file;
        if (_runs.Count == 0 || !CanExtend(_runs[^1].Range))
            _runs.Add(new Run(Last.Index.Value, term, new FileRange(file, offset, Length: 0, Checksum: 0)));
        var range = _runs[^1].Range;
        var extendedRange = range with { Length = range.Length + encoded.Length, Checksum = UpdateChecksum(range.Checksum, encoded) };
        _runs[^1] = _runs[^1] with { Range = extendedRange };
        _entriesEndByFile[file] = extendedRange.End;
    }

    public Term? TermAt(LogIndex index)
    {
        if (index == _start.Index)
            return _start.Term;
        if (index.IsZero)
            return Term.Zero;
        return Contains(index) ? FindRun(index).Term : null;
    }

    /// <exception cref="IOException">The file has changed, or cannot be read.</exception>
    public bool TryGet(LogIndex index, out LogEntry entry)
    {
        entry = default;
        if (!Contains(index))
            return false;
        var run = FindRun(index);
        if (run != _cachedRun.Run)
            _cachedRun = (run, ReadEntries(run.Range));
        entry = new LogEntry(run.Term, _cachedRun.Entries[(int)(index.Value - run.FirstIndex)]);
        return true;
    }

    public void Truncate(LogIndex at)
    {
        var lastRetainedIndex = at.Previous > _start.Index ? at.Previous : _start.Index;
        if (TermAt(lastRetainedIndex) is not { } term)
            return;
        Last = new LogCursor(term, lastRetainedIndex);
        while (_runs.Count > 0 && _runs[^1].FirstIndex > lastRetainedIndex.Value)
            _runs.RemoveAt(_runs.Count - 1);
    }

    public void ResetTo(LogCursor cursor)
    {
        _start = Last = cursor;
        _runs = [];
        _entriesEndByFile.Clear();
        ReleaseBuffers();
    }

    /// <summary>Frees the cached file content. Later reads load it again.</summary>
    public void ReleaseBuffers()
    {
        _buffer = [];
        _bufferedRange = default;
        _cachedRun = default;
    }

    LogIndex ILogStore.Append(Term term, ReadOnlyMemory<byte> entry) => throw new NotSupportedException();

    IReadOnlyList<LogEntry> ILogStore.GetRange(LogRange range) => throw new NotSupportedException();

    void ILogStore.PrunePrefix(LogIndex upTo) => throw new NotSupportedException();

    private static ulong UpdateChecksum(ulong checksum, ReadOnlySpan<byte> bytes) => XxHash3.HashToUInt64(bytes, unchecked((long)checksum));

    private bool Contains(LogIndex index) => index > _start.Index && index <= Last.Index;

    private Run FindRun(LogIndex index)
    {
        var match = _runs.BinarySearch(new Run { FirstIndex = index.Value }, FirstIndexComparer);
        return _runs[match >= 0 ? match : ~match - 1]; // the last run that starts at or before the index
    }

    private List<byte[]> ReadEntries(FileRange range)
    {
        if (range.FileName != _bufferedRange.FileName || range.Offset < _bufferedRange.Offset || range.End > _bufferedRange.End)
        {
            // Align the read-ahead window, so that both forward and backward scans benefit from it.
            using var file = disk.OpenFile(range.FileName);
            var start = range.Offset / ReadAheadBytes * ReadAheadBytes;
            var length = (int)(Math.Max(range.End, Math.Min(_entriesEndByFile[range.FileName], start + ReadAheadBytes)) - start);
            if (_buffer.Length < length)
                _buffer = GC.AllocateUninitializedArray<byte>(length);
            file.Read(start, _buffer.AsSpan(0, length));
            _bufferedRange = new FileRange(range.FileName, start, length, Checksum: 0);
        }

        var bytes = _buffer.AsSpan((int)(range.Offset - _bufferedRange.Offset), range.Length);
        var reader = new PostcardReader(bytes);
        var entries = new List<byte[]>();
        var checksum = 0UL;
        for (var at = 0; !reader.IsAtEnd && reader.TryReadBytes(out var entry); at = reader.Position)
        {
            checksum = UpdateChecksum(checksum, bytes[at..reader.Position]);
            entries.Add(entry.ToArray());
        }

        range.VerifyChecksum(checksum);
        return entries;
    }

    /// <summary>Entries that are adjacent in a file. After a truncation, index ranges can overlap; the later run takes precedence.</summary>
    private readonly record struct Run(ulong FirstIndex, Term Term, FileRange Range);
}
