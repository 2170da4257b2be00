using Mosaik.Diagnostics;

namespace Mosaik.Backups.Protocol;

/// <summary>The findings (health diagnoses) about a restore as a whole.</summary>
internal static class RestoreFindings
{
    public const string RunningCode = "restore-running", InterruptedCode = "restore-interrupted";

    public static Finding Replaced { get; } = new(
        "cluster-replaced", FindingLevel.Unhealthy, "A restored or recovered cluster has replaced this cluster.",
        "The other cluster has taken over the backup, so no restore would return further writes of this cluster.", "The replaced groups reject all calls.",
        "Stop this cluster. To keep this cluster instead, stop the other cluster, and delete the objects that log event 9242 names.");

    public static Finding Running(string progress) => new(
        RunningCode, FindingLevel.Degraded, "A restore is running.", progress, "Calls to these groups wait or fail until the restore is complete.",
        "Wait for the restore. If 'mosaik backup restore --all' has exited early, run it again, or pass --undo.");

    public static Finding Interrupted(long targetTime) => new(
        InterruptedCode, FindingLevel.Unhealthy, "A restore was interrupted.", "No 'mosaik backup restore' command is in contact with the replicas.",
        "The groups of the restore reject all calls. No data has been lost.", $"To continue, {DescribeChoices(targetTime)}.");

    public static Finding Unopened(IEnumerable<string> groups) => new(
        "restore-unopened", FindingLevel.Notice, "The backup has groups that this release has not opened.", $"They include {string.Join(", ", groups.Take(8))}.",
        "A group is restored only when a replica opens it.", "Look up these directories with 'mosaik backup list'. Keep Mosaik:RestoreFrom until all needed groups are open.");

    public static string DescribeChoices(long targetTime) =>
        $"resume the restore with 'mosaik backup restore --all --to {BackupLocation.FormatTime(targetTime)}', or undo it with 'mosaik backup restore --undo'";
}
