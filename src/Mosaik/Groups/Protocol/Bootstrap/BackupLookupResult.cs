namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>The result of looking up the backup of a group that must not start empty.</summary>
/// <param name="ShouldRestore">Whether the backup can be restored. Otherwise the group waits.</param>
/// <param name="Reason">A sentence fragment that explains why the group is not bootstrapped.</param>
internal sealed record BackupLookupResult(bool ShouldRestore, string Reason)
{
    public static BackupLookupResult Restore { get; } = new(ShouldRestore: true, "it is being restored from its backup");

    /// <summary>Whether the group has no backup, and the converted state of a migration's source takes its place.</summary>
    public bool IsMigration { get; init; }

    /// <inheritdoc cref="BootstrapDecision.PostponesTimeouts"/>
    public bool PostponesTimeouts { get; init; }
}
