using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Where each term of a history ends. Term and index name one entry everywhere, so two of these tell exactly where their histories part,
/// though neither log goes back so far.
/// </summary>
/// <remarks>In groups with Rust members two leaders can have one term: the place that is found may be too late then.</remarks>
internal sealed class TermHistory
{
    /// <summary>The TLV whose value begins with them.</summary>
    public const ulong TlvType = 0x15;

    /// <summary>The most bytes <see cref="Write"/> takes.</summary>
    public const int MaxLength = 2 + (MaxTerms * 20);

    private const int MaxTerms = 256;

    private readonly List<LogCursor> _ends;

    private TermHistory(List<LogCursor> ends) => _ends = ends;

    /// <summary>The last entry of each term, ascending. Begins with the place before the first entry, as long as it is known from there on.</summary>
    public IReadOnlyList<LogCursor> All => _ends;

    /// <summary>The last entry.</summary>
    public LogCursor Last => _ends[^1];

    /// <summary>Those of a history of which nothing is known before an entry.</summary>
    public static TermHistory Since(LogCursor first) => new([first]);

    /// <summary>Reads what <see cref="Write"/> wrote; null when it is malformed.</summary>
    public static TermHistory? Read(scoped ref PostcardReader reader)
    {
        if (!reader.TryReadCount(2, out var count) || count is 0 or > MaxTerms)
            return null;
        var ends = new List<LogCursor>(count);
        for (; count > 0; count--)
        {
            if (!LogCursor.TryRead(ref reader, out var end) || !RaftWire.IsSane(end)
                || (ends.Count > 0 && (end.Term <= ends[^1].Term || end.Index <= ends[^1].Index)))
                return null;
            ends.Add(end);
        }

        return new TermHistory(ends);
    }

    /// <summary>The value of that TLV among those behind a message; empty when it is not there.</summary>
    public static ReadOnlySpan<byte> FindIn(PostcardReader tail)
    {
        while (!tail.IsAtEnd && tail.TryReadUInt64(out var type) && tail.TryReadBytes(out var value))
        {
            if (type == TlvType)
                return value;
        }

        return default;
    }

    /// <summary>The history goes on to an entry, without a term in between.</summary>
    public void Advance(LogCursor last)
    {
        if (_ends[^1].Term == last.Term)
        {
            _ends[^1] = last;
            return;
        }

        if (_ends.Count == MaxTerms)
            _ends.RemoveAt(0);
        _ends.Add(last);
    }

    /// <summary>The history goes on to an entry of a log. One that does not have <see cref="Last"/> is all that is known.</summary>
    public void Advance(ILogStore log, LogCursor last)
    {
        var start = log.Available.Start;
        if (Last.Index < start || Last.Index > last.Index)
            ResetTo(Since(At(start)));
        while (Last.Term < last.Term && LogDivergence.LastShared(log, new LogCursor(Last.Term, last.Index)) is { } end)
        {
            Advance(end);
            Advance(At(end.Index.Next));
        }

        Advance(last);

        LogCursor At(LogIndex index) => new(log.TermAt(index) ?? last.Term, index);
    }

    /// <summary>The history is another one.</summary>
    public void ResetTo(TermHistory other)
    {
        _ends.Clear();
        _ends.AddRange(other._ends);
    }

    /// <summary>A copy that goes on to an entry, and no further.</summary>
    public TermHistory At(LogCursor last)
    {
        var copy = new TermHistory([.. _ends]);
        copy.Advance(last);
        return copy;
    }

    /// <summary>Those of another history that has an entry: before its term, if this one has that term too, both are the same.</summary>
    public TermHistory Towards(LogCursor entry)
    {
        var at = _ends.FindLastIndex(e => e.Term == entry.Term);
        return at > 0 && _ends[at - 1].Index < entry.Index ? new([.. _ends[..at], entry]) : Since(entry);
    }

    /// <summary>The last entry that two histories of one founding have in common; null when that is too long ago.</summary>
    public LogCursor? LastShared(TermHistory other)
    {
        for (var i = _ends.Count - 1; i >= 0; i--)
        {
            var own = _ends[i];
            if (other._ends.FindLastIndex(e => e.Term == own.Term) is >= 0 and var at)
                return own.Index < other._ends[at].Index ? own : other._ends[at];
        }

        return null;
    }

    /// <summary>The last entry that a history which ends in a term can have, too; null when that is too long ago.</summary>
    public LogCursor? LastUpTo(Term term) => _ends.FindLastIndex(e => e.Term <= term) is >= 0 and var at ? _ends[at] : null;

    /// <summary>Writes them.</summary>
    public void Write(ref PostcardWriter writer)
    {
        writer.WriteCount(_ends.Count);
        foreach (var end in _ends)
            end.Write(ref writer);
    }
}
