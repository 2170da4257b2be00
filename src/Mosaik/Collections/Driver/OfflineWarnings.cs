using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Networking.Driver;
using Mosaik.Storage.Driver;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Logs warnings about a collection that has no state yet: it is read too early, or no member can provide the state. An open collection counts
/// as a wait for that state, even if the application awaits nothing.
/// </summary>
internal sealed class OfflineWarnings : IDisposable
{
    /// <summary>
    /// The additional delay per group when many groups start together. They compete for the disk and the CPU, so a slow start does not
    /// indicate a problem with other nodes.
    /// </summary>
    private static readonly TimeSpan DelayPerGroup = TimeSpan.FromMilliseconds(100);

    private readonly CollectionInstance _instance;
    private readonly ILogger _logger;
    private readonly GroupsContext _context;
    private readonly ITimer _timer;
    private readonly WaitLog _waits;
    private readonly TimeSpan _openedAt;
    private int _hasWarnedOfRead, _hasReportedManyGroups;
    private volatile bool _isDisposed;

    public OfflineWarnings(CollectionInstance instance, ILogger logger, GroupsContext context)
    {
        _instance = instance;
        _logger = logger;
        _context = context;
        _openedAt = context.Now;
        var groupWaits = instance.Group.When.Status.Waits!; // set when the group was joined
        _waits = groupWaits.Log;
        _timer = _waits.Watch(() => TryReport());
        groupWaits.TryReportAsOwner = TryReport;
    }

    /// <summary>Called when a read sees the initial, empty state.</summary>
    public void OnEmptyRead()
    {
        if (Volatile.Read(ref _hasWarnedOfRead) == 0 && !_instance.Group.HasBeenOnline && Interlocked.Exchange(ref _hasWarnedOfRead, 1) == 0)
            CollectionsLog.ReadTooEarly(_logger, _instance.StoreId);
    }

    public void Dispose()
    {
        _isDisposed = true;
        _timer.Dispose();
    }

    /// <summary>Reports a long wait for the first state. Returns false if the group's own report describes the wait better.</summary>
    private bool TryReport()
    {
        if (_isDisposed)
            return true;
        var group = _instance.Group;
        if (group.HasBeenOnline || !group.When.Authorized().IsMet || group.When.Status.Current.Suspension is not null)
            return false; // the group came online, has stopped, or logs its own warning
        if (group.Readiness.IsAwaitingLoad)
            return false; // the group's own report names the load
        var (level, describe) = (_context.WaitingLogLevel, group.When.Status.Describe);
        if (_context.Definitions.Count is > DefinitionRegistry.MaxUnbatchedGroups and var groupCount
            && _openedAt + WaitLog.Delay + (groupCount * DelayPerGroup) - _context.Now is { Ticks: > 0 } remainingDelay)
        {
            // This node has opened many groups, so wait longer before reporting a problem with other nodes.
            if (Interlocked.Exchange(ref _hasReportedManyGroups, 1) == 0 && _context.LogLimiter.ShouldLog(nameof(CollectionsLog.ManyStarting), out _))
                CollectionsLog.ManyStarting(_logger, _instance.StoreId, groupCount, _context.DataDirectory?.Workers.QueuedOpenCount ?? 0);
            _timer.Change(remainingDelay + DelayPerGroup, Timeout.InfiniteTimeSpan);
        }
        else if (group.Bonds.Count == 0) // a bond is the connection to another member
        {
            _waits.Report(level, describe, reason => CollectionsLog.OfflineWithoutPeers(_logger, level, _instance.StoreId, group.Id, reason));
        }
        else if (group.Leader is null && !group.Readiness.MayAwaitLoadOf(_instance.Services.Groups.Drivers))
        {
            _waits.Report(level, describe, reason => CollectionsLog.NoLeader(_logger, level, _instance.StoreId, group.Bonds.Count + 1, reason));
        }
        else
        {
            return false;
        }

        return true;
    }
}
