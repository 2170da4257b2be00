using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Summarizes which log entries a collection's state reflects, so that no entry is merged twice. It is sent and stored with each snapshot.
/// </summary>
/// <remarks>
/// <para>When a network partition heals, one side's log wins, and a member of the other side merges its rolled-back entries into that log.
/// A state therefore reflects its own log plus merged entries of other logs.</para>
/// <para>The merging member records the start and the completion of its merge in log entries called <i>markers</i>.</para>
/// <para>A <see cref="VersionVector"/> describes a set of entries by the last index of each term. Logs that were bootstrapped separately all
/// start with term 1, so each bootstrap has an id, the <i>lineage</i>, that tells their entries apart.</para>
/// </remarks>
internal sealed class CausalHistory(TermHistory terms)
{
    private const int MaxEncodedLength = TermHistory.MaxLength + (2 * VersionVector.MaxEncodedLength) + MaxVarintLength;
    private const int MaxVarintLength = 10; // for LastMarkerIndex

    /// <summary>The last entry of each term of the log.</summary>
    public TermHistory Terms => terms;

    /// <summary>The entries of other logs that have been merged completely.</summary>
    public VersionVector MergedEntries { get; private set; } = new();

    /// <summary>The entries of other logs that a member has started to merge, as announced by a Claim or Takeover marker.</summary>
    public VersionVector ClaimedEntries { get; private set; } = new();

    /// <summary>The log index of the last marker, or 0 if there is none.</summary>
    public ulong LastMarkerIndex { get; private set; }

    /// <summary>Creates a history that starts at <paramref name="first"/> and has no information about earlier entries.</summary>
    public static CausalHistory FromFirstEntry(LogCursor first) => new(TermHistory.Create(first));

    /// <summary>Decodes the output of <see cref="Encode"/>. Returns null if the input is malformed.</summary>
    public static CausalHistory? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        if (TermHistory.Read(ref reader) is not { } termHistory || VersionVector.Read(ref reader) is not { } mergedEntries)
            return null;
        if (VersionVector.Read(ref reader) is not { } claimedEntries || !reader.TryReadUInt64(out var lastMarker))
            return null;
        return new CausalHistory(termHistory) { MergedEntries = mergedEntries, ClaimedEntries = claimedEntries, LastMarkerIndex = lastMarker };
    }

    public void OnMarker(MergeMarker marker, ulong index)
    {
        LastMarkerIndex = index;
        if (marker.Kind == MergeMarkerKind.Done)
            MergedEntries = VersionVector.Union(MergedEntries, marker.Entries);
        else if (marker.Kind != MergeMarkerKind.Versions)
            ClaimedEntries = VersionVector.Union(ClaimedEntries, marker.Entries);
    }

    /// <summary>Returns a copy of this history, extended to the entry <paramref name="last"/>.</summary>
    public CausalHistory ExtendTo(LogCursor last) => WithTerms(terms.WithLast(last));

    /// <summary>
    /// Infers another log's history from one entry of that log. If this log also has the entry's term, both logs share all earlier terms.
    /// If all local merges lie in that shared part, the result includes those merges.
    /// </summary>
    public CausalHistory InferFrom(LogCursor entry)
    {
        var otherTerms = terms.InferFrom(entry);
        var sharesAllMerges = terms.FindLastCommonEntry(otherTerms) is { } lastCommon && LastMarkerIndex <= lastCommon.Index.Value;
        return sharesAllMerges ? WithTerms(otherTerms) : new CausalHistory(otherTerms);
    }

    /// <summary>Returns the last entry of each term that extends past <paramref name="index"/>.</summary>
    public VersionVector GetTermEndsAfter(LogIndex index, UniqueId? lineage) => new(GetTermEnds(lineage).Where(end => end.Index > index.Value));

    /// <summary>Returns the index of this log's last entry that is contained in <paramref name="vector"/>, or 0 if there is none.</summary>
    public ulong FindLastSharedIndex(VersionVector vector, UniqueId? lineage) =>
        GetTermEnds(lineage).Select(end => Math.Min(end.Index, vector[end.Term])).DefaultIfEmpty().Max();

    public ReadOnlyMemory<byte> Encode()
    {
        var bytes = new byte[MaxEncodedLength];
        var writer = new PostcardWriter(bytes);
        terms.Write(ref writer);
        MergedEntries.Write(ref writer);
        ClaimedEntries.Write(ref writer);
        writer.WriteUInt64(LastMarkerIndex);
        return bytes.AsMemory(0, writer.Position);
    }

    private CausalHistory WithTerms(TermHistory otherTerms) =>
        new(otherTerms) { MergedEntries = MergedEntries, ClaimedEntries = ClaimedEntries, LastMarkerIndex = LastMarkerIndex };

    // Without a lineage, the entries of term 1 cannot be identified. EntryId gives them term 0, and they are omitted.
    private IEnumerable<EntryId> GetTermEnds(UniqueId? lineage) =>
        terms.TermEnds.Select(end => EntryId.Create(end.Term, end.Index.Value, lineage)).Where(static end => end.Term != 0);
}
