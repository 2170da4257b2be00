using Mosaik.Groups.Driver.Bonds.Heartbeats;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Traces;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Networking.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Connects Raft groups to the node's lifecycle: registers their protocols, wakes them when the catalog changes, and leaves them at
/// shutdown. The catalog is the node's list of peer entries, in which each peer advertises its addresses and groups.
/// </summary>
internal sealed class GroupsSubsystem : ISubsystem
{
    // Joining a group changes the local peer entry, and each change is passed to all groups. On a node with many groups, the catalog watcher
    // therefore pauses between updates, so that changes are batched.
    private static readonly TimeSpan BatchDelayPerGroup = TimeSpan.FromMicroseconds(250);
    private static readonly TimeSpan MinBatchDelay = TimeSpan.FromMilliseconds(5);

    private readonly LocalNode _node;
    private readonly GroupsContext _context;
    private readonly GroupsAcceptor _acceptor;
    private readonly CancellationTokenSource _cancellation = new();
    private readonly List<Task> _backgroundTasks = [];

    public GroupsSubsystem(LocalNode node, GroupsContext context)
    {
        _node = node;
        _context = context;
        Groups = new NetworkGroups(context);
        _acceptor = new GroupsAcceptor(context, Groups);

        // All groups can share one connection and one heartbeat per peer.
        context.Connections = new SharedConnections(
            node, WireProtocol.SharedGroups, WireProtocol.Groups, _acceptor, idleTimeout: context.Options.HandshakeTimeout);
        context.SharedHeartbeats = new SharedHeartbeatScheduler(context);
        context.Cluster = new ClusterDriver(context); // maintains the cluster id
        if (context.Options.SharesTraces)
            context.Traces = new TraceRecordSender(node, context); // propagates the commands' distributed tracing context
    }

    public string Name => "groups";

    public NetworkGroups Groups { get; }

    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        _node.Router.Register(WireProtocol.Groups, _acceptor);
        if (_context.Options.SharesConnections)
            _node.Router.Register(WireProtocol.SharedGroups, _context.Connections);
        if (_context.Traces is not null)
            _node.Router.Register(WireProtocol.Traces, new TraceRecordHandler(_context, Groups));

        // Groups must also react when another process uses this node's id, and when the first catalog exchanges have completed.
        _context.Discovery.Driver.Duplicates.Changed = Groups.WakeAll;
        _context.Discovery.Driver.InitialSync.Changed = Groups.WakeAll;
        _context.Discovery.Driver.ClockSkew.SkewDetected = new LeaderClockMonitor(_context, Groups).OnClockSkewAsync;
        _backgroundTasks.Add(_context.Scheduler.Start(WatchCatalogAsync));
        var hasStoredGroups = TryAnnounceStoredGroups();
        _context.Cluster.Start(hasStoredGroups);
        _backgroundTasks.Add(_context.QuotaPort.MonitorAsync(Groups, _cancellation.Token));
        if (_context.BackupPort is { } backup)
            _backgroundTasks.Add(_context.Scheduler.Start(() => backup.MonitorAsync(_node.Findings, _cancellation.Token)));
        return ValueTask.CompletedTask;
    }

    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        await Groups.BeforeLeaving().ConfigureAwait(false); // a callback that performs the final writes
        if (_context.Traces is { } traces)
            await traces.LeaveAsync(cancellationToken).ConfigureAwait(false);
        await Groups.StopAsync(isGraceful: true).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        var storageTask = _context.Storage?.StopAsync() ?? Task.CompletedTask;
        await Groups.StopAsync(isGraceful: false).ConfigureAwait(false);
        _cancellation.Cancel();
        foreach (var task in _backgroundTasks)
            await task.ConfigureAwait(false);
        _context.BackupPort?.Dispose();
        await storageTask.ConfigureAwait(false);
        if (_context.Traces is { } traces)
            await traces.DisposeAsync().ConfigureAwait(false);
        _cancellation.Dispose();
    }

    // Announces the groups that are stored on disk, so that peers do not bootstrap them again. Returns whether there are any.
    // A second announcement later marks the groups that the application has still not opened.
    private bool TryAnnounceStoredGroups()
    {
        if (_context.Storage is not { } storage || !storage.TryAnnounceStoredGroups())
            return false;
        _backgroundTasks.Add(_context.Scheduler.Start(() => storage.AnnounceClosedGroupsAsync(_cancellation.Token)));
        return true;
    }

    private async Task WatchCatalogAsync()
    {
        try
        {
            await Groups.FirstJoined.WaitAsync(_cancellation.Token).ConfigureAwait(false); // ignore the catalog until a group is joined
            var filter = new CatalogWakeFilter(_context);
            await foreach (var update in _context.Discovery.WatchCatalogAsync(_cancellation.Token).ConfigureAwait(false))
            {
                _context.Cluster.Refresh();
                var groups = Groups.Drivers;
                var affectedGroups = filter.SelectGroups(update, groups);
                Array.ForEach(groups, group => group.RecordCatalogUpdate(update));

                // Waking hundreds of groups at once would delay the heartbeats that are queued behind them.
                foreach (var slice in affectedGroups.Chunk(DefinitionRegistry.MaxUnbatchedGroups))
                {
                    Array.ForEach(slice, static group => group.Loop.Wake());
                    await PauseAsync(slice.Length).ConfigureAwait(false);
                }

                // Pause for the unaffected groups too, so that the total delay before the next update grows with the number of all groups.
                await PauseAsync(groups.Length - affectedGroups.Length).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
        {
            // The node is stopping or has failed.
        }
    }

    private async ValueTask PauseAsync(int groupCount)
    {
        // Nothing sets the signal, so the wait is a delay on the node's scheduler and clock.
        var delay = groupCount * BatchDelayPerGroup;
        if (delay >= MinBatchDelay)
            await new Signal(_context.Scheduler, _context.TimeProvider).WaitAsync(delay, _cancellation.Token).ConfigureAwait(false);
    }
}
