namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>What a node does next about a migration (docs/protocol/migrations.md).</summary>
internal enum MigrationStep
{
    /// <summary>The source is not online, or has not been confirmed as current.</summary>
    AwaitSource,

    /// <summary>The register with the record is not online.</summary>
    AwaitRecord,

    /// <summary>The target is not online, or this replica of it lacks copied items.</summary>
    AwaitTarget,

    /// <summary>Replicas without the declaration still use the source or the target.</summary>
    AwaitRollout,

    /// <summary>Another node leads the target and copies the items.</summary>
    AwaitLeader,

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

    public MigrationStep Next()
    {
        if (Record is { IsComplete: true })
            return AfterCopy(Record);

        // A rollback from the release that has removed the declaration: the record has no quorum, and the target is in use.
        if (!IsRecordOnline && IsTargetInUse && IsTargetOnline && !IsTargetEmpty)
            return MigrationStep.Open;
        return !IsSourceOnline ? MigrationStep.AwaitSource
            : HasOldWriters || HasNewWriters ? MigrationStep.AwaitRollout
            : !IsRecordOnline ? MigrationStep.AwaitRecord
            : !IsTargetOnline ? MigrationStep.AwaitTarget
            : LeadsTarget ? MigrationStep.Copy
            : MigrationStep.AwaitLeader;
    }

    private MigrationStep AfterCopy(MigrationRecord record)
    {
        if (HasLateWrites is true)
            return MigrationStep.Refuse;

        // A leader that lacks the items leads a new group: the directories of the first one were deleted.
        if (TargetRevision < record.TargetRevision)
            return LeadsTarget && IsTargetOnline && IsSourceOnline && !HasOldWriters ? MigrationStep.Copy : MigrationStep.AwaitTarget;
        return HasLateWrites is false || IsTargetInUse ? MigrationStep.Open : MigrationStep.AwaitSource;
    }
}
