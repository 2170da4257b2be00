using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// A request from the CLI to inspect, repair or export a Raft group on one node (docs/protocol/cluster.md#requests). Each bootstrap or
/// recovery of a group starts a new "history" of its log, with a new id. Two independently started histories conflict (split brain).
/// </summary>
/// <param name="Network">The target network.</param>
/// <param name="Operation">The operation to perform.</param>
/// <param name="Group">The target group. Not used by <see cref="ClusterOperation.ListGroups"/>.</param>
/// <param name="ExpectedHistoryId">
/// The history id that the client expects the group to have. The node rejects the request if the id differs, so a delayed or repeated
/// request cannot modify a newer history.
/// </param>
/// <param name="Proof">Proves that the client knows the group key. Checked only if the group has a secret key.</param>
/// <param name="HistoriesToDiscard">For <see cref="ClusterOperation.Keep"/>, the ids of the conflicting histories to discard.</param>
internal sealed record ClusterRequest(
    NetworkId Network, ClusterOperation Operation, GroupId Group, UniqueId ExpectedHistoryId, UniqueId Proof, IReadOnlyList<UniqueId> HistoriesToDiscard)
{
    public const int MaxBytes = 4096;

    /// <summary>How many long requests a client sends at a time. A node serves four links per peer, and the client's surveys need one.</summary>
    public const int MaxConcurrency = 3;

    /// <summary>The time to restore, in Unix milliseconds. Only the operations of a restore have this field.</summary>
    public long RestoreTime { get; init; }

    /// <summary>The id of the restore that holds the group, or 0 without a barrier. The field follows the time, and is optional.</summary>
    public ulong RestoreId { get; init; }

    /// <summary>Whether a plan must say if the restore discards outbox jobs. The field follows the restore id, and is optional.</summary>
    public bool ChecksOutbox { get; init; }

    /// <summary>The member whose state is copied. Only <see cref="ClusterOperation.Repair"/> has this field.</summary>
    public PeerId RepairSource { get; init; }

    /// <summary>The voter that takes over, or null for any voter. Only <see cref="ClusterOperation.MoveLeader"/> has this field.</summary>
    public PeerId? Successor { get; init; }

    /// <summary>The table to export from a database, or an empty string. Only <see cref="ClusterOperation.Export"/> has this field.</summary>
    public string Table { get; init; } = "";

    /// <summary>The id of a table in a database, or 0 for another collection. Only <see cref="ClusterOperation.Decode"/> has this field.</summary>
    public ulong TableId { get; init; }

    private bool HasRestoreTime => Operation is ClusterOperation.PlanRestore or ClusterOperation.Restore or ClusterOperation.Hold
        or ClusterOperation.Release or ClusterOperation.Revert;

    /// <summary>Reads a request, or returns null if it is malformed. Trailing bytes are reserved for later releases.</summary>
    public static ClusterRequest? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var request = new ClusterRequest(
            (NetworkId)reader.ReadId(), (ClusterOperation)reader.ReadByte(), (GroupId)reader.ReadId(), reader.ReadId(), reader.ReadId(),
            reader.ReadList(GroupHistory.MaxSuperseded, static (ref r) => r.ReadId(), UniqueId.Length));
        if (request.HasRestoreTime)
            request = request with { RestoreTime = (long)reader.ReadUInt64(AgreedClock.MaxTimestamp), RestoreId = reader.IsAtEnd ? 0 : reader.ReadUInt64() };
        if (request.Operation == ClusterOperation.PlanRestore && !reader.IsAtEnd)
            request = request with { ChecksOutbox = reader.ReadBool() };
        if (request.Operation == ClusterOperation.Repair)
            request = request with { RepairSource = reader.ReadPeerUnchecked() };
        if (request.Operation == ClusterOperation.MoveLeader && reader.ReadBool())
            request = request with { Successor = reader.ReadPeerUnchecked() };
        if (request.Operation == ClusterOperation.Export && !reader.IsAtEnd)
            request = request with { Table = reader.ReadString(MaxBytes) };
        if (request.Operation == ClusterOperation.Decode)
            request = request with { TableId = reader.ReadUInt64() };
        return reader.IsValid() ? request : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteRaw(Network.ToByteArray());
        writer.WriteByte((byte)Operation);
        writer.WriteRaw([.. Group.ToByteArray(), .. ExpectedHistoryId.ToByteArray(), .. Proof.ToByteArray()]);
        writer.WriteCount(HistoriesToDiscard.Count);
        foreach (var history in HistoriesToDiscard)
            writer.WriteRaw(history.ToByteArray());
        if (HasRestoreTime)
            writer.WriteUInt64((ulong)RestoreTime);
        if (HasRestoreTime && (RestoreId != 0 || ChecksOutbox))
            writer.WriteUInt64(RestoreId);
        if (ChecksOutbox)
            writer.WriteBool(true);
        if (Operation == ClusterOperation.Repair)
            writer.WriteRaw(RepairSource.AsSpan());
        if (Operation == ClusterOperation.MoveLeader)
            writer.WriteBool(Successor is not null);
        if (Successor is { } successor)
            writer.WriteRaw(successor.AsSpan());
        if (Table.Length > 0)
            writer.WriteString(Table);
        if (Operation == ClusterOperation.Decode)
            writer.WriteUInt64(TableId);
        return writer.ToArrayAndDispose();
    }
}

internal enum ClusterOperation : byte
{
    /// <summary>Returns a report for each quorum-based group on the node.</summary>
    ListGroups,

    /// <summary>Makes the node the only voter of a group that has lost its quorum.</summary>
    Recover,

    /// <summary>Resolves a split brain by keeping the node's history and discarding the conflicting histories.</summary>
    Keep,

    /// <summary>Returns the node's local copy of a collection or work queue.</summary>
    Export,

    /// <summary>Asks a leader to find and verify the restore point for a time, without changing the group.</summary>
    PlanRestore,

    /// <summary>Asks a leader to restore the group to a time.</summary>
    Restore,

    /// <summary>Asks the node that has restored the group for the time that undoes the restore.</summary>
    GetUndoTime,

    /// <summary>Like <see cref="ListGroups"/>, but includes the groups without a quorum.</summary>
    ListAllGroups,

    /// <summary>Asks a leader to compare the states of its group's members.</summary>
    Verify,

    /// <summary>Asks a member to replace its state with the state of another member.</summary>
    Repair,

    /// <summary>Asks a leader to stop its group at the barrier of a restore.</summary>
    Hold,

    /// <summary>Lets a held group serve again.</summary>
    Release,

    /// <summary>Asks the leader of a held group to return to the state before the restore.</summary>
    Revert,

    /// <summary>Asks the survivor of a lost quorum whether the backup is newer than its own copy.</summary>
    PlanRecovery,

    /// <summary>Like <see cref="Recover"/>, but continues from the backup.</summary>
    RecoverFromBackup,

    /// <summary>Lists the groups in the backup that the node has not opened.</summary>
    ListUnopened,

    /// <summary>Asks the leader of a held group to upload its restored state. The restore can then only be completed.</summary>
    Commit,

    /// <summary>Asks a leader to transfer leadership.</summary>
    MoveLeader,

    /// <summary>Asks a member to decode the items of an import with the application's types.</summary>
    Decode,
}
