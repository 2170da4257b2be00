namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>What a node does next about a migration (docs/protocol/migrations.md).</summary>
internal enum MigrationStep
{
    /// <summary>The source is not online, or has not been confirmed as current.</summary>
    AwaitSource,

    /// <summary>The source may be mistyped, so a rolling update must not continue yet.</summary>
    Verify,

    /// <summary>The register with the record is not online.</summary>
    AwaitRecord,

    /// <summary>The target is not online, or this replica of it lacks copied items.</summary>
    AwaitTarget,

    /// <summary>Replicas without the declaration still use the source or the target.</summary>
    AwaitRollout,

    /// <summary>Another node leads the target and copies the items.</summary>
    AwaitLeader,

    /// <summary>This node asks for the source to be sealed.</summary>
    Seal,

    /// <summary>This node leads the target and copies the items.</summary>
    Copy,

    /// <summary>The source has changed since the copy.</summary>
    Refuse,

    /// <summary>The application can use the target.</summary>
    Open,
}

/// <summary>Determines the next step of a migration from the facts that a node has gathered.</summary>
internal sealed record MigrationRule
{
    /// <summary>The local copy of the record; null if there is none.</summary>
    public MigrationRecord? Record { get; init; }

    public bool IsRecordOnline { get; init; }

    public bool IsSourceOnline { get; init; }

    /// <summary>Whether the source differs from what was copied; null until a linearizable read has followed the completion.</summary>
    public bool? HasLateWrites { get; init; }

    /// <summary>Whether the source could be sealed, and is not.</summary>
    public bool NeedsSeal { get; init; }

    /// <summary>Whether the target comes from a backup, and its source neither exists nor may be bootstrapped.</summary>
    public bool IsRestoredAlone { get; init; }

    public bool IsTargetOnline { get; init; }

    public bool LeadsTarget { get; init; }

    public ulong TargetRevision { get; init; }

    public bool IsTargetEmpty { get; init; }

    /// <summary>Whether a replica without the declaration can write to the source.</summary>
    public bool HasOldWriters { get; init; }

    /// <summary>Whether a replica without the declaration can write to the target.</summary>
    public bool HasNewWriters { get; init; }

    /// <summary>Whether those replicas have only just appeared. A replica that starts or stops can briefly have the target without the record.</summary>
    public bool AreNewWritersRecent { get; init; }

    private bool IsTargetInUse => HasNewWriters && !AreNewWritersRecent;

    // The copier refuses or adopts a target with items of its own, and needs no seal for that.
    private MigrationStep CopyStep => NeedsSeal && (IsTargetEmpty || Record is { IsComplete: false }) ? MigrationStep.Seal : MigrationStep.Copy;

    public MigrationStep Next()
    {
        if (Record is { IsComplete: true })
            return AfterCopy(Record);

        // A rollback from the release that has removed the declaration: the record has no quorum, and the target is in use.
        if (!IsRecordOnline && IsTargetInUse && IsTargetOnline && !IsTargetEmpty)
            return MigrationStep.Open;
        if (Record is null && IsRestoredAlone && !IsTargetEmpty)
            return MigrationStep.Open;
        return !IsSourceOnline ? MigrationStep.AwaitSource
            : HasOldWriters || HasNewWriters ? MigrationStep.AwaitRollout
            : !IsRecordOnline ? MigrationStep.AwaitRecord
            : !IsTargetOnline ? MigrationStep.AwaitTarget
            : LeadsTarget ? CopyStep
            : MigrationStep.AwaitLeader;
    }

    private MigrationStep AfterCopy(MigrationRecord record)
    {
        if (HasLateWrites is true)
            return MigrationStep.Refuse;

        // A leader that lacks the items leads a new group: the directories of the first one were deleted.
        if (TargetRevision < record.TargetRevision)
            return LeadsTarget && IsTargetOnline && IsSourceOnline && !HasOldWriters ? CopyStep : MigrationStep.AwaitTarget;

        // After a rollback, the old release keeps its source until the target has a quorum that can take over.
        return IsTargetInUse || IsRestoredAlone ? MigrationStep.Open
            : HasLateWrites is null ? MigrationStep.AwaitSource
            : !(record.IsFenced && NeedsSeal) ? MigrationStep.Open
            : IsTargetOnline ? MigrationStep.Seal
            : MigrationStep.AwaitTarget;
    }
}
