namespace Mosaik.Collections.Protocol.Migrating;

/// <summary>
/// A node's next step in a migration, which copies a source collection to a target collection during a rolling update. Once all replicas run
/// the new release, the target's leader seals the source (makes it read-only) if required, and copies the items. The progress is recorded
/// in a register (a replicated single value). Source, target and register are three Raft groups, and each is online once it has a leader.
/// See docs/protocol/migrations.md.
/// </summary>
internal enum MigrationStep
{
    /// <summary>The source is not online, or its local replica is not yet confirmed to be up to date.</summary>
    AwaitSource,

    /// <summary>
    /// The initial step, before <see cref="MigrationRule"/> is used. The node is still looking for the source, whose name may be misspelled,
    /// so a rolling update must not continue yet.
    /// </summary>
    VerifySourceName,

    /// <summary>The register that stores the progress record is not online.</summary>
    AwaitRegister,

    /// <summary>The target is not online, or its local replica has not yet received all copied items.</summary>
    AwaitTarget,

    /// <summary>Replicas that are not configured with the migration can still write to the source or the target.</summary>
    AwaitRollout,

    /// <summary>Another node leads the target and copies the items.</summary>
    AwaitLeader,

    /// <summary>This node asks the source's leader to seal the source, which makes it read-only.</summary>
    Seal,

    /// <summary>This node leads the target and copies the items.</summary>
    Copy,

    /// <summary>The source has changed since it was copied, so calls to the target are rejected.</summary>
    RejectCalls,

    /// <summary>The application can use the target.</summary>
    Open,
}

/// <summary>Determines the next step of a migration from the state that a node has observed.</summary>
/// <remarks>An "unaware" replica runs a release that does not declare the migration: an older release, or a later one that dropped it.</remarks>
internal sealed record MigrationRule
{
    /// <summary>The local copy of the progress record, or null if there is none.</summary>
    public MigrationRecord? Progress { get; init; }

    public bool IsProgressRegisterOnline { get; init; }

    public bool IsSourceOnline { get; init; }

    /// <summary>
    /// Whether the source has changed since it was copied. It is null until the copy is complete and the source has been checked with a
    /// linearizable read.
    /// </summary>
    public bool? HasSourceChangedSinceCopy { get; init; }

    /// <summary>Whether the source is still writable, although it can and should be sealed.</summary>
    public bool MustSealSource { get; init; }

    /// <summary>
    /// Whether the target was restored from a backup without its source, and this node is not allowed to bootstrap the missing source.
    /// </summary>
    public bool IsRestoredWithoutSource { get; init; }

    public bool IsTargetOnline { get; init; }

    public bool IsTargetLeader { get; init; }

    public ulong TargetRevision { get; init; }

    /// <summary>
    /// Whether the target lacks the copied items even if its revision is high enough, as after a point-in-time restore to before the copy.
    /// </summary>
    public bool IsCopyDiscarded { get; init; }

    public bool IsTargetEmpty { get; init; }

    public bool HasUnawareSourceWriters { get; init; }

    public bool HasUnawareTargetWriters { get; init; }

    /// <summary>
    /// Whether all replicas counted by <see cref="HasUnawareTargetWriters"/> appeared only moments ago. They may be false positives: while a replica
    /// starts or stops, it can briefly have the target open without the progress register.
    /// </summary>
    public bool AreUnawareTargetWritersRecent { get; init; }

    private bool IsTargetUsedByUnawareReplicas => HasUnawareTargetWriters && !AreUnawareTargetWritersRecent;

    // Seal the source only if items will be copied. If the target already has items and no copy is in progress, the copy step either fails
    // or accepts the target unchanged.
    private MigrationStep SealOrCopy =>
        MustSealSource && (IsTargetEmpty || Progress is { IsComplete: false }) ? MigrationStep.Seal : MigrationStep.Copy;

    public MigrationStep GetNextStep()
    {
        if (Progress is { IsComplete: true })
            return GetStepAfterCopy(Progress);

        // Suppose that release 2 migrated the data and release 3 dropped the declaration. During a rollback to release 2, the replicas of
        // release 3 use the target but do not open the progress register. It then has no quorum, so this node must not wait for it.
        var isTargetInUse = IsTargetUsedByUnawareReplicas && IsTargetOnline && !IsTargetEmpty;
        if (isTargetInUse && !IsProgressRegisterOnline)
            return MigrationStep.Open;
        if (Progress is null && IsRestoredWithoutSource && !IsTargetEmpty)
            return MigrationStep.Open;

        // Otherwise the items have to be copied. Wait for each precondition in turn.
        if (!IsSourceOnline)
            return MigrationStep.AwaitSource;
        if (HasUnawareSourceWriters || HasUnawareTargetWriters)
            return MigrationStep.AwaitRollout;
        if (!IsProgressRegisterOnline)
            return MigrationStep.AwaitRegister;
        if (!IsTargetOnline)
            return MigrationStep.AwaitTarget;
        return IsTargetLeader ? SealOrCopy : MigrationStep.AwaitLeader;
    }

    private MigrationStep GetStepAfterCopy(MigrationRecord record)
    {
        if (HasSourceChangedSinceCopy is true)
            return MigrationStep.RejectCalls;

        // The target lacks the copied items. If this node is nevertheless the leader, the target's data directories were deleted and its
        // group was recreated, so copy again.
        var isSourceReady = IsSourceOnline && !HasUnawareSourceWriters;
        if (TargetRevision < record.TargetRevision || IsCopyDiscarded)
            return IsTargetLeader && IsTargetOnline && isSourceReady ? SealOrCopy : MigrationStep.AwaitTarget;

        // The target has the items. Wait until the source has been checked for changes, except where it may never come online.
        if (IsTargetUsedByUnawareReplicas || IsRestoredWithoutSource)
            return MigrationStep.Open;
        if (HasSourceChangedSinceCopy is null)
            return MigrationStep.AwaitSource;

        // Rolling back the application may have unsealed the source. Seal it again only when the target is online, so that the old release
        // can write to the source until the target is usable.
        if (record.KeepsSourceSealed && MustSealSource)
            return IsTargetOnline ? MigrationStep.Seal : MigrationStep.AwaitTarget;
        return MigrationStep.Open;
    }
}
