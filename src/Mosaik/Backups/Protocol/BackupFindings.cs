using Mosaik.Diagnostics;

namespace Mosaik.Backups.Protocol;

/// <summary>Reports backup problems as findings (health diagnoses). Each finding lists all groups that have the problem.</summary>
internal static class BackupFindings
{
    private const int MaxNames = 8, MaxReasons = 3;

    private static readonly TimeSpan MaxHealthyLag = TimeSpan.FromSeconds(10);

    /// <param name="groups">The status of each group.</param>
    /// <param name="blockedGroups">For each group, why it can neither be restored nor start empty, or null.</param>
    /// <param name="deviatingGroups">For each group, why it lacks the state that <c>RestoreFrom</c> names, or null.</param>
    public static IEnumerable<Finding> Create(
        IReadOnlyList<GroupBackupStatus> groups, IEnumerable<(string, string?)> blockedGroups, IEnumerable<(string, string?)> deviatingGroups)
    {
        var laggingGroups = groups.Where(static group => group.Lag - group.ExtraLag > MaxHealthyLag && !group.IsConflict).ToList();
        var lagErrors = laggingGroups.Select(static group => (group.Name, (string?)(group.Error ?? "the store accepts the uploads too slowly")));
        if (FormatReasons(lagErrors) is { } lagReasons)
        {
            var maxLag = laggingGroups.Max(static group => group.Lag);
            yield return new Finding(
                "backup-lag", FindingLevel.Degraded, "The backup is behind.",
                FormattableString.Invariant($"It lacks the last {maxLag?.TotalSeconds:0} s. {lagReasons}"),
                "Writes continue, but a restore would lose them.",
                "Check the store and log event 9200. All replicas need the same Mosaik:Backup, and a directory must be on a volume that they share.");
        }

        if (FormatReasons(groups.Select(static group => (group.Name, group.IsConflict ? group.Error : null))) is { } conflictReasons)
        {
            yield return new Finding(
                "backup-conflict", FindingLevel.Degraded, "Two clusters use the same backup destination.", conflictReasons,
                "A restore may not return the data of this cluster.", "Give each cluster its own Mosaik:Backup.");
        }

        var groupsWithoutLag = groups.Except(laggingGroups);
        if (FormatReasons(groupsWithoutLag.Select(static group => (group.Name, group.IsConflict ? null : group.CheckError))) is { } checkErrors)
        {
            yield return new Finding(
                "backup-check", FindingLevel.Degraded, "The check of the backup destination fails.", checkErrors,
                "Uploads or a restore may fail, and expired objects are not deleted.",
                "Check Mosaik:Backup and log event 9200, and allow the replicas to read, list and delete. "
                + "If an object is damaged, set Mosaik:Backup to an empty destination.");
        }

        if (FormatReasons(groupsWithoutLag.Select(static group => (group.Name, group.SnapshotError))) is { } snapshotErrors)
        {
            yield return new Finding(
                "backup-snapshot", FindingLevel.Degraded, "The snapshots of the backup fail.", snapshotErrors,
                "Old objects do not expire, and a restore takes longer and longer.", "Check log event 9200, and the speed and the size limits of the store.");
        }

        if (FormatReasons(groups.Select(static group => (group.Name, group.ExclusionReason))) is { } exclusionReasons)
        {
            yield return new Finding(
                "backup-excluded", FindingLevel.Notice, "Some groups are not backed up.", exclusionReasons,
                "These groups start empty after a restore.", "If their data matters, set Mosaik:Replicas and keep the defaults of Safety and IsStored.");
        }

        if (FormatReasons(blockedGroups) is { } blockedReasons)
        {
            yield return new Finding(
                "restore-required", FindingLevel.Unhealthy, "Some groups have no data, and must not start empty.", blockedReasons,
                "These groups are offline.", "Correct Mosaik:RestoreFrom, Mosaik:RestoreReplaces or Mosaik:Backup on all replicas.");
        }

        if (FormatReasons(deviatingGroups) is { } deviationReasons)
        {
            yield return new Finding(
                "restore-skipped", FindingLevel.Notice, "Mosaik:RestoreFrom was not applied to some groups.", deviationReasons,
                "These groups do not have the state that the setting names.", "Remove the setting. To roll a running cluster back, use 'mosaik backup restore'.");
        }
    }

    /// <summary>Reports the restored groups for which <see cref="RestorePlanCore.FindDoubt"/> has returned a reason.</summary>
    public static IEnumerable<Finding> CreateForDoubts(IEnumerable<(string, string?)> groups)
    {
        if (FormatReasons(groups) is { } reasons)
        {
            yield return new Finding(
                "restore-in-doubt", FindingLevel.Degraded, "The backup cannot prove that some groups have the state of the requested time.", reasons,
                "These groups may lack writes that were acknowledged before that time.",
                "Check the data, or restore a time outside that interval. To accept the result, restart the node.");
        }
    }

    /// <summary>Reports the stored groups that are neither open nor in the backup, or the <paramref name="error"/> that hides them.</summary>
    public static IEnumerable<Finding> CreateForClosedGroups(IEnumerable<string> missingGroups, string? error)
    {
        const string Reason = "no replica has opened them since Mosaik:Backup was set";
        if (FormatReasons(missingGroups.Select(static name => (name, (string?)Reason))) is { } reasons)
        {
            yield return new Finding(
                "backup-missing", FindingLevel.Degraded, "Some stored groups are not backed up.", reasons, "These groups start empty after a restore.",
                "Open each group once on all replicas. If its data is obsolete, delete the directory that 'mosaik group list' shows.");
        }
        else if (error is not null)
        {
            yield return new Finding(
                "backup-missing", FindingLevel.Notice, "Some stored groups may not be backed up.", $"They cannot be checked, because {error}.",
                "A group that the backup lacks starts empty after a restore.", "Check the data directory and Mosaik:Backup.");
        }
    }

    /// <summary>Reports a destination that will not last because of <paramref name="risk"/>, or that keeps deleted objects.</summary>
    public static IEnumerable<Finding> CreateForDestination(string? risk, bool isVersioned)
    {
        if (risk is not null)
        {
            yield return new Finding(
                "backup-temporary", FindingLevel.Degraded, "The backup destination will not last.", $"Mosaik:Backup {risk}.",
                "The backup can be lost together with the data.", "Move the backup to a separate volume that all replicas share, or to an object store.");
        }

        if (isVersioned)
        {
            yield return new Finding(
                "backup-versioning", FindingLevel.Notice, "The backup destination has versioning.", "The store keeps the objects that the backup deletes.",
                "Without a lifecycle rule, the store grows without bound, and listings become slow.",
                "Make sure that a lifecycle rule removes noncurrent versions and expired delete markers.");
        }
    }

    // Returns one sentence per reason, in the form '"orders", "stock": REASON.', or null if no group has a reason.
    public static string? FormatReasons(IEnumerable<(string Name, string? Reason)> groups)
    {
        var sentences = groups.Where(static group => group.Reason is not null).OrderBy(static group => group.Name, StringComparer.Ordinal)
            .GroupBy(static group => group.Reason, static group => $"\"{group.Name}\"", StringComparer.Ordinal).Take(MaxReasons)
            .Select(static names => $"{FormatNames(names)}: {names.Key}.").ToList();
        return sentences.Count == 0 ? null : string.Join(' ', sentences);
    }

    private static string FormatNames(IEnumerable<string> names) =>
        string.Join(", ", names.Take(MaxNames)) + (names.Skip(MaxNames).Any() ? " and others" : "");
}
