using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Summarizes the entries that a state includes: those of its own log, and those merged from other logs. It accompanies snapshots.</summary>
internal sealed class CausalHistory(TermHistory terms)
{
    private const int MaxLength = TermHistory.MaxLength + (2 * VersionVector.MaxLength) + 10;

    /// <summary>The last entry of each term of the log.</summary>
    public TermHistory Terms => terms;

    /// <summary>The entries of other logs whose merge is done.</summary>
    public VersionVector Merged { get; private set; } = new();

    /// <summary>The entries of other logs whose merge has started.</summary>
    public VersionVector Claimed { get; private set; } = new();

    /// <summary>The index of the last merge marker in the log, or 0.</summary>
    public ulong LastMarker { get; private set; }

    /// <summary>Creates the history of a log that is unknown before <paramref name="first"/>.</summary>
    public static CausalHistory Since(LogCursor first) => new(TermHistory.Since(first));

    /// <summary>Reads what <see cref="Encode"/> wrote; null if it is malformed.</summary>
    public static CausalHistory? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        return TermHistory.Read(ref reader) is { } ends && VersionVector.Read(ref reader) is { } merged
            && VersionVector.Read(ref reader) is { } claimed && reader.TryReadUInt64(out var lastMarker)
            ? new CausalHistory(ends) { Merged = merged, Claimed = claimed, LastMarker = lastMarker }
            : null;
    }

    public void OnMarker(MergeMarker marker, ulong index)
    {
        LastMarker = index;
        if (marker.Kind == MergeMarkerKind.Done)
            Merged = VersionVector.Union(Merged, marker.Entries);
        else if (marker.Kind != MergeMarkerKind.Versions)
            Claimed = VersionVector.Union(Claimed, marker.Entries);
    }

    /// <summary>A copy that is advanced to an entry.</summary>
    public CausalHistory At(LogCursor last) => With(terms.At(last));

    /// <summary>
    /// Infers the history of another log from one of its entries. It includes the local merges if they all precede the fork point.
    /// </summary>
    public CausalHistory Towards(LogCursor entry) =>
        terms.Towards(entry) is var other && LastMarker <= terms.LastShared(other)?.Index.Value ? With(other) : new(other);

    /// <summary>The terms of the log that have entries after an index.</summary>
    public VersionVector After(LogIndex index, UniqueId? lineage) => new(TermEnds(lineage).Where(end => end.Index > index.Value));

    /// <summary>The index of the last entry of the log that a vector contains, or 0.</summary>
    public ulong LastIn(VersionVector vector, UniqueId? lineage) =>
        TermEnds(lineage).Select(end => Math.Min(end.Index, vector[end.Term])).DefaultIfEmpty().Max();

    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[MaxLength];
        var writer = new PostcardWriter(bytes);
        terms.Write(ref writer);
        Merged.Write(ref writer);
        Claimed.Write(ref writer);
        writer.WriteUInt64(LastMarker);
        return bytes.AsMemory(0, writer.Position);
    }

    private CausalHistory With(TermHistory other) => new(other) { Merged = Merged, Claimed = Claimed, LastMarker = LastMarker };

    private IEnumerable<EntryId> TermEnds(UniqueId? lineage) =>
        terms.All.Select(end => EntryId.Of(end.Term, end.Index.Value, lineage)).Where(static end => end.Term != 0);
}
