using System.Collections.Immutable;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Identifies a history, which is one independent Raft log of a quorum-based group. Every bootstrap, restore and recovery starts a new
/// history, and members of different histories must not replicate to each other. The id is similar to etcd's cluster id
/// (docs/protocol/histories.md). It is stored outside the log.
/// </summary>
/// <remarks>
/// A restore starts from a backup, and a recovery from a surviving member after the quorum was lost. The new history <i>supersedes</i>
/// (replaces) its predecessor. If two histories have writes and neither supersedes the other, the younger is <i>fenced</i> (rejects all calls)
/// until an operator chooses one. Methods return the same instance if nothing changes, so callers detect changes by reference.
/// </remarks>
/// <param name="Id">The id of this history.</param>
/// <param name="Origin">The id of the <i>original</i> history: the bootstrapped one from which this history descends.</param>
/// <param name="CreatedAt">
/// When the original history was bootstrapped, in Unix milliseconds; 0 if the group was created by a release without history ids.
/// </param>
/// <param name="StartedAt">When this history itself started, in Unix milliseconds. Unlike <paramref name="CreatedAt"/>, it is not inherited.</param>
internal sealed record GroupHistory(UniqueId Id, UniqueId Origin, long CreatedAt, long StartedAt)
{
    public const int MaxSuperseded = 64;

    private const int MaxSkippedRanges = 16;

    // The end of the year 9999. Later timestamps are rejected, because .NET cannot represent them.
    private const long MaxTime = 253_402_300_799_999;

    // Bootstraps that are at most this many milliseconds apart count as simultaneous.
    private const long SimultaneousWindowMs = 1500;

    /// <summary>The placeholder id for a history that has only been used by releases without history ids.</summary>
    public static UniqueId NoId => UniqueId.Zero;

    /// <summary>
    /// When the original history received its first write, in Unix milliseconds; <see cref="MaxTime"/> if no write is recorded.
    /// </summary>
    public long FirstWriteAt { get; init; } = MaxTime;

    /// <summary>The term in which a restore or recovery started this history; 0 if it has no predecessor.</summary>
    public Term RecoveryTerm { get; init; }

    /// <summary>The histories that this history replaces: its predecessors, and conflicting histories that an operator has discarded.</summary>
    public ImmutableArray<UniqueId> SupersededIds { get; init; } = [];

    /// <summary>
    /// The ranges of revisions (version numbers of the data) that the latest restores and recoveries have skipped because lost entries may
    /// have used them, oldest first. Both bounds are exclusive.
    /// </summary>
    public ImmutableArray<(ulong After, ulong Before)> SkippedRanges { get; init; } = [];

    /// <summary>
    /// When this history or a predecessor was restored from the backup of a network with another name, in Unix milliseconds; otherwise 0.
    /// </summary>
    public long CopiedAt { get; init; }

    /// <summary>
    /// The id of an older, conflicting history, or null. While it is set, this history is fenced: its members reject all calls.
    /// </summary>
    public UniqueId? FencedBy { get; init; }

    /// <summary>
    /// Whether this history was restored from a backup and has not been confirmed by an operator. An unconfirmed restore does not replace a
    /// predecessor that is still serving.
    /// </summary>
    public bool IsUnconfirmedRestore { get; init; }

    /// <summary>The latest hold, which may have been released, or null if the history has never been held.</summary>
    public HistoryHold? Hold { get; init; }

    /// <summary>The log without a quorum from which the original history was converted, or null if none is recorded.</summary>
    public ConvertedLog? Converted { get; init; }

    /// <summary>The hold that makes the members reject all calls, or null.</summary>
    public HistoryHold? ActiveHold => Hold is { IsReleased: false } ? Hold : null;

    /// <summary>
    /// Whether the id was added to an existing group after an upgrade. Members that were offline at that time may have no id or a different
    /// id.
    /// </summary>
    public bool HasRetroactiveId => CreatedAt == 0 && RecoveryTerm.IsZero;

    /// <summary>
    /// Whether <see cref="FirstWriteAt"/> still has to be recorded. Always false for a group that predates history ids, whose first write time
    /// is unknown.
    /// </summary>
    public bool AwaitsFirstWrite => CreatedAt != 0 && FirstWriteAt == MaxTime;

    public static GroupHistory CreateBootstrapped(UniqueId id, DateTimeOffset time) => new(id, id, ToTimestamp(time), ToTimestamp(time));

    public static GroupHistory CreateWithRetroactiveId(UniqueId id, DateTimeOffset time) => new(id, Origin: id, CreatedAt: 0, ToTimestamp(time));

    /// <summary>
    /// Creates the history for a restore or recovery. It keeps the predecessor's creation and first-write times, because it continues the
    /// same data.
    /// </summary>
    public static GroupHistory CreateSuccessor(GroupHistory? predecessor, UniqueId id, Term term, DateTimeOffset time) =>
        new(id, predecessor?.Origin ?? id, predecessor?.CreatedAt ?? 0, ToTimestamp(time))
        {
            FirstWriteAt = predecessor?.FirstWriteAt ?? MaxTime,
            RecoveryTerm = term,
            SkippedRanges = predecessor?.SkippedRanges ?? [],
            CopiedAt = predecessor?.CopiedAt ?? 0,
            Converted = predecessor?.Converted,

            // Inherit at most half of the limit, which leaves room for the ids that are superseded later.
            SupersededIds = [.. (predecessor?.SupersededIds ?? []).TakeLast(MaxSuperseded / 2), predecessor?.Id ?? NoId],
        };

    /// <summary>
    /// Decodes a history, or returns null if it is malformed. Trailing bytes are ignored, so that later releases can add fields.
    /// </summary>
    public static GroupHistory? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var history = new GroupHistory(reader.ReadId(), reader.ReadId(), (long)reader.ReadUInt64(MaxTime), (long)reader.ReadUInt64(MaxTime))
        {
            FirstWriteAt = (long)reader.ReadUInt64(MaxTime),
            RecoveryTerm = reader.ReadTerm(),
            SupersededIds = [.. reader.ReadList(MaxSuperseded, static (ref r) => r.ReadId(), UniqueId.Length)],
            FencedBy = reader.ReadBool() ? reader.ReadId() : default(UniqueId?),
            IsUnconfirmedRestore = reader.ReadBool(),
            SkippedRanges = reader.IsAtEnd ? [] : [.. reader.ReadList(MaxSkippedRanges, static (ref r) => (r.ReadUInt64(), r.ReadUInt64()))],
            CopiedAt = reader.IsAtEnd ? 0 : (long)reader.ReadUInt64(MaxTime),
            Hold = !reader.IsAtEnd && reader.ReadBool() ? HistoryHold.Read(ref reader) : null,
            Converted = reader.IsAtEnd ? null : ConvertedLog.Read(ref reader),
        };
        return reader.Require(history.Id != NoId) ? history : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteRaw(Id.ToByteArray());
        writer.WriteRaw(Origin.ToByteArray());
        writer.WriteUInt64((ulong)CreatedAt);
        writer.WriteUInt64((ulong)StartedAt);
        writer.WriteUInt64((ulong)FirstWriteAt);
        RecoveryTerm.Write(ref writer);
        writer.WriteCount(SupersededIds.Length);
        foreach (var id in SupersededIds)
            writer.WriteRaw(id.ToByteArray());
        writer.WriteBool(FencedBy is not null);
        writer.WriteRaw(FencedBy?.ToByteArray());
        writer.WriteBool(IsUnconfirmedRestore);
        var reachesHold = Hold is not null || Converted is not null; // the remaining fields are optional
        if (!SkippedRanges.IsEmpty || CopiedAt > 0 || reachesHold)
            writer.WriteCount(SkippedRanges.Length);
        foreach (var (after, before) in SkippedRanges)
        {
            writer.WriteUInt64(after);
            writer.WriteUInt64(before);
        }

        if (CopiedAt > 0 || reachesHold)
            writer.WriteUInt64((ulong)CopiedAt);
        if (reachesHold)
            writer.WriteBool(Hold is not null);
        Hold?.Write(ref writer);
        Converted?.Write(ref writer);
        return writer.ToArrayAndDispose();
    }

    /// <summary>
    /// Whether this history is older than <paramref name="other"/>. Clock skew can affect the order, but all members compute the same
    /// order.
    /// </summary>
    /// <remarks>
    /// The order of two nearly simultaneous bootstraps is arbitrary, so in that case the history with the earlier first write counts as
    /// older.
    /// </remarks>
    public bool IsOlderThan(GroupHistory other) =>
        Origin != other.Origin && Math.Abs(CreatedAt - other.CreatedAt) <= SimultaneousWindowMs && FirstWriteAt != other.FirstWriteAt
            ? FirstWriteAt < other.FirstWriteAt
            : (CreatedAt, StartedAt, Id, FirstWriteAt).CompareTo((other.CreatedAt, other.StartedAt, other.Id, other.FirstWriteAt)) < 0;

    public GroupHistory WithSkippedRange(ulong after, ulong before) => SkippedRanges.Contains((after, before))
        ? this
        : this with { SkippedRanges = [.. SkippedRanges.TakeLast(MaxSkippedRanges - 1), (after, before)] };

    /// <summary>Holds the history, unless it is already held.</summary>
    public GroupHistory WithHold(HistoryHold hold) => ActiveHold is null ? this with { Hold = hold with { Version = (Hold?.Version ?? 0) + 1 } } : this;

    /// <summary>Releases the hold of one restore, and leaves any other hold in place.</summary>
    public GroupHistory WithoutHold(ulong restoreId) =>
        ActiveHold is { } hold && hold.RestoreId == restoreId ? this with { Hold = hold with { IsReleased = true, Version = hold.Version + 1 } } : this;

    public bool HasSkipped(ulong revision) => SkippedRanges.Any(range => range.After < revision && revision < range.Before);

    public GroupHistory WithFirstWrite(DateTimeOffset time) => AwaitsFirstWrite ? this with { FirstWriteAt = ToTimestamp(time) } : this;

    /// <summary>
    /// Whether this history replaces <paramref name="other"/>, whose members must then discard their logs. False for an unconfirmed restore
    /// that <paramref name="other"/> has fenced.
    /// </summary>
    public bool Supersedes(UniqueId other) => SupersededIds.Contains(other) && FencedBy != other;

    /// <summary>Sets <see cref="FencedBy"/>, unless it is already set or this history has definitely replaced the older history.</summary>
    public GroupHistory WithFence(UniqueId older) =>
        FencedBy is not null || (SupersededIds.Contains(older) && !IsUnconfirmedRestore) ? this : this with { FencedBy = older };

    /// <summary>
    /// Applies an operator's decision to keep this history. Adds the discarded ids to <see cref="SupersededIds"/>, up to its limit, and clears
    /// <see cref="FencedBy"/> if it names a discarded history.
    /// </summary>
    public GroupHistory ConfirmAndSupersede(IEnumerable<UniqueId> discardedIds)
    {
        var supersededIds = SupersededIds.AddRange(discardedIds.Except([Id, .. SupersededIds]).Take(MaxSuperseded - SupersededIds.Length));
        return supersededIds.Length == SupersededIds.Length && !IsUnconfirmedRestore
            ? this
            : this with
            {
                SupersededIds = supersededIds,
                IsUnconfirmedRestore = false,
                FencedBy = FencedBy is { } fencingId && supersededIds.Contains(fencingId) ? null : FencedBy
            };
    }

    /// <summary>Merges another member's copy of this history's metadata. All members converge on the same value.</summary>
    public GroupHistory Merge(GroupHistory other)
    {
        // The copies may differ in their timestamps. Every member keeps those of the older copy.
        var (older, younger) = other.IsOlderThan(this) ? (other, this) : (this, other);

        // Superseding also confirms a restore, so do it only if the younger copy is confirmed.
        var merged = younger.IsUnconfirmedRestore ? older : older.ConfirmAndSupersede(younger.SupersededIds);
        if (younger.SkippedRanges.Length > merged.SkippedRanges.Length) // a copy in an old directory may lack the skipped ranges
            merged = merged with { SkippedRanges = younger.SkippedRanges };
        if (younger.CopiedAt > merged.CopiedAt)
            merged = merged with { CopiedAt = younger.CopiedAt };
        if (merged.Converted is null && younger.Converted is not null)
            merged = merged with { Converted = younger.Converted };
        if (HistoryHold.GetLatest(merged.Hold, younger.Hold) != merged.Hold)
            merged = merged with { Hold = younger.Hold };
        return younger.FencedBy is { } fencingId ? merged.WithFence(fencingId) : merged;
    }

    public static long ToTimestamp(DateTimeOffset time) => Math.Max(1, time.ToUnixTimeMilliseconds()); // 0 is reserved for "unknown"
}
