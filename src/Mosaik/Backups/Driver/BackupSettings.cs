using Mosaik.Backups.Protocol;

namespace Mosaik.Backups.Driver;

/// <summary>The validated backup options of a node.</summary>
internal sealed record BackupSettings(BackupLocation? Backup, BackupLocation? RestoreFrom, ObjectCodec Codec, TimeSpan Retention, BackupLimits Limits)
{
    /// <summary>The <see cref="ClusterName"/> that the operator has given, or null.</summary>
    public string? RestoreReplaces { get; init; }

    /// <inheritdoc cref="UploadCore.Interval"/>
    public TimeSpan Interval { get; init; } = UploadCore.MinInterval;

    /// <inheritdoc cref="GroupBackupStatus.ExtraLag"/>
    public TimeSpan ExtraLag => Interval - UploadCore.MinInterval;

    /// <summary>Whether the node looks for proof that the volume of a backup directory is mounted.</summary>
    public bool ChecksMount { get; init; }

    /// <inheritdoc cref="DirectoryBackupStore.DataDirectory"/>
    public string? DataDirectory { get; init; }

    /// <summary>Why the destination will not last, as a sentence fragment, or null.</summary>
    public string? DestinationRisk { get; init; }

    /// <summary>Replaces the stores in tests and in the simulation.</summary>
    public Func<Uri, BackupStore>? StoreFactory { get; init; }
}
