using Mosaik.Backups.Protocol;

namespace Mosaik.Backups.Driver;

/// <summary>The validated backup options of a node.</summary>
internal sealed record BackupSettings(BackupLocation? Backup, BackupLocation? RestoreFrom, ObjectCodec Codec, TimeSpan Retention, BackupLimits Limits)
{
    /// <summary>Replaces the stores in tests and in the simulation.</summary>
    public Func<Uri, BackupStore>? StoreFactory { get; init; }
}
