using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Keeps a history from serving calls while Raft continues to replicate it (docs/protocol/cluster.md#the-barrier). The hold is part of the
/// history's metadata, so it reaches all members and their disks. A released hold is kept, so that a resumed restore can see what it has done.
/// </summary>
/// <param name="State">What the held history contains.</param>
/// <param name="RestoreId">The id that all groups of one restore share, or 0 for a hold that the leader releases by itself.</param>
/// <param name="TargetTime">The time that the restore returns to, in Unix milliseconds.</param>
internal sealed record HistoryHold(HoldState State, ulong RestoreId, long TargetTime)
{
    /// <summary>Increases with each change, so that all members converge on the latest value.</summary>
    public ulong Version { get; init; }

    public bool IsReleased { get; init; }

    /// <summary>Whether the history was loaded under this hold, and has therefore never served a call.</summary>
    public bool IsUnused => this is { IsReleased: false, State: HoldState.Restored or HoldState.Reverted };

    private (ulong, bool, ulong, HoldState, long) Order => (Version, !IsReleased, RestoreId, State, TargetTime);

    public static HistoryHold? GetLatest(HistoryHold? local, HistoryHold? other) =>
        local is null || (other is not null && other.Order.CompareTo(local.Order) > 0) ? other : local;

    public static HistoryHold Read(ref PostcardReader reader) =>
        new((HoldState)reader.ReadByte(), reader.ReadUInt64(), (long)reader.ReadUInt64(AgreedClock.MaxTimestamp))
        {
            Version = reader.ReadUInt64(long.MaxValue),
            IsReleased = reader.ReadBool(),
        };

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteByte((byte)State);
        writer.WriteUInt64(RestoreId);
        writer.WriteUInt64((ulong)TargetTime);
        writer.WriteUInt64(Version);
        writer.WriteBool(IsReleased);
    }
}

/// <summary>What a held history contains. The numeric values are part of the wire format.</summary>
internal enum HoldState : byte
{
    /// <summary>The history served until the restore began.</summary>
    Original,

    /// <summary>The history has the state of the restore's target time.</summary>
    Restored,

    /// <summary>The restore has been undone, so the history has the last state of the original history.</summary>
    Reverted,

    /// <summary>No restore is running here, but the backup shows that another cluster has replaced this history.</summary>
    Replaced,

    /// <summary><c>RestoreFrom</c> has loaded the history, and another total loss would still repeat that restore.</summary>
    Uncommitted,
}
