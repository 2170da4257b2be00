using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>The state of the continuous backup on one node. The destination is null if only <c>RestoreFrom</c> is set.</summary>
internal sealed record BackupStatus(string? Destination, TimeSpan Retention, bool IsEncrypted, IReadOnlyList<GroupBackupStatus> Groups);

/// <summary>The state of one group's backup on one node. Errors and reasons are sentence fragments for use in health reports.</summary>
internal sealed record GroupBackupStatus(GroupId Id, string Name)
{
    /// <summary>The age of the oldest write that the store lacks. Null if another node uploads the group and is not known to be behind.</summary>
    public TimeSpan? Lag { get; init; }

    /// <summary>The part of <see cref="Lag"/> that the operator has accepted by raising <c>BackupInterval</c>.</summary>
    public TimeSpan ExtraLag { get; init; }

    public DateTimeOffset? LastUploadAt { get; init; }

    /// <summary>Why the group's writes cannot be uploaded, or null.</summary>
    public string? Error { get; init; }

    /// <summary>Why the leader repeatedly fails to check the destination or to delete expired objects, or why a follower cannot read it.</summary>
    public string? CheckError { get; init; }

    /// <summary>Why the leader keeps failing to upload a snapshot, or null.</summary>
    public string? SnapshotError { get; init; }

    /// <summary>Whether <see cref="Error"/> means that another cluster, or another Raft log of this group, uses the destination.</summary>
    public bool IsConflict { get; init; }

    /// <summary>Why the group is not backed up at all, or null.</summary>
    public string? ExclusionReason { get; init; }
}

/// <summary>The restore points that a store holds for one group.</summary>
/// <param name="GroupDirectory">The group's directory in the store.</param>
/// <param name="Name">The group's name.</param>
/// <param name="Label">The group's kind and types.</param>
internal sealed record BackedUpGroup(string GroupDirectory, string Name, string Label)
{
    /// <summary>The periods in which every moment is a restore point, oldest first. Each period ends with its last write.</summary>
    public List<(DateTimeOffset From, DateTimeOffset To)> Ranges { get; } = [];

    /// <summary>The objects that were found to be missing, damaged or unreadable.</summary>
    public List<BackupException> Problems { get; } = [];

    public long Bytes { get; set; }
}

/// <summary>The part of a backup that a listing describes.</summary>
/// <param name="VerifiesData">Whether every object is downloaded and checked.</param>
/// <param name="Group">The name of the only group, or null for all groups.</param>
/// <param name="Since">The earliest restore point of interest, or null for all restore points.</param>
internal sealed record BackupQuery(bool VerifiesData, string? Group = null, DateTimeOffset? Since = null);
