using System.Buffers.Binary;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// What a state has come from: where each term of its log ends, and what was merged into it. Term and index name one entry everywhere, so
/// two of these tell exactly where their histories part, though neither log goes back so far.
/// </summary>
/// <remarks>In groups with Rust members two leaders can have one term: the place that is found may be too late then.</remarks>
internal sealed class Ancestry
{
    private const int MaxTerms = 256;
    private const int MaxLength = 2 + (MaxTerms * 20) + (2 * VersionVector.MaxLength) + 10;

    // The last entry of each term, ascending. Begins with the place before the first entry, as long as it is known from there on.
    private readonly List<LogCursor> _ends;

    private Ancestry(List<LogCursor> ends) => _ends = ends;

    /// <summary>The last entry.</summary>
    public LogCursor Last => _ends[^1];

    /// <summary>Entries of other histories whose changes are in this one, as far as they were not contested.</summary>
    public VersionVector Merged { get; private set; } = new();

    /// <summary>Those that somebody has begun to merge.</summary>
    public VersionVector Claimed { get; private set; } = new();

    /// <summary>Where the last marker is in the own log; 0 = there is none.</summary>
    public ulong LastMarker { get; private set; }

    /// <summary>That of a history of which nothing is known before an entry.</summary>
    public static Ancestry Since(LogCursor first) => new([first]);

    /// <summary>Reads what <see cref="Encode"/> wrote; null when it is malformed.</summary>
    public static Ancestry? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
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

        return VersionVector.Read(ref reader) is { } merged && VersionVector.Read(ref reader) is { } claimed
            && reader.TryReadUInt64(out var lastMarker)
            ? new Ancestry(ends) { Merged = merged, Claimed = claimed, LastMarker = lastMarker }
            : null;
    }

    /// <summary>What names a term in all histories. Any number of them have a term 1: that goes by the founding. Null = nothing does.</summary>
    public static ulong? NameOf(Term term, UniqueId? lineage) => term != Term.One ? term.Value
        : lineage is { } founding ? BinaryPrimitives.ReadUInt64LittleEndian(founding.AsSpan()) | (1UL << 63)
        : null;

    /// <summary>The history goes on to an entry.</summary>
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

    /// <summary>A marker is in the log.</summary>
    public void Note(MergeMarker marker, ulong index)
    {
        LastMarker = index;
        if (marker.Kind == MergeMarkerKind.Done)
            Merged = VersionVector.Union(Merged, marker.Entries);
        else
            Claimed = VersionVector.Union(Claimed, marker.Entries);
    }

    /// <summary>A copy that goes on to an entry, and no further.</summary>
    public Ancestry At(LogCursor last)
    {
        var copy = new Ancestry([.. _ends]) { Merged = Merged, Claimed = Claimed, LastMarker = LastMarker };
        copy.Advance(last);
        return copy;
    }

    /// <summary>The last entry that two histories of one founding have in common; null when that is too long ago.</summary>
    public LogCursor? LastShared(Ancestry other)
    {
        for (var i = _ends.Count - 1; i >= 0; i--)
        {
            var own = _ends[i];
            if (other._ends.FindLastIndex(e => e.Term == own.Term) is >= 0 and var at)
                return own.Index < other._ends[at].Index ? own : other._ends[at];
        }

        return null;
    }

    /// <summary>The terms of the own log that have entries from an index on.</summary>
    public IEnumerable<Term> TermsFrom(LogIndex index) => _ends.Where(e => e.Index >= index && !e.Term.IsZero).Select(static e => e.Term);

    /// <summary>The entries of the own log behind an index.</summary>
    public VersionVector After(LogIndex index, UniqueId? lineage)
    {
        var entries = new VersionVector();
        foreach (var end in _ends)
        {
            if (end.Index > index && NameOf(end.Term, lineage) is { } name)
                entries.Raise(name, end.Index.Value);
        }

        return entries;
    }

    /// <summary>The last entry of the own log that a vector has; 0 = none.</summary>
    public ulong LastIn(VersionVector vector, UniqueId? lineage) =>
        _ends.Max(end => NameOf(end.Term, lineage) is { } name ? Math.Min(end.Index.Value, vector[name]) : 0);

    /// <summary>For <see cref="Read"/>.</summary>
    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[MaxLength];
        var writer = new PostcardWriter(bytes);
        writer.WriteCount(_ends.Count);
        foreach (var end in _ends)
            end.Write(ref writer);
        Merged.Write(ref writer);
        Claimed.Write(ref writer);
        writer.WriteUInt64(LastMarker);
        return bytes.AsMemory(0, writer.Position);
    }
}
