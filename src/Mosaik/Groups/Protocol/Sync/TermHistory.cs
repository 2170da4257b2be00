using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Records the last index of each term in a log. Comparing two term histories gives the exact point at which the logs diverge, even after
/// compaction. For example, a log whose entries have the terms 1, 1, 4, 4, 4 has the (term, index) cursors (0, 0), (1, 2) and (4, 5).
/// </summary>
/// <remarks>The Rust implementation can elect two leaders in one term. With such members, logs may diverge before the computed point.</remarks>
internal sealed class TermHistory
{
    /// <summary>The type code of the type-length-value (TLV) message field that carries a term history.</summary>
    public const ulong TlvType = 0x15;

    /// <summary>The maximum number of bytes that <see cref="Write"/> writes: the count, and two varints of up to 10 bytes per term.</summary>
    public const int MaxLength = 2 + (MaxTerms * 20);

    private const int MaxTerms = 256;

    private readonly List<LogCursor> _termEnds;

    private TermHistory(List<LogCursor> termEnds) => _termEnds = termEnds;

    /// <summary>The last entry of each term, in ascending order. A complete history starts with the zero cursor.</summary>
    public IReadOnlyList<LogCursor> TermEnds => _termEnds;

    public LogCursor Last => _termEnds[^1];

    /// <summary>Creates a history that starts at <paramref name="first"/>, with no information about earlier terms.</summary>
    public static TermHistory Create(LogCursor first) => new([first]);

    /// <summary>Reads what <see cref="Write"/> wrote; null when it is malformed.</summary>
    public static TermHistory? Read(scoped ref PostcardReader reader)
    {
        if (!reader.TryReadCount(minimumElementSize: 2, out var count) || count is 0 or > MaxTerms)
            return null;
        var termEnds = new List<LogCursor>(count);
        for (; count > 0; count--)
        {
            if (!LogCursor.TryRead(ref reader, out var end) || !RaftWire.IsInRange(end))
                return null;
            if (termEnds is [.., var previous] && (end.Term <= previous.Term || end.Index <= previous.Index))
                return null;
            termEnds.Add(end);
        }

        return new TermHistory(termEnds);
    }

    /// <summary>
    /// Returns the value of the <see cref="TlvType"/> field among a message's trailing fields, or an empty span if it is absent.
    /// </summary>
    public static ReadOnlySpan<byte> FindField(PostcardReader tail)
    {
        while (!tail.IsAtEnd && tail.TryReadUInt64(out var type) && tail.TryReadBytes(out var value))
        {
            if (type == TlvType)
                return value;
        }

        return default;
    }

    /// <summary>Extends the history to <paramref name="last"/>, which must be in the last recorded term or in the log's next term.</summary>
    public void Advance(LogCursor last)
    {
        if (_termEnds[^1].Term == last.Term)
        {
            _termEnds[^1] = last;
            return;
        }

        if (_termEnds.Count == MaxTerms)
            _termEnds.RemoveAt(0);
        _termEnds.Add(last);
    }

    /// <summary>
    /// Extends the history to <paramref name="last"/>, reading the terms in between from the log. If <see cref="Last"/> is no longer in the
    /// log, the history restarts at the beginning of the log.
    /// </summary>
    public void Advance(ILogStore log, LogCursor last)
    {
        var start = log.Available.Start;
        if (Last.Index < start || Last.Index > last.Index)
            ResetTo(Create(GetCursor(start)));

        // Each iteration records where the last recorded term ends, and then the first entry of the next term.
        // The call serves as a binary search: it returns the last entry that exceeds neither the given term nor the given index.
        while (Last.Term < last.Term && LogDivergence.FindLastPossibleCommonEntry(log, new LogCursor(Last.Term, last.Index)) is { } end)
        {
            Advance(end);
            Advance(GetCursor(end.Index.Next));
        }

        Advance(last);

        LogCursor GetCursor(LogIndex index) => new(log.TermAt(index) ?? last.Term, index);
    }

    public void ResetTo(TermHistory other)
    {
        _termEnds.Clear();
        _termEnds.AddRange(other._termEnds);
    }

    public TermHistory WithLast(LogCursor last)
    {
        var copy = new TermHistory([.. _termEnds]);
        copy.Advance(last);
        return copy;
    }

    /// <summary>
    /// Infers another log's history from one of its entries. If this history contains the entry's term, both logs share all earlier terms.
    /// </summary>
    public TermHistory InferFrom(LogCursor entry)
    {
        var index = _termEnds.FindLastIndex(e => e.Term == entry.Term);
        return index > 0 && _termEnds[index - 1].Index < entry.Index ? new([.. _termEnds[..index], entry]) : Create(entry);
    }

    /// <summary>
    /// Returns the last entry that two logs have in common, or null if their histories share no term. The logs must have the same origin,
    /// because groups that were bootstrapped separately reuse term numbers.
    /// </summary>
    public LogCursor? FindLastCommonEntry(TermHistory other)
    {
        for (var i = _termEnds.Count - 1; i >= 0; i--)
        {
            var localEnd = _termEnds[i];
            var index = other._termEnds.FindLastIndex(e => e.Term == localEnd.Term);
            if (index >= 0)
                return localEnd.Index < other._termEnds[index].Index ? localEnd : other._termEnds[index];
        }

        return null;
    }

    /// <summary>
    /// Returns the last entry whose term is at most <paramref name="term"/>, or null if the history does not reach back that far.
    /// </summary>
    public LogCursor? FindLastEntry(Term term) => _termEnds.FindLastIndex(e => e.Term <= term) is >= 0 and var index ? _termEnds[index] : null;

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteCount(_termEnds.Count);
        foreach (var end in _termEnds)
            end.Write(ref writer);
    }
}
