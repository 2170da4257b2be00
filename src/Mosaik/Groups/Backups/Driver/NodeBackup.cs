using Mosaik.Diagnostics;
using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// The node-wide part of continuous backup. Each Raft group uploads its own log; this class holds the object stores and the memory budget
/// that the groups share, and reports their status. Thread-safe.
/// </summary>
internal sealed class NodeBackup : IDisposable
{
    private const int MiB = 1024 * 1024;

    private static readonly TimeSpan MetricInterval = TimeSpan.FromSeconds(1);

    private readonly NetworkGroups _groups;
    private long _bufferedBytes;

    /// <exception cref="MosaikConfigurationException">A URL cannot be used.</exception>
    public NodeBackup(NetworkGroups groups, BackupSettings settings)
    {
        (_groups, Settings) = (groups, settings);
        WarningLimiter = new LogLimiter(Context.TimeProvider, TimeSpan.FromMinutes(1));
        Destination = Open(settings.Backup, nameof(settings.Backup));
        Source = Open(settings.RestoreFrom, nameof(settings.RestoreFrom));
    }

    public BackupSettings Settings { get; }

    /// <summary>The store that <c>Backup</c> names, or null.</summary>
    public BackupReader? Destination { get; }

    /// <summary>The store that <c>RestoreFrom</c> names, or null. Nothing is ever written through this reader's client.</summary>
    public BackupReader? Source { get; }

    public LogLimiter WarningLimiter { get; }

    public long UnixTimeMs => Context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    /// <inheritdoc cref="BackupLimits.MaxBufferedBytes"/>
    public long MaxBufferedBytes => Settings.Limits.MaxBufferedBytes ?? Math.Clamp(Context.Memory.HeapLimit / 16, 12 * MiB, 64 * MiB);

    private GroupsContext Context => _groups.Context;

    /// <summary>Adjusts the size of the entries that await their upload, and returns the new total.</summary>
    public long AddBufferedBytes(long bytes) => Interlocked.Add(ref _bufferedBytes, bytes);

    /// <summary>Whether this node has opened the group that a directory of the backup belongs to.</summary>
    public bool IsOpen(string directory) => Array.Exists(_groups.Drivers, driver => driver.Backup?.GroupDirectory == directory);

    /// <summary>Describes the groups in which this node can vote. The other groups are backed up by the services that own them.</summary>
    public BackupStatus GetStatus(IEnumerable<GroupDriver> drivers) => new(
        Settings.Backup?.ToString(), Settings.Retention, Settings.Codec.IsEncrypting,
        [.. drivers.Where(driver => Destination is not null && driver.Status.Current.Core.CanVote)
            .Select(GetGroupStatus).OrderBy(static group => group.Name, StringComparer.Ordinal)]);

    /// <summary>Reports findings (problems for the status report), and records the lag of each group, until the node stops.</summary>
    public async Task MonitorAsync(FindingSources findings, CancellationToken stopToken)
    {
        using var registration = findings.Register(GetFindings);
        GuardedGauge lagGauge = Context.Meter.CreateGauge<long>("mosaik.groups.backup.lag", "ms", "Age of the oldest committed write that the backup lacks.");
        var stopSignal = new Signal(Context.Scheduler, Context.TimeProvider);
        using var stopRegistration = stopToken.Register(stopSignal.Set);
        var interval = Destination is null ? Timeout.InfiniteTimeSpan : MetricInterval;
        while (!await stopSignal.WaitAsync(interval, CancellationToken.None).ConfigureAwait(false))
        {
            if (!lagGauge.Enabled)
                continue;
            foreach (var driver in _groups.Drivers.Where(static driver => driver.Backup is not null))
                lagGauge.Record((long)(GetGroupStatus(driver).Lag?.TotalMilliseconds ?? 0), driver.Context.Metrics.Labels);
        }
    }

    /// <summary>Includes groups that cannot start without their backup (blocked), or lack the state that RestoreFrom requests (deviating).</summary>
    public IEnumerable<Finding> GetFindings()
    {
        var drivers = _groups.Drivers;
        return BackupFindings.Create(
            GetStatus(drivers).Groups,
            blockedGroups: drivers.Select(static driver => (GetName(driver), FindBlockedReason(driver))),
            deviatingGroups: drivers.Select(driver => (GetName(driver), FindDeviationReason(driver))));
    }

    public void Dispose()
    {
        Destination?.Client.Dispose();
        Source?.Client.Dispose();
    }

    private static string GetName(GroupDriver driver) => driver.Statistics.Name ?? $"{driver.GroupId:S}";

    private static GroupBackupStatus GetGroupStatus(GroupDriver driver)
    {
        var status = new GroupBackupStatus(driver.GroupId, GetName(driver));
        return driver.Backup?.PopulateStatus(status) ?? status with { ExclusionReason = GroupBackup.GetExclusionReason(driver.Context) };
    }

    private static string? FindBlockedReason(GroupDriver driver) =>
        driver.Status.Current.Core is { AwaitsBackup: true, Leader: null } ? driver.Backup?.Restore.BlockedReason : null;

    private string? FindDeviationReason(GroupDriver driver)
    {
        if (driver.Backup?.Restore.DeviationReason is { } reason)
            return reason;
        if (driver.Status.Current.Core is not { IsLeader: true, History: { } history } || Settings.RestoreFrom?.Time is not { } requestedTime)
            return null;

        // The history describes the current Raft log. A restore would have started a new log after the requested time.
        var hasOriginalLog = history.StartedAt < requestedTime.ToUnixTimeMilliseconds() && !history.IsUnconfirmedRestore;
        return hasOriginalLog ? "the replicas still have their data, which the setting never replaces" : null;
    }

    private BackupReader? Open(BackupLocation? location, string option)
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
