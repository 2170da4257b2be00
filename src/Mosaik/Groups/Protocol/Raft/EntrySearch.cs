namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Searches a log for a command's serialized bytes, to determine whether a call with an unknown outcome was appended. An instance is valid
/// until the log changes.
/// </summary>
/// <param name="log">The log to search.</param>
/// <param name="end">The last index to search.</param>
/// <param name="hasKindPrefix">Whether entries start with their <see cref="EntryKind"/>.</param>
internal sealed class EntrySearch(ILogStore log, LogIndex end, bool hasKindPrefix)
{
    // Maps each command to its last index. The map is filled lazily from the end of the log, so all searches together need only one pass.
    private Dictionary<ReadOnlyMemory<byte>, ulong>? _lastIndexByCommand;
    private ulong _nextIndexToScan = end.Value;

    /// <summary>Whether the log has the command at the index and term that a leader assigned to it.</summary>
    public bool ContainsCommand(LogCursor cursor, ReadOnlyMemory<byte> command) =>
        cursor.Index <= end && log.TryGet(cursor.Index, out var entry) && entry.Term == cursor.Term
        && GetCommand(entry) is { } entryCommand && entryCommand.Span.SequenceEqual(command.Span);

    /// <summary>Whether the command provably does not appear after the index <paramref name="after"/>.</summary>
    public bool IsAbsent(LogIndex after, ReadOnlyMemory<byte> command)
    {
        _lastIndexByCommand ??= new(new ByteContentComparer());
        for (; _nextIndexToScan > after.Value; _nextIndexToScan--)
        {
            if (!log.TryGet(new LogIndex(_nextIndexToScan), out var entry))
                return false; // compacted, or covered by an installed snapshot
            if (GetCommand(entry) is { } entryCommand)
                _lastIndexByCommand.TryAdd(entryCommand, _nextIndexToScan);
        }

        return _lastIndexByCommand.GetValueOrDefault(command) <= after.Value;
    }

    /// <summary>
    /// Returns the index of the last entry whose term is at most <paramref name="term"/>, or null if that entry has been compacted.
    /// </summary>
    public LogIndex? FindLastIndex(Term term)
    {
        var index = end;
        while (log.TermAt(index) > term)
            index = index.Previous;
        return log.TermAt(index) is null ? null : index;
    }

    private ReadOnlyMemory<byte>? GetCommand(in LogEntry entry)
    {
        if (!hasKindPrefix)
            return entry.Bytes;
        return entry.Bytes.Span is [(byte)EntryKind.Command, ..] ? entry.Bytes[1..] : default(ReadOnlyMemory<byte>?);
    }

    private sealed class ByteContentComparer : IEqualityComparer<ReadOnlyMemory<byte>>
    {
        public bool Equals(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceEqual(y.Span);

        public int GetHashCode(ReadOnlyMemory<byte> obj)
        {
            var hash = default(HashCode);
            hash.AddBytes(obj.Span);
            return hash.ToHashCode();
        }
    }
}
