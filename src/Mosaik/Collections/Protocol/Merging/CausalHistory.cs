using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Summarizes which log entries a collection's state reflects: the entries of its own log, and the entries that were merged from other logs
/// after network partitions. It is sent and stored with each snapshot.
/// </summary>
internal sealed class CausalHistory(TermHistory terms)
{
    private const int MaxLength = TermHistory.MaxLength + (2 * VersionVector.MaxLength) + 10;

    /// <summary>The last entry of each term of the log.</summary>
    public TermHistory Terms => terms;

    /// <summary>The entries of other logs that have been merged completely.</summary>
    public VersionVector Merged { get; private set; } = new();

    /// <summary>The entries of other logs that a member has started to merge.</summary>
    public VersionVector Claimed { get; private set; } = new();

    /// <summary>The index of the last <see cref="MergeMarker"/> in the log, or 0 if there is none.</summary>
    public ulong LastMarker { get; private set; }

    /// <summary>Creates a history that starts at <paramref name="first"/> and has no information about earlier entries.</summary>
    public static CausalHistory Since(LogCursor first) => new(TermHistory.Since(first));

    /// <summary>Decodes the output of <see cref="Encode"/>. Returns null if the input is malformed.</summary>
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

    /// <summary>Returns a copy of this history, extended to the entry <paramref name="last"/>.</summary>
    public CausalHistory At(LogCursor last) => With(terms.At(last));

    /// <summary>
    /// Infers another log's history from one entry of that log. If all local merges happened before the two logs diverged, the result
    /// includes those merges.
    /// </summary>
    public CausalHistory Towards(LogCursor entry) =>
        terms.InferFrom(entry) is var other && LastMarker <= terms.LastShared(other)?.Index.Value ? With(other) : new(other);

    /// <summary>Returns the last entry of each term that extends past <paramref name="index"/>.</summary>
    public VersionVector After(LogIndex index, UniqueId? lineage) => new(TermEnds(lineage).Where(end => end.Index > index.Value));

    /// <summary>Returns the index of this log's last entry that is contained in <paramref name="vector"/>, or 0 if there is none.</summary>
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
