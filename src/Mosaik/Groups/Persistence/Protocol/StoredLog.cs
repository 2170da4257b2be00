using System.IO.Hashing;
using Mosaik.FileSystem;
using Mosaik.Postcard;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// A view of the log in a newly opened journal. The log can be as large as the state, so this class stores only the file ranges of runs
/// (sequences of adjacent entries), and reads entries on demand. The view is valid until the journal publishes its next snapshot.
/// </summary>
internal sealed class StoredLog(IDisk disk) : ILogStore
{
    private const int RunBytes = 64 * 1024, ReadAheadBytes = 1 << 20;

    private static readonly Comparer<Run> ByIndex = Comparer<Run>.Create(static (one, other) => one.First.CompareTo(other.First));

    private List<Run> _runs = [];
    private LogCursor _start;
    private byte[] _buffer = [];
    private FileRange _buffered;
    private (Run Run, List<byte[]> Entries) _current;

    public LogRange Available => new(_start.Index, Last.Index);

    public LogCursor Last { get; private set; }

    /// <summary>Registers the next entry, given its length-prefixed bytes and their file offset.</summary>
    public void Add(Term term, ReadOnlySpan<byte> encoded, string file, long offset)
    {
        Last = new LogCursor(term, Last.Index.Next);

        // Entries are adjacent in the file only if they belong to the same journal record. All entries of a run therefore have the same
        // term, and no truncation lies between them.
        if (_runs is not [.., { Range: { Length: < RunBytes } last }] || last.End != offset || last.Name != file)
            _runs.Add(new Run(Last.Index.Value, term, last = new FileRange(file, offset, 0, 0)));
        _runs[^1] = _runs[^1] with { Range = last with { Length = last.Length + encoded.Length, Checksum = Chain(last.Checksum, encoded) } };
    }

    public Term? TermAt(LogIndex index) =>
        index == _start.Index ? _start.Term : index.IsZero ? Term.Zero : Contains(index) ? RunOf(index).Term : null;

    /// <exception cref="IOException">The file has changed, or cannot be read.</exception>
    public bool TryGet(LogIndex index, out LogEntry entry)
    {
        entry = default;
        if (!Contains(index))
            return false;
        var run = RunOf(index);
        if (run != _current.Run)
            _current = (run, Read(run.Range));
        entry = new LogEntry(run.Term, _current.Entries[(int)(index.Value - run.First)]);
        return true;
    }

    public void Truncate(LogIndex at)
    {
        var kept = at.Previous > _start.Index ? at.Previous : _start.Index;
        if (TermAt(kept) is not { } term)
            return;
        Last = new LogCursor(term, kept);
        while (_runs.Count > 0 && _runs[^1].First > kept.Value)
            _runs.RemoveAt(_runs.Count - 1);
    }

    public void ResetTo(LogCursor cursor) => (_start, Last, _runs, _buffer, _buffered, _current) = (cursor, cursor, [], [], default, default);

    LogIndex ILogStore.Append(Term term, ReadOnlyMemory<byte> entry) => throw new NotSupportedException();

    IReadOnlyList<LogEntry> ILogStore.GetRange(LogRange range) => throw new NotSupportedException();

    void ILogStore.PrunePrefix(LogIndex upTo) => throw new NotSupportedException();

    private static ulong Chain(ulong checksum, ReadOnlySpan<byte> bytes) => XxHash3.HashToUInt64(bytes, unchecked((long)checksum));

    private bool Contains(LogIndex index) => index > _start.Index && index <= Last.Index;

    private Run RunOf(LogIndex index) => _runs[_runs.BinarySearch(new Run { First = index.Value }, ByIndex) is var at && at >= 0 ? at : ~at - 1];

    private List<byte[]> Read(FileRange range)
    {
        if (range.Name != _buffered.Name || range.Offset < _buffered.Offset || range.End > _buffered.End)
        {
            // Align the read-ahead window, so that both forward and backward scans benefit from it.
            using var file = disk.OpenFile(range.Name);
            var start = range.Offset / ReadAheadBytes * ReadAheadBytes;
            var length = (int)(Math.Max(range.End, Math.Min(file.Length, start + ReadAheadBytes)) - start);
            if (_buffer.Length < length)
                _buffer = GC.AllocateUninitializedArray<byte>(length);
            file.Read(start, _buffer.AsSpan(0, length));
            _buffered = new FileRange(range.Name, start, length, 0);
        }

        var bytes = _buffer.AsSpan((int)(range.Offset - _buffered.Offset), range.Length);
        var reader = new PostcardReader(bytes);
        var (entries, checksum) = (new List<byte[]>(), 0UL);
        for (var at = 0; !reader.IsAtEnd && reader.TryReadBytes(out var entry); at = reader.Position)
        {
            checksum = Chain(checksum, bytes[at..reader.Position]);
            entries.Add(entry.ToArray());
        }

        range.Verify(checksum);
        return entries;
    }

    /// <summary>Entries that are adjacent in a file. After a truncation, index ranges can overlap; the later run takes precedence.</summary>
    private readonly record struct Run(ulong First, Term Term, FileRange Range);
}
