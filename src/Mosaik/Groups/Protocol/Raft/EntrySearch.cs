namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Looks for commands in a log up to an index, by their bytes. Good until the log changes.</summary>
/// <param name="log">The log.</param>
/// <param name="end">The last entry that counts.</param>
/// <param name="hasKinds">Whether entries begin with their <see cref="EntryKind"/>.</param>
internal sealed class EntrySearch(ILogStore log, LogIndex end, bool hasKinds)
{
    // Read from the end, as far as somebody has asked: many calls cost one pass.
    private Dictionary<ReadOnlyMemory<byte>, ulong>? _lastOf;
    private ulong _unread = end.Value;

    /// <summary>Whether a command is the entry that a leader has said it would be.</summary>
    public bool IsAt(LogCursor cursor, ReadOnlyMemory<byte> command) =>
        cursor.Index <= end && log.TryGet(cursor.Index, out var entry) && entry.Term == cursor.Term
        && CommandOf(entry) is { } found && found.Span.SequenceEqual(command.Span);

    /// <summary>Whether it is certain that no entry behind an index is a command.</summary>
    public bool IsAbsent(LogIndex after, ReadOnlyMemory<byte> command)
    {
        _lastOf ??= new(new SameBytes());
        for (; _unread > after.Value; _unread--)
        {
            if (!log.TryGet(new LogIndex(_unread), out var entry))
                return false; // pruned, or part of a state that was fetched
            if (CommandOf(entry) is { } found)
                _lastOf.TryAdd(found, _unread);
        }

        return _lastOf.GetValueOrDefault(command) <= after.Value;
    }

    /// <summary>The index of the last entry of a term or of an earlier one; null if the log does not reach back so far.</summary>
    public LogIndex? EndOf(Term term)
    {
        var index = end;
        while (log.TermAt(index) > term)
            index = index.Previous;
        return log.TermAt(index) is null ? null : index;
    }

    private ReadOnlyMemory<byte>? CommandOf(in LogEntry entry)
    {
        if (!hasKinds)
            return entry.Bytes;
        return entry.Bytes.Span is [(byte)EntryKind.Command, ..] ? entry.Bytes[1..] : default(ReadOnlyMemory<byte>?);
    }

    private sealed class SameBytes : IEqualityComparer<ReadOnlyMemory<byte>>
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
