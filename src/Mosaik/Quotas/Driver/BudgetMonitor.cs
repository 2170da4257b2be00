using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using Mosaik.Storage.Driver;
using Mosaik.Waiting;

namespace Mosaik.Quotas.Driver;

/// <summary>
/// Measures heap and disk usage whenever the node's data changes, and reports quota usage to peers, metrics and the log. An idle node does
/// not poll unless it is close to a quota. The measurements come from a <i>probe</i> (<see cref="IResourceProbe"/>), and are stored in the
/// <see cref="NodeBudget"/>, against which writes are checked. A group whose data does not fit on this node is <i>suspended</i>.
/// </summary>
internal sealed class BudgetMonitor(GroupsContext context, NetworkGroups groups)
{
    private const int RecoveredPercent = 75; // a quota warning is cleared below this usage
    private const int ForceGcPercent = 95;

    private static readonly TimeSpan MinCheckInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ForceGcInterval = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan ReclaimInterval = TimeSpan.FromSeconds(30);

    private readonly Signal _checkRequested = new(context.Scheduler, context.TimeProvider);
    private readonly HeapEstimator _heapEstimator = new();

    // Collects garbage before the heap reaches its hard limit, at which the runtime would have no memory left to compact the heap.
    private readonly HeapGuard? _earlyGcTrigger =
        context.Budget is { Probe: SystemProbe probe, MemoryQuota: < Usage.Unlimited } ? new(probe.HeapLimit) : null;
    private readonly HashSet<string> _warnedResources = [with(StringComparer.Ordinal)];
    private readonly GuardedGauge _usedGauge =
        context.Meter.CreateGauge<long>("mosaik.quota.used", "By", "Bytes that count against the memory or disk quota.");
    private readonly GuardedGauge _limitGauge = context.Meter.CreateGauge<long>("mosaik.quota.limit", "By", "The memory or disk quota.");
    private UsageReport? _lastAnnouncedReport;
    private long _discardableBytes; // this monitor's contribution to the shared counter Budget.DiscardableData
    private TimeSpan _nextDiskMeasurementAt, _nextGcAt, _nextReclaimAt;
    private volatile bool _isMeasuringDisk, _hasDiskMeasurementFailed;

    private NodeBudget Budget => context.Budget;

    /// <summary>Returns the node's current usage report with its largest groups, or null if monitoring is off.</summary>
    public static UsageReport? CreateReport(NetworkGroups groups, int maxGroups)
    {
        if (groups.Context.Budget is not { RequestCheck: not null } budget) // Start sets this callback if there is anything to monitor
            return null;
        var sizes = groups.Drivers.Select(static group => group.Quota.Size).OrderByDescending(static size => (size.Memory, size.Key));
        return budget.CreateReport([.. sizes.Take(maxGroups)]);
    }

    public Task Start(CancellationToken stopToken)
    {
        if (Budget is { Probe: null, HasExplicitQuota: false })
            return Task.CompletedTask;
        Budget.RequestCheck = _checkRequested.Set;
        return context.Scheduler.Start(() => RunAsync(stopToken));
    }

    private async Task RunAsync(CancellationToken stopToken)
    {
        using var findings = context.Discovery.Driver.Node.Findings.Register(GetFindings);
        var delayTimer = new Signal(context.Scheduler, context.TimeProvider);
        try
        {
            while (true)
            {
                var mustPoll = CheckUsage();
                await delayTimer.WaitAsync(MinCheckInterval, stopToken).ConfigureAwait(false);
                await _checkRequested.WaitAsync(mustPoll ? PollInterval : Timeout.InfiniteTimeSpan, stopToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stopToken.IsCancellationRequested)
        {
            // The node is stopping.
        }
        finally
        {
            _earlyGcTrigger?.Stop();
        }
    }

    /// <summary>
    /// Measures and reports the usage. Returns true if the monitor must keep polling, because the node is short of space and space may be
    /// freed without any change to the node's data.
    /// </summary>
    private bool CheckUsage()
    {
        try
        {
            var drivers = groups.Drivers;
            LimitDiscardableData();
            if (Budget.Probe is { } probe)
            {
                MeasureHeap(probe, Array.Exists(drivers, static group => group.Quota.IsLoading));
                MeasureDisk(probe);
                ReclaimDisk(drivers);
            }

            foreach (var group in drivers.Where(static group => group.Quota.IsSuspended))
                group.Loop.Wake(); // the group's state may fit within the quota now
            var report = CreateReport(groups, UsageReport.MaxAnnouncedGroups)!; // not null, because Start has set the budget's callback
            RecordUsage("memory", report.Memory, report.MemoryFix);
            RecordUsage("disk", report.Disk, UsageReport.DiskFix);
            Announce(report);
            return _warnedResources.Count > 0 || Array.Exists(drivers, static group => group.Quota.IsSuspended);
        }
        catch (OutOfMemoryException)
        {
            return true; // Logging would fail too. The next check reports the heap usage.
        }
    }

    private IEnumerable<Finding> GetFindings()
    {
        if (Budget.RelaxedMemory is { } memory)
            yield return Describe("memory", $"The data uses {memory}.", "raise the memory limit of the process");
        if (Budget.RelaxedDisk is { } disk)
            yield return Describe("disk", $"The files use {Usage.FormatBytes(Budget.FileBytes)}, but log compaction may need {disk}.", "enlarge the volume");

        static Finding Describe(string resource, string cause, string fix) => new(
            "quota-relaxed", FindingLevel.Degraded, $"The data exceeded the default {resource} quota when the node started.", cause,
            $"Writes continue until the {resource} is nearly full, so the node has no safety margin.", $"Remove data, or {fix}.");
    }

    /// <summary>Limits the log tails (old Raft entries that are kept for lagging members) and the cache of decoded values.</summary>
    private void LimitDiscardableData()
    {
        // Each may use 1/16 of the heap. Of the quota that the replicated data leaves spare, the tails get half and the cache a quarter.
        var maxBytes = (Budget.Probe?.HeapLimit ?? Budget.MemoryQuota) / 16;
        context.Memory.TailLimit = Math.Min(maxBytes, Budget.SpareBytes / 2);
        var decodedBytes = Budget.LimitDecodedValues?.Invoke(Math.Min(maxBytes, Budget.SpareBytes / 4)) ?? 0;
        Budget.DiscardableData.Set(ref _discardableBytes, context.Memory.TailBytes + decodedBytes);
    }

    private void MeasureHeap(IResourceProbe probe, bool isLoading)
    {
        // The state that is still to be fetched or loaded from disk counts too, because it can fill the heap before the next check.
        _earlyGcTrigger?.Update(Budget.TrackedBytes + Budget.IncomingState.Bytes + (isLoading ? Budget.FileBytes : 0));

        // TrackedBytes is the data that the quota covers. The estimator determines how much of the heap the application uses in addition.
        Budget.OnHeapMeasured(probe.HeapLimit, _heapEstimator.Update(probe.ReadHeap(), Budget.TrackedBytes, isLoading));

        // Force a garbage collection if the application's own allocations have reduced the quota. A node that rejects writes allocates
        // little, so no collection would run to reveal that the application has released memory.
        var memory = Budget.Memory;
        var isQuotaReduced = memory.Limit != Budget.MemoryQuota;
        if (memory.Percent < ForceGcPercent || !isQuotaReduced || context.Now < _nextGcAt)
            return;
        _nextGcAt = context.Now + ForceGcInterval;
        probe.CollectGarbage();
    }

    private void MeasureDisk(IResourceProbe probe)
    {
        if (context.DataDirectory is not { } data || !Budget.MeasuresDisk)
            return;
        if (_isMeasuringDisk || context.Now < _nextDiskMeasurementAt)
            return;
        _isMeasuringDisk = true;
        _nextDiskMeasurementAt = context.Now + PollInterval;
        (long Free, long Files) space = default;
        data.Workers.Start(new DiskJob(() => space = probe.ReadDisk(data.GroupsDirectory.Path)), job =>
        {
            if (job.Error is null)
                Budget.OnDiskMeasured(space.Free, space.Files);
            else if (!_hasDiskMeasurementFailed && !context.Termination.IsCancellationRequested)
                QuotasLog.DiskNotMeasured(context.Logger, job.Error, data.GroupsDirectory.Path);
            _hasDiskMeasurementFailed = job.Error is not null;
            _isMeasuringDisk = false;
            _checkRequested.Set();
        });
    }

    /// <summary>
    /// Forces a compaction when removed data fills the disk quota. Normally only new writes trigger a compaction, but a full quota rejects
    /// writes, so the space would never be freed.
    /// </summary>
    private void ReclaimDisk(GroupDriver[] drivers)
    {
        if (context.DataDirectory is not { } data || context.Now < _nextReclaimAt)
            return;
        var newSegmentBytes = drivers.Length * data.Limits.Segments.MinBytes; // a compaction needs space for a new log file per group
        if (!Budget.ShouldReclaimDisk(newSegmentBytes))
            return;
        _nextReclaimAt = context.Now + ReclaimInterval;
        foreach (var group in drivers)
            group.ReclaimDisk();
    }

    private void RecordUsage(string resource, Usage usage, string fix)
    {
        if (!usage.HasLimit)
            return;
        var labels = new TagList { { "network", context.NetworkId.ToString("S", null) }, { "resource", resource } };
        _usedGauge.Record(usage.UsedBytes, labels);
        _limitGauge.Record(usage.Limit, labels);
        if (usage.Percent >= Usage.WarningPercent && _warnedResources.Add(resource))
            QuotasLog.NearlyFull(context.Logger, usage.Percent, resource, usage, fix);
        else if (usage.Percent < RecoveredPercent && _warnedResources.Remove(resource))
            QuotasLog.Recovered(context.Logger, usage.Percent, resource);
    }

    private void Announce(UsageReport report)
    {
        // Always announce an explicitly configured quota at least once, because it may be so small that the very first writes exceed it.
        var needsFirstAnnouncement = _lastAnnouncedReport is null && Budget.HasExplicitQuota;
        if (!report.DiffersSignificantlyFrom(_lastAnnouncedReport) && !needsFirstAnnouncement)
            return;
        try
        {
            context.Discovery.ReplaceTicket(new Ticket(Descriptions.QuotaUsageClass, report.Encode())); // gossiped in the peer entry
            _lastAnnouncedReport = report;
        }
        catch (MosaikException error)
        {
            if (error is EntryLimitException && context.LogLimiter.ShouldLog(nameof(QuotasLog.NotAnnounced), out _))
                QuotasLog.NotAnnounced(context.Logger, error); // any other error means that the node is stopping
        }
    }
}
