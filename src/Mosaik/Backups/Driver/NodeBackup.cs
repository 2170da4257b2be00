using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Waiting;

namespace Mosaik.Backups.Driver;

/// <summary>
/// The node-wide part of continuous backup. Each Raft group uploads its own log; this class holds the object stores and the memory budget
/// that the groups share, and reports their status. Thread-safe.
/// </summary>
internal sealed class NodeBackup : INodeBackup
{
    private const int MiB = 1024 * 1024, MaxConcurrentMerges = 4;

    private static readonly TimeSpan MetricInterval = TimeSpan.FromSeconds(1);

    private readonly NetworkGroups _groups;
    private volatile ClosedGroupAudit? _closedGroups;
    private long _bufferedBytes;
    private int _mergeCount;

    /// <exception cref="MosaikConfigurationException">A URL cannot be used.</exception>
    public NodeBackup(NetworkGroups groups, BackupSettings settings)
    {
        (_groups, Settings) = (groups, settings);
        Restores = new NodeRestores(groups);
        Committer = new RestoreCommitter(groups, this);
        WarningLimiter = new LogLimiter(Context.TimeProvider, TimeSpan.FromMinutes(1));
        Destination = OpenStore(settings.Backup, nameof(settings.Backup));
        if (Destination?.Client.Store is DirectoryBackupStore directory && settings.ChecksMount)
            (directory.ChecksMount, directory.DataDirectory) = (true, settings.DataDirectory);
        Source = OpenStore(settings.RestoreFrom, nameof(settings.RestoreFrom));
        Challenge = Destination is null || Source is null ? null : new RestoreChallenge(groups, Destination);

        // A replica that lacks the name must not be chosen to restore, or a rolling update could never add the name.
        if (settings.RestoreReplaces is not null || $"{settings.RestoreFrom}" != $"{settings.Backup}")
            RestoreSource = settings.RestoreFrom?.Digest;
    }

    public BackupSettings Settings { get; }

    /// <summary>The store that backups go to (the <c>Backup</c> setting), or null. Uploads use the reader's <c>Client</c>.</summary>
    public BackupReader? Destination { get; }

    public UniqueId? RestoreSource { get; }

    /// <summary>The store to restore from (the <c>RestoreFrom</c> setting), or null. It is only read.</summary>
    public BackupReader? Source { get; }

    /// <summary>Creates the adjuster for one restore, or returns null if the group's data type needs none.</summary>
    public Func<GroupBackup, BackupReader, IRestoreAdjuster?>? CreateAdjuster { get; init; }

    public NodeRestores Restores { get; }

    public RestoreCommitter Committer { get; }

    /// <summary>Asks whether a running cluster uses the destination. Null unless both stores are set.</summary>
    public RestoreChallenge? Challenge { get; }

    public LogLimiter WarningLimiter { get; }

    public long UnixTimeMs => Context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    /// <inheritdoc cref="BackupLimits.MaxBufferedBytes"/>
    public long MaxBufferedBytes => Settings.Limits.MaxBufferedBytes ?? Math.Clamp(Context.Memory.HeapLimit / 16, 12 * MiB, 64 * MiB);

    private GroupsContext Context => _groups.Context;

    /// <summary>Adjusts the total size of the log entries that await their upload, and returns the new total.</summary>
    public long AddBufferedBytes(long bytes) => Interlocked.Add(ref _bufferedBytes, bytes);

    /// <summary>Runs a merge, or returns false if too many are running. The limit bounds the memory and the requests of a node with many groups.</summary>
    public async Task<bool> TryMergeAsync(Func<Task> merge)
    {
        try
        {
            if (Interlocked.Increment(ref _mergeCount) > MaxConcurrentMerges)
                return false;
            await merge().ConfigureAwait(false);
            return true;
        }
        finally
        {
            Interlocked.Decrement(ref _mergeCount);
        }
    }

    /// <summary>Returns the largest snapshot that fits the quotas even if all other groups become empty.</summary>
    public long GetMaxSnapshotBytes(GroupBackup group) => _groups.Find(group.Context.GroupId) is { IsBuiltInMachine: true } driver
        ? driver.QuotaPort.GetMaxRestoredBytes(countsOtherGroups: false)
        : long.MaxValue; // the quotas may not count an application's state machine

    /// <summary>Returns the backups of the groups that are open on this node.</summary>
    public List<GroupBackup> GetOpenGroups() => [.. _groups.Drivers.Select(static driver => driver.Backup).OfType<GroupBackup>()];

    /// <summary>Describes the groups in which this node can vote. Backing up any other group is the job of that group's voters.</summary>
    public BackupStatus GetStatus(IEnumerable<GroupDriver> drivers) => new(
        Settings.Backup?.ToString(), Settings.Retention, Settings.Codec.IsEncrypting,
        [.. drivers.Where(driver => Destination is not null && driver.Status.Current.Core.CanVote)
            .Select(GetGroupStatus).OrderBy(static group => group.Name, StringComparer.Ordinal)]);

    public IGroupBackup? CreateGroupBackup(GroupContext group, RaftCoreComponents components) =>
        GroupBackup.GetExclusionReason(group) is null ? new GroupBackup(this, group, components) : null;

    public async Task MonitorAsync(FindingSources findings, CancellationToken stopToken)
    {
        using var registration = findings.Register(GetFindings);
        if (Destination is not null && Context.DataDirectory is { } dataDirectory)
            _closedGroups = new ClosedGroupAudit(Context, dataDirectory, Destination.Client);
        var audit = _closedGroups?.RunAsync(stopToken) ?? Task.CompletedTask;
        var responder = Destination is null ? Task.CompletedTask : new ChallengeResponder(_groups, Destination).RunAsync(stopToken);
        var challenge = Challenge?.RunAsync(stopToken) ?? Task.CompletedTask;
        var retirement = Destination is not null && Settings.RestoreReplaces is { } name ? Restores.RetireNameAsync(Destination, name, stopToken) : Task.CompletedTask;
        GuardedGauge lagGauge = Context.Meter.CreateGauge<long>("mosaik.groups.backup.lag", "ms", "Age of the oldest committed write that the backup lacks.");
        var stopSignal = new Signal(Context.Scheduler, Context.TimeProvider);
        using var stopRegistration = stopToken.Register(stopSignal.Set);
        var interval = Destination is null ? Timeout.InfiniteTimeSpan : MetricInterval;
        while (!await stopSignal.WaitAsync(interval, CancellationToken.None).ConfigureAwait(false)) // false when the interval elapses
        {
            if (!lagGauge.Enabled)
                continue;
            foreach (var driver in _groups.Drivers.Where(static driver => driver.Backup is not null))
                lagGauge.Record((long)(GetGroupStatus(driver).Lag?.TotalMilliseconds ?? 0), driver.Context.Metrics.Labels);
        }

        await Task.WhenAll(audit, responder, challenge, retirement).ConfigureAwait(false);
    }

    /// <summary>Returns the current backup and restore problems of all groups.</summary>
    public IEnumerable<Finding> GetFindings()
    {
        var drivers = _groups.Drivers;
        var nodeFindings = BackupFindings.CreateForDestination(Settings.DestinationRisk, Destination?.Client.Store.IsVersioned ?? false)
            .Concat(BackupFindings.CreateForClosedGroups(_closedGroups?.MissingGroups ?? [], _closedGroups?.Error))
            .Concat(BackupFindings.CreateForDoubts(drivers.Select(static driver => (GetName(driver), driver.Backup?.Restore.FindDoubt(driver.Status.Current.Core.History)))));
        return BackupFindings.Create(
            GetStatus(drivers).Groups,
            blockedGroups: drivers.Select(driver => (GetName(driver), FindBlockedReason(driver))),
            deviatingGroups: drivers.Select(driver => (GetName(driver), FindDeviationReason(driver)))).Concat(nodeFindings).Concat(Restores.GetFindings());
    }

    public void Dispose()
    {
        Destination?.Client.Dispose();
        Source?.Client.Dispose();
    }

    public static string GetName(GroupDriver driver) => driver.Statistics.Name ?? $"{driver.GroupId:S}";

    private GroupBackupStatus GetGroupStatus(GroupDriver driver)
    {
        var status = new GroupBackupStatus(driver.GroupId, GetName(driver)) { ExtraLag = Settings.ExtraLag };
        return driver.Backup?.PopulateStatus(status) ?? status with { ExclusionReason = GroupBackup.GetExclusionReason(driver.Context) };
    }

    /// <summary>Returns why a group can neither be restored nor start empty, or null.</summary>
    private string? FindBlockedReason(GroupDriver driver)
    {
        if (driver.Status.Current.Core is not { AwaitsBackup: true, Leader: null } status)
            return driver.Backup?.Restore.DownloadError;
        var reason = driver.Backup?.Restore.BlockedReason;
        return Source is null && reason != status.BootstrapBlocker ? null : reason; // another replica restores the group
    }

    /// <summary>Returns why a group's state differs from the state that <c>RestoreFrom</c> requests, or null.</summary>
    private string? FindDeviationReason(GroupDriver driver)
    {
        if (driver.Backup?.Restore.DeviationReason is { } reason)
            return reason;
        if (driver.Status.Current.Core is not { IsLeader: true, History: { } history } || Settings.RestoreFrom?.Time is not { } requestedTime)
            return null;

        // History describes how the current Raft log began. A restore begins a new log, so a log that is older than the requested time
        // was not restored. The exception is a log that is still marked as restored, because no operator has confirmed the restore yet.
        var hasOriginalLog = history.StartedAt < requestedTime.ToUnixTimeMilliseconds() && !history.IsUnconfirmedRestore;
        return hasOriginalLog ? "the replicas still have their data, which the setting never replaces" : null;
    }

    private BackupReader? OpenStore(BackupLocation? location, string option)
    {
        if (location is null)
            return null;
        try
        {
            var store = Settings.StoreFactory?.Invoke(location.Url) ?? BackupStores.Open(location.Url, Context.Scheduler);
            return new BackupReader(new BackupClient(store, Settings.Codec, Context.TimeProvider, Context.Scheduler, Context.Random));
        }
        catch (FormatException error)
        {
            Dispose();
            throw new MosaikConfigurationException($"NetworkOptions.{option}", $"cannot be used: {error.Message.TrimEnd('.')}");
        }
    }
}
