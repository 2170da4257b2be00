using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Storage.Driver;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Logs warnings about a collection that has no state yet: it is read too early, or no member can provide the state. Each warning is logged
/// once.
/// </summary>
internal sealed class OfflineWarnings : IDisposable
{
    /// <summary>
    /// The time before an offline collection is reported. It exceeds both the election time and the time that the first member waits for
    /// other members.
    /// </summary>
    private static readonly TimeSpan WarningDelay = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The additional delay per group when many groups start together. They compete for the disk and the CPU, so a slow start does not
    /// indicate a problem with other nodes.
    /// </summary>
    private static readonly TimeSpan DelayPerGroup = TimeSpan.FromMilliseconds(100);

    private readonly CollectionInstance _instance;
    private readonly ILogger _logger;
    private readonly GroupsContext _context;
    private readonly ITimer _timer;
    private int _hasWarnedOfRead;
    private bool _isDelayExtended;

    public OfflineWarnings(CollectionInstance instance, ILogger logger, GroupsContext context)
    {
        _instance = instance;
        _logger = logger;
        _context = context;
        _timer = context.TimeProvider.CreateTimer(
            static state => ((OfflineWarnings)state!).OnTimer(), this, WarningDelay, Timeout.InfiniteTimeSpan); // the state is this instance
    }

    /// <summary>Called when a read sees the initial, empty state.</summary>
    public void OnEmptyRead()
    {
        if (Volatile.Read(ref _hasWarnedOfRead) == 0 && !_instance.Group.HasBeenOnline && Interlocked.Exchange(ref _hasWarnedOfRead, 1) == 0)
            CollectionsLog.ReadTooEarly(_logger, _instance.StoreId);
    }

    public void Dispose() => _timer.Dispose();

    private void OnTimer()
    {
        var group = _instance.Group;
        if (group.HasBeenOnline || !group.When.Authorized().IsMet || group.When.Status.Current.Suspension is not null)
            return; // the group came online, has stopped, or logs its own warning
        if (!_isDelayExtended && _context.Definitions.Count is > DefinitionRegistry.MaxUnbatchedGroups and var groupCount)
        {
            // This node has opened many groups, so wait longer before reporting a problem with other nodes.
            _isDelayExtended = true;
            if (_context.LogLimiter.ShouldLog(nameof(CollectionsLog.ManyStarting), out _))
                CollectionsLog.ManyStarting(_logger, _instance.StoreId, groupCount, _context.DataDirectory?.Workers.QueuedOpenCount ?? 0);
            _timer.Change(groupCount * DelayPerGroup, Timeout.InfiniteTimeSpan);
        }
        else if (group.Bonds.Count == 0) // a bond is the connection to another member
        {
            CollectionsLog.OfflineWithoutPeers(_logger, _context.WaitingLogLevel, _instance.StoreId, group.Id);
        }
        else if (group.Leader is null)
        {
            CollectionsLog.NoLeader(_logger, _context.WaitingLogLevel, _instance.StoreId, group.Bonds.Count + 1);
        }
    }
}
