using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Backups.Protocol;

/// <summary>What a driver has observed about the restore of one group. <see cref="RestorePlanCore"/> decides from these facts alone.</summary>
/// <param name="Point">The restore point, or null if the backup does not contain the group.</param>
/// <param name="RequestedTime">The time that the operator has named, in Unix milliseconds, or null for the latest state.</param>
/// <param name="MaxFeatureLevel">The highest feature level that this release supports for the group.</param>
internal sealed record RestoreFacts(RestorePoint? Point, long? RequestedTime, int MaxFeatureLevel)
{
    /// <summary>When the store received its first object, in Unix milliseconds. Needed only for a group that would become empty.</summary>
    public long BackupStartedAt { get; init; }

    /// <summary>Whether the data of the requested time is in the source of a migration that will not run again.</summary>
    public bool PrecedesMigration { get; init; }

    /// <summary>
    /// Whether the gap after the point spans a leader change. An idle group does not upload its elections and membership changes, so an
    /// ordinary deployment leaves such a gap, which reaches back to the group's last write.
    /// </summary>
    public bool MayGapBeEmpty { get; init; }

    /// <summary>The largest snapshot that can fit the quotas.</summary>
    public long MaxSnapshotBytes { get; init; } = long.MaxValue;

    /// <summary>
    /// The newest write of any group, or any time that is not before the requested time. Null if a running leader has confirmed that its
    /// backup has reached that time.
    /// </summary>
    public long? BackupEndsAt { get; init; }

    /// <summary>For a group that the backup does not contain, the time from which a voter has missed its writes, or null.</summary>
    public long? MissingSince { get; init; }

    public WriterActivity Writer { get; init; }

    /// <summary>The cluster whose backup the restore would take over, unless the operator has named it.</summary>
    public ClusterName? UnnamedCluster { get; init; }

    /// <summary>For a recovery, the copy that the group keeps unless the backup is newer.</summary>
    public SurvivorFacts? Survivor { get; init; }
}

/// <summary>The copy of a group that has survived the loss of its quorum, and the last entry of the backup.</summary>
/// <remarks><c>NeedsAdjustment</c> means that the copy disagrees with another group, and must be loaded again (<see cref="RestorePoint.Tail"/>).</remarks>
internal sealed record SurvivorFacts(GroupHistory? History, LogCursor LastEntry, LogCursor LastBackupEntry, bool NeedsAdjustment = false);
