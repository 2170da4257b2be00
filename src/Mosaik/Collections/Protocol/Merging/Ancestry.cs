using System.Buffers.Binary;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>What a state has come from: where each term of its log ends, and what was merged into it.</summary>
internal sealed class Ancestry
{
    private const int MaxLength = TermHistory.MaxLength + (2 * VersionVector.MaxLength) + 10;

    private readonly TermHistory _ends;

    private Ancestry(TermHistory ends) => _ends = ends;

    /// <summary>Where each term ends.</summary>
    public TermHistory Terms => _ends;

    /// <summary>The last entry.</summary>
    public LogCursor Last => _ends.Last;

    /// <summary>Entries of other histories whose changes are in this one, as far as they were not contested.</summary>
    public VersionVector Merged { get; private set; } = new();

    /// <summary>Those that somebody has begun to merge.</summary>
    public VersionVector Claimed { get; private set; } = new();

    /// <summary>Where the last marker is in the own log; 0 = there is none.</summary>
    public ulong LastMarker { get; private set; }

    /// <summary>That of a history of which nothing is known before an entry.</summary>
    public static Ancestry Since(LogCursor first) => new(TermHistory.Since(first));

    /// <summary>Reads what <see cref="Encode"/> wrote; null when it is malformed.</summary>
    public static Ancestry? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        return TermHistory.Read(ref reader) is { } ends && VersionVector.Read(ref reader) is { } merged
            && VersionVector.Read(ref reader) is { } claimed && reader.TryReadUInt64(out var lastMarker)
            ? new Ancestry(ends) { Merged = merged, Claimed = claimed, LastMarker = lastMarker }
            : null;
    }

    /// <summary>What names a term in all histories. Any number of them have a term 1: that goes by the founding. Null = nothing does.</summary>
    public static ulong? NameOf(Term term, UniqueId? lineage) => term != Term.One ? term.Value
        : lineage is { } founding ? BinaryPrimitives.ReadUInt64LittleEndian(founding.AsSpan()) | (1UL << 63)
        : null;

    /// <summary>The history goes on to an entry.</summary>
    public void Advance(LogCursor last) => _ends.Advance(last);

    /// <summary>A marker is in the log.</summary>
    public void Note(MergeMarker marker, ulong index)
    {
        LastMarker = index;
        if (marker.Kind == MergeMarkerKind.Done)
            Merged = VersionVector.Union(Merged, marker.Entries);
        else if (marker.Kind != MergeMarkerKind.Versions)
            Claimed = VersionVector.Union(Claimed, marker.Entries);
    }

    /// <summary>A copy that goes on to an entry, and no further.</summary>
    public Ancestry At(LogCursor last) => new(_ends.At(last)) { Merged = Merged, Claimed = Claimed, LastMarker = LastMarker };

    /// <summary>That of another history, of which one entry is known.</summary>
    public Ancestry Towards(LogCursor entry)
    {
        var ends = _ends.Towards(entry);
        return LastMarker <= _ends.LastShared(ends)?.Index.Value ? new(ends) { Merged = Merged, Claimed = Claimed, LastMarker = LastMarker } : new(ends);
    }

    /// <inheritdoc cref="TermHistory.LastShared"/>
    public LogCursor? LastShared(Ancestry other) => _ends.LastShared(other._ends);

    /// <summary>The terms of the own log that have entries from an index on.</summary>
    public IEnumerable<Term> TermsFrom(LogIndex index) => _ends.All.Where(e => e.Index >= index && !e.Term.IsZero).Select(static e => e.Term);

    /// <summary>The entries of the own log behind an index.</summary>
    public VersionVector After(LogIndex index, UniqueId? lineage)
    {
        var entries = new VersionVector();
        foreach (var end in _ends.All)
        {
            if (end.Index > index && NameOf(end.Term, lineage) is { } name)
                entries.Raise(name, end.Index.Value);
        }

        return entries;
    }

    /// <summary>The last entry of the own log that a vector has; 0 = none.</summary>
    public ulong LastIn(VersionVector vector, UniqueId? lineage) =>
        _ends.All.Max(end => NameOf(end.Term, lineage) is { } name ? Math.Min(end.Index.Value, vector[name]) : 0);

    /// <summary>For <see cref="Read"/>.</summary>
    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[MaxLength];
        var writer = new PostcardWriter(bytes);
        _ends.Write(ref writer);
        Merged.Write(ref writer);
        Claimed.Write(ref writer);
        writer.WriteUInt64(LastMarker);
        return bytes.AsMemory(0, writer.Position);
    }
}
