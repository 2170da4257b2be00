using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Records the last index of each term in a log. Comparing two term histories gives the exact point at which the logs diverge, even after
/// compaction.
/// </summary>
/// <remarks>In a group with Rust members, two leaders can share a term, so the logs may actually diverge before the computed point.</remarks>
internal sealed class TermHistory
{
    /// <summary>The type code of the type-length-value (TLV) message field that carries a term history.</summary>
    public const ulong TlvType = 0x15;

    /// <summary>The maximum number of bytes that <see cref="Write"/> writes.</summary>
    public const int MaxLength = 2 + (MaxTerms * 20);

    private const int MaxTerms = 256;

    private readonly List<LogCursor> _ends;

    private TermHistory(List<LogCursor> ends) => _ends = ends;

    /// <summary>The last entry of each term, in ascending order. A complete history starts with the zero cursor.</summary>
    public IReadOnlyList<LogCursor> All => _ends;

    public LogCursor Last => _ends[^1];

    /// <summary>Creates a history that starts at <paramref name="first"/>, with no information about earlier terms.</summary>
    public static TermHistory Since(LogCursor first) => new([first]);

    /// <summary>Reads what <see cref="Write"/> wrote; null when it is malformed.</summary>
    public static TermHistory? Read(scoped ref PostcardReader reader)
    {
        if (!reader.TryReadCount(2, out var count) || count is 0 or > MaxTerms)
            return null;
        var ends = new List<LogCursor>(count);
        for (; count > 0; count--)
        {
            if (!LogCursor.TryRead(ref reader, out var end) || !RaftWire.IsInRange(end)
                || (ends.Count > 0 && (end.Term <= ends[^1].Term || end.Index <= ends[^1].Index)))
                return null;
            ends.Add(end);
        }

        return new TermHistory(ends);
    }

    /// <summary>
    /// Returns the value of the <see cref="TlvType"/> field among a message's trailing fields, or an empty span if it is absent.
    /// </summary>
    public static ReadOnlySpan<byte> FindIn(PostcardReader tail)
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
        if (_ends[^1].Term == last.Term)
        {
            _ends[^1] = last;
            return;
        }

        if (_ends.Count == MaxTerms)
            _ends.RemoveAt(0);
        _ends.Add(last);
    }

    /// <summary>
    /// Extends the history to <paramref name="last"/>, reading the terms in between from the log. If <see cref="Last"/> is no longer in the
    /// log, the history restarts at the beginning of the log.
    /// </summary>
    public void Advance(ILogStore log, LogCursor last)
    {
        var start = log.Available.Start;
        if (Last.Index < start || Last.Index > last.Index)
            ResetTo(Since(GetCursor(start)));
        while (Last.Term < last.Term && LogDivergence.LastShared(log, new LogCursor(Last.Term, last.Index)) is { } end)
        {
            Advance(end);
            Advance(GetCursor(end.Index.Next));
        }

        Advance(last);

        LogCursor GetCursor(LogIndex index) => new(log.TermAt(index) ?? last.Term, index);
    }

    public void ResetTo(TermHistory other)
    {
        _ends.Clear();
        _ends.AddRange(other._ends);
    }

    /// <summary>Returns a copy of this history that is extended to <paramref name="last"/>.</summary>
    public TermHistory At(LogCursor last)
    {
        var copy = new TermHistory([.. _ends]);
        copy.Advance(last);
        return copy;
    }

    /// <summary>
    /// Infers another log's history from one of its entries. If this history contains the entry's term, both logs share all earlier terms.
    /// </summary>
    public TermHistory InferFrom(LogCursor entry)
    {
        var at = _ends.FindLastIndex(e => e.Term == entry.Term);
        return at > 0 && _ends[at - 1].Index < entry.Index ? new([.. _ends[..at], entry]) : Since(entry);
    }

    /// <summary>Returns the last entry that two logs from the same bootstrap have in common, or null if their histories share no term.</summary>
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

    /// <summary>
    /// Returns the last entry whose term is at most <paramref name="term"/>, or null if the history does not reach back that far.
    /// </summary>
    public LogCursor? LastUpTo(Term term) => _ends.FindLastIndex(e => e.Term <= term) is >= 0 and var at ? _ends[at] : null;

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteCount(_ends.Count);
        foreach (var end in _ends)
            end.Write(ref writer);
    }
}
