using System.Collections.Immutable;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// The identity of one log of a group with a quorum, like etcd's cluster id (docs/protocol/histories.md). It is stored beside the log, so that
/// releases without it can still read every entry.
/// </summary>
/// <remarks>Methods return the same instance if nothing changes, so callers detect changes by reference.</remarks>
/// <param name="Id">The id, which is new after every bootstrap, restore and recovery.</param>
/// <param name="Origin">The id of the first history from which restores and recoveries have led to this one.</param>
/// <param name="CreatedAt">When the origin was bootstrapped, in Unix milliseconds; 0 if the group existed before it had an id.</param>
/// <param name="StartedAt">When <paramref name="Id"/> was created, in Unix milliseconds.</param>
internal sealed record GroupHistory(UniqueId Id, UniqueId Origin, long CreatedAt, long StartedAt)
{
    public const int MaxSuperseded = 64;

    // The end of the year 9999, so that every time can be displayed.
    private const long MaxTime = 253_402_300_799_999;

    // Bootstraps that are at most this many milliseconds apart count as simultaneous.
    private const long SimultaneousWindowMs = 1500;

    /// <summary>Stands for a history that has no id, because only earlier releases have run it.</summary>
    public static UniqueId Unnamed => UniqueId.Zero;

    /// <summary>When the origin got its first write, in Unix milliseconds; <see cref="MaxTime"/> if it has none.</summary>
    public long WrittenAt { get; init; } = MaxTime;

    /// <summary>The term in which a restore or recovery started this history; 0 if it has no predecessor.</summary>
    public Term RecoveryTerm { get; init; }

    /// <summary>The histories whose members yield to this one: its predecessors, and the rivals that an operator has discarded.</summary>
    public ImmutableArray<UniqueId> Superseded { get; init; } = [];

    /// <summary>The older history because of which this one must not serve, or null.</summary>
    public UniqueId? FencedBy { get; init; }

    /// <summary>Whether it was restored from a backup, and no operator has decided that it also replaces a predecessor that is still serving.</summary>
    public bool IsUnconfirmedRestore { get; init; }

    /// <summary>Whether a running group was given this id. Members that were absent may lack it, or have been given another one.</summary>
    public bool IsAssigned => CreatedAt == 0 && RecoveryTerm.IsZero;

    /// <summary>Whether the time of the first write has yet to be recorded. It is unknown for a group that existed before it had an id.</summary>
    public bool AwaitsFirstWrite => CreatedAt != 0 && WrittenAt == MaxTime;

    public static GroupHistory Bootstrapped(UniqueId id, DateTimeOffset time) => new(id, id, StampOf(time), StampOf(time));

    public static GroupHistory Assigned(UniqueId id, DateTimeOffset time) => new(id, id, 0, StampOf(time));

    /// <summary>The history that a restore or recovery starts. It inherits the age of its predecessor, whose data it continues.</summary>
    public static GroupHistory Succeeding(GroupHistory? predecessor, UniqueId id, Term term, DateTimeOffset time) =>
        new(id, predecessor?.Origin ?? id, predecessor?.CreatedAt ?? 0, StampOf(time))
        {
            WrittenAt = predecessor?.WrittenAt ?? MaxTime,
            RecoveryTerm = term,
            Superseded = [.. (predecessor?.Superseded ?? []).TakeLast(MaxSuperseded / 2), predecessor?.Id ?? Unnamed],
        };

    /// <summary>Reads a history; null if it is malformed. Bytes after the last field are left to later releases.</summary>
    public static GroupHistory? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var history = new GroupHistory(reader.ReadId(), reader.ReadId(), (long)reader.ReadUInt64(MaxTime), (long)reader.ReadUInt64(MaxTime))
        {
            WrittenAt = (long)reader.ReadUInt64(MaxTime),
            RecoveryTerm = new Term(reader.ReadUInt64(RaftWire.NumberLimit - 1)),
            Superseded = [.. reader.ReadList(MaxSuperseded, static (ref r) => r.ReadId(), UniqueId.Length)],
            FencedBy = reader.ReadBool() ? reader.ReadId() : default(UniqueId?),
            IsUnconfirmedRestore = reader.ReadBool(),
        };
        return reader.Require(history.Id != Unnamed) ? history : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteRaw(Id.ToByteArray());
        writer.WriteRaw(Origin.ToByteArray());
        writer.WriteUInt64((ulong)CreatedAt);
        writer.WriteUInt64((ulong)StartedAt);
        writer.WriteUInt64((ulong)WrittenAt);
        RecoveryTerm.Write(ref writer);
        writer.WriteCount(Superseded.Length);
        foreach (var id in Superseded)
            writer.WriteRaw(id.ToByteArray());
        writer.WriteBool(FencedBy is not null);
        writer.WriteRaw(FencedBy?.ToByteArray());
        writer.WriteBool(IsUnconfirmedRestore);
        return writer.Finish();
    }

    /// <summary>Compares the ages. A wrong clock can change which history counts as older, but both sides reach the same result.</summary>
    /// <remarks>Which of two simultaneous bootstraps finishes first is chance, so the history that was used first is then the older one.</remarks>
    public bool IsOlderThan(GroupHistory other) => Origin != other.Origin && Math.Abs(CreatedAt - other.CreatedAt) <= SimultaneousWindowMs && WrittenAt != other.WrittenAt
        ? WrittenAt < other.WrittenAt
        : (CreatedAt, StartedAt, Id, WrittenAt).CompareTo((other.CreatedAt, other.StartedAt, other.Id, other.WrittenAt)) < 0;

    public GroupHistory WithWrite(DateTimeOffset time) => AwaitsFirstWrite ? this with { WrittenAt = StampOf(time) } : this;

    /// <summary>Whether the members of another history have to yield to this one.</summary>
    public bool Supersedes(UniqueId other) => Superseded.Contains(other) && FencedBy != other;

    public GroupHistory Fence(UniqueId older) =>
        FencedBy is not null || (Superseded.Contains(older) && !IsUnconfirmedRestore) ? this : this with { FencedBy = older };

    /// <summary>Applies an operator's decision: adds superseded histories as far as they fit, and lifts a fence that one of them has caused.</summary>
    public GroupHistory Supersede(IEnumerable<UniqueId> rivals)
    {
        var all = Superseded.AddRange(rivals.Except([Id, .. Superseded]).Take(MaxSuperseded - Superseded.Length));
        return all.Length == Superseded.Length && !IsUnconfirmedRestore
            ? this
            : this with { Superseded = all, IsUnconfirmedRestore = false, FencedBy = FencedBy is { } by && all.Contains(by) ? null : FencedBy };
    }

    /// <summary>Combines what two members know about the same history. Repeated merging makes all members agree.</summary>
    public GroupHistory Merge(GroupHistory other)
    {
        var (older, younger) = other.IsOlderThan(this) ? (other, this) : (this, other);
        var merged = younger.IsUnconfirmedRestore ? older : older.Supersede(younger.Superseded);
        return younger.FencedBy is { } by ? merged.Fence(by) : merged;
    }

    public static long StampOf(DateTimeOffset time) => Math.Max(1, time.ToUnixTimeMilliseconds());
}
