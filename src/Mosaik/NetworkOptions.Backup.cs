using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Primitives;

namespace Mosaik;

/// <content>The options for continuous backup and restore.</content>
public sealed partial record NetworkOptions
{
    private const int MinBackupKeyLength = 32;

    /// <summary>
    /// The URL to which all groups and collections with a quorum are backed up continuously, such as <c>file:///backups/shop</c> or
    /// <c>s3://bucket/shop</c>. All replicas need the same value. A cluster without data does not start if this destination holds a backup,
    /// unless <see cref="RestoreFrom"/> is set. Null (the default) disables the backup.
    /// </summary>
    public string? Backup { get; init => field = SettingText.NullIfEmpty(value); }

    /// <summary>
    /// The URL of the backup from which a group is restored if no replica has its data. Append a time, as in
    /// <c>s3://bucket/shop@2026-12-27T10:00Z</c>, for a point-in-time restore. The option never replaces existing data. Null (the default)
    /// restores nothing.
    /// </summary>
    public string? RestoreFrom { get; init => field = SettingText.NullIfEmpty(value); }

    /// <summary>
    /// The name of the lost cluster whose <see cref="Backup"/> a restore takes over, as <c>mosaik backup list</c> shows it.
    /// A cluster that is only cut off looks the same as a lost one, so such a restore is refused without the name. Each name is valid for
    /// one restore. The default is null.
    /// </summary>
    public string? RestoreReplaces { get; init => field = SettingText.NullIfEmpty(value); }

    /// <summary>How far back the backup can be restored. The default is 7 days, and the minimum is 1 hour. The latest state never expires.</summary>
    public TimeSpan BackupRetention { get; init; } = TimeSpan.FromDays(7);

    /// <summary>
    /// How often each group uploads its new writes, from 1 second (the default) to 1 minute. A longer interval needs fewer requests, but the
    /// loss of all replicas then loses more writes. All replicas need the same value.
    /// </summary>
    public TimeSpan BackupInterval { get; init; } = UploadCore.MinInterval;

    /// <summary>
    /// A random secret of at least 32 characters that encrypts the backup. A restore needs the same key. Null (the default) stores the
    /// backup unencrypted.
    /// </summary>
    public string? BackupKey { get; init; }

    /// <summary>
    /// A second key for reading backups: the previous <see cref="BackupKey"/> after a key rotation, or the key of another cluster's
    /// backup in <see cref="RestoreFrom"/>. The default is null.
    /// </summary>
    public string? PreviousBackupKey { get; init; }

    /// <summary>Adds the checks of the safe defaults. Tests and the simulation replace the store, the limits or the retention period.</summary>
    internal Func<BackupSettings, BackupSettings> AdjustBackup { get; init; } = static settings => settings;

    /// <summary>The path of <see cref="Backup"/>, or null if the destination is not a directory.</summary>
    internal string? BackupDirectory => ParseLocation(Backup, nameof(Backup))?.Url is { IsFile: true } url ? url.LocalPath : null;

    /// <summary>Validates the backup options. Returns null if the node neither writes nor restores a backup.</summary>
    internal BackupSettings? ParseBackupSettings()
    {
        var backup = ParseLocation(Backup, nameof(Backup));
        var source = ParseLocation(RestoreFrom, nameof(RestoreFrom));
        if (backup?.Time is not null)
            throw CreateOptionException(nameof(Backup), $"must not contain a time, which belongs in {nameof(RestoreFrom)}");

        // A number without a unit means seconds in the configuration, so "30" must not delete a month of restore points.
        if (BackupRetention < TimeSpan.FromHours(1))
            throw CreateOptionException(nameof(BackupRetention), "must be at least 1 hour; write 30 days as 30d");
        if (BackupInterval < UploadCore.MinInterval || BackupInterval > TimeSpan.FromMinutes(1))
            throw CreateOptionException(nameof(BackupInterval), "must be between 1 second and 1 minute, such as 10s");
        ValidateBackupKey(BackupKey, nameof(BackupKey));
        ValidateBackupKey(PreviousBackupKey, nameof(PreviousBackupKey));
        if (backup is null && source is null)
            return null;
        return AdjustBackup(new BackupSettings(backup, source, new ObjectCodec(BackupKey, PreviousBackupKey), BackupRetention, new BackupLimits())
        {
            Interval = BackupInterval,
            RestoreReplaces = RestoreReplaces is null ? null : SettingText.Trim(RestoreReplaces),
        });
    }

    private static void ValidateBackupKey(string? key, string property)
    {
        if (key is not null && SettingText.Trim(key).Length < MinBackupKeyLength)
            throw CreateOptionException(property, "must have at least 32 characters; generate a key with 'openssl rand -hex 32'");
    }

    private static BackupLocation? ParseLocation(string? text, string property)
    {
        try
        {
            return text is null ? null : BackupLocation.Parse(text);
        }
        catch (FormatException error)
        {
            throw CreateOptionException(property, $"cannot be used: {error.Message}");
        }
    }
}
