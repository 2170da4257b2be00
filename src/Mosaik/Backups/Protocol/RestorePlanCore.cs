using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Decides what <c>RestoreFrom</c>, <c>mosaik backup restore</c> and <c>mosaik cluster recover</c> do with a group, before any data is set
/// aside (docs/protocol/continuous-backup.md#planning). A plan that would lose more than the operator has asked for is refused.
/// </summary>
internal static class RestorePlanCore
{
    /// <summary>The refusal of a state that the other voters would not copy.</summary>
    public const string ExceedsQuota =
        "the restored state does not fit the quotas of its voters; remove other data, or raise Mosaik:MemoryQuota or Mosaik:DiskQuota";

    /// <summary>The refusal of a restore that would take the backup from another cluster.</summary>
    public const string ClusterIsRunning =
        "a running cluster still writes to its backup; to rehearse a restore, use another Mosaik:Network, and another Mosaik:Backup or none; "
        + "to replace that cluster, stop all its replicas; to join it, correct Mosaik:Peers";

    public static RestoreDecision Decide(RestoreFacts facts)
    {
        if (facts.Survivor is { NeedsAdjustment: false } survivor && !IsNewerThan(facts.Point, survivor))
            return new(RestoreAction.KeepSurvivor);
        if (FindRefusal(facts) is { } refusal)
            return new(RestoreAction.Refuse, refusal);
        if (facts.Writer == WriterActivity.Unknown)
            return new(RestoreAction.Wait, "this node is checking that no running cluster writes to its backup");
        return facts.Point switch
        {
            // Findings report a reason with a list of groups, to which "them" refers.
            null => new(RestoreAction.StartEmpty, "the backup contains no write to them, so they started empty"),
            { TimeWarning: { } warning, PrecedesGap: false } => new(RestoreAction.Load, warning),
            { Snapshot: null } => new(RestoreAction.Load, "the state at that time is empty"),
            { PrecedesGap: true } point when facts.MayGapBeEmpty => new(RestoreAction.Load, DescribeLeaderGap(point)),
            { PrecedesGap: true } point => new(RestoreAction.Load, $"the backup has a gap, so its last usable state is that of {BackupLocation.FormatTime(point.Time)}"),
            _ => new(RestoreAction.Load),
        };
    }

    /// <summary>Returns why the backup cannot prove that a loadable point has the state of the requested time, or null.</summary>
    public static string? FindDoubt(RestorePoint point) => point switch
    {
        { RequestedTime: null } => null,
        { PrecedesGap: true } => DescribeLeaderGap(point),
        _ => point.TimeWarning,
    };

    /// <summary>Whether the cluster from which a history was restored has uploaded writes that the restore has not seen.</summary>
    /// <remarks>A restored history starts after the last write that its plan has seen, whatever the clocks say, so this is no guess.</remarks>
    public static bool HasMissedWrites(GroupHistory restored, BackupEpoch latest, long lastWriteTime) =>
        restored.Supersedes(latest.Record.History.Id) && lastWriteTime >= restored.StartedAt;

    /// <summary>Whether a restore or recovery elsewhere has taken over a history's backup, so that no restore would return its further writes.</summary>
    public static bool IsReplaced(BackupIndex index, GroupHistory history) =>
        index.Epochs is [.., var latest] && latest.Record.History.Supersedes(history.Id) && !index.CanStartEpoch(history, isStateless: false);

    /// <summary>Whether a history must stop serving. A conflict with an old record, which fences nothing, must not become an outage.</summary>
    /// <remarks><paramref name="wasCurrent"/> means that this process has seen the backup before the replacement, so the conflict is new.</remarks>
    public static bool MustFence(BackupIndex index, GroupHistory history, bool wasCurrent = false) =>
        IsReplaced(index, history) && (wasCurrent || index.Epochs[^1].Record.FencesPredecessors || history.ActiveHold is { State: HoldState.Replaced });

    // Within one history, Raft's comparison applies: a longer log from an earlier term ends with entries that were never committed.
    public static bool IsNewerThan(RestorePoint? point, SurvivorFacts survivor) => point is { Snapshot: not null, Epoch.Record.History: var stored }
        && (survivor.History is not { } history || history.Id == stored.Id
            ? survivor.LastEntry.IsBehind(survivor.LastBackupEntry)
            : IsReplaced(point.Index, history));

    private static string DescribeLeaderGap(RestorePoint point)
    {
        var end = (point.Snapshot is var (snapshot, _) ? point.Index.FindNextInEpoch(snapshot)?.Time : null) ?? point.LastWriteTime;
        return $"the backup has a gap between {BackupLocation.FormatTime(point.Time)} and a leader change at {BackupLocation.FormatTime(end)}, "
            + "which lacks writes only if the backup was lagging then";
    }

    private static string? FindRefusal(RestoreFacts facts) => facts switch
    {
        { Writer: WriterActivity.Live, Survivor: null } => ClusterIsRunning,
        { Writer: WriterActivity.Live } =>
            "a running cluster still writes to its backup; connect this node to that cluster, stop that cluster, or give a copy its own Mosaik:Backup",

        { UnnamedCluster: { } name } =>
            $"the cluster {name} uses its backup, and may only be cut off; if all its replicas are permanently stopped, set Mosaik:RestoreReplaces to {name}; "
            + "to rehearse a restore, use another Mosaik:Network, and another Mosaik:Backup or none",

        // A mistyped year must not restore every group to the empty state before its first write.
        { Point: null or { Snapshot: null } } when facts.RequestedTime < facts.BackupStartedAt =>
            $"the time precedes the start of the backup at {BackupLocation.FormatTime(facts.BackupStartedAt)}; choose a later time",
        { Point.Snapshot: null, PrecedesMigration: true } =>
            "the time precedes its migration, so it would be empty; choose a later time, or use Mosaik:RestoreFrom with the release of that time",
        { Point: { PrecedesGap: true } point, RequestedTime: not null, MayGapBeEmpty: false } =>
            $"the backup has a gap at that time; choose {BackupLocation.FormatTime(point.Time)}, or another time that 'mosaik backup list' shows",

        // A backup that has stopped looks like that of an idle cluster.
        { Point: { } point, BackupEndsAt: { } end } when facts.RequestedTime > point.EndTime && facts.RequestedTime >= point.MissingSince =>
            "the backup lacks writes that were committed before that time; choose "
            + $"{BackupLocation.FormatTime(Math.Min(end, Math.Max(point.EndTime, point.MissingSince - 1 ?? 0)))}, or remove the time to restore the latest state",
        { MissingSince: { } since } when facts.RequestedTime >= since =>
            $"the backup lacks writes that were committed before that time; choose {BackupLocation.FormatTime(since - 1)}, or remove the time to restore the latest state",
        { BackupEndsAt: { } end } when facts.RequestedTime > end =>
            $"the backup ends at {BackupLocation.FormatTime(end)}, and would lack any later write; choose that time, or remove the time to restore the latest state",
        { Point.Snapshot.Manifest.FeatureLevel: var level } when level > facts.MaxFeatureLevel =>
            "the backup uses a feature level that this release does not support; run a later release",
        { Point.Snapshot.Manifest.TotalBytes: var bytes } when bytes > facts.MaxSnapshotBytes => ExceedsQuota,
        _ => null,
    };
}

/// <summary>The plan for one group. The reason is a sentence fragment that explains a refusal, a wait, or an unexpected result.</summary>
internal sealed record RestoreDecision(RestoreAction Action, string? Reason = null);

internal enum RestoreAction
{
    Load,
    StartEmpty,
    KeepSurvivor,

    /// <summary>The driver must observe the facts again.</summary>
    Wait,
    Refuse,
}
