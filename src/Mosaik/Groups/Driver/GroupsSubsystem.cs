using Mosaik.Groups.Driver.Bonds.Heartbeats;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Quotas.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Networking.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Connects groups to the node's lifecycle: registers their protocols, forwards catalog changes, and leaves all groups at shutdown.
/// </summary>
internal sealed class GroupsSubsystem : ISubsystem
{
    // Joining a group changes the local peer entry, and each change wakes all groups. On a node with many groups, the catalog watcher
    // therefore pauses between updates, so that changes are batched.
    private static readonly TimeSpan PausePerGroup = TimeSpan.FromMicroseconds(250);
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(5);

    private readonly LocalNode _local;
    private readonly GroupsContext _context;
    private readonly GroupsAcceptor _acceptor;
    private readonly CancellationTokenSource _stop = new();
    private Task _watch = Task.CompletedTask;
    private Task _closedGroups = Task.CompletedTask;
    private Task _budget = Task.CompletedTask;
    private Task _backup = Task.CompletedTask;

    public GroupsSubsystem(LocalNode local, GroupsContext context)
    {
        _local = local;
        _context = context;
        Groups = new NetworkGroups(context);
        _acceptor = new GroupsAcceptor(context, Groups);
        context.Connections = new SharedConnections(
            local, WireProtocol.SharedGroups, WireProtocol.Groups, _acceptor, idleTimeout: context.Options.HandshakeTimeout);
        context.Pulses = new Pulses(context);
        context.Cluster = new ClusterDriver(context);
        if (context.Options.SharesTraces)
            context.Traces = new TraceRecordSender(local, context);
    }

    /// <inheritdoc/>
    public string Name => "groups";

    public NetworkGroups Groups { get; }

    /// <inheritdoc/>
    public ValueTask StartAsync(CancellationToken cancellationToken)
    {
        _local.Router.Register(WireProtocol.Groups, _acceptor);
        if (_context.Options.SharesConnections)
            _local.Router.Register(WireProtocol.SharedGroups, _context.Connections);
        if (_context.Traces is not null)
            _local.Router.Register(WireProtocol.Traces, new TraceRecordHandler(_context, Groups));
        _context.Discovery.Driver.Duplicates.Changed = Groups.WakeAll;
        _context.Discovery.Driver.InitialSync.Changed = Groups.WakeAll;
        _context.Discovery.Driver.Clocks.SkewDetected = new LeaderClockMonitor(_context, Groups).OnClockSkewAsync;
        _watch = _context.Scheduler.Start(WatchAsync);
        var stored = _context.Data is { } data && new ClosedGroups(_context, data) is var closed && closed.AnnounceAtStart() ? closed : null;
        if (stored is not null)
            _closedGroups = _context.Scheduler.Start(() => stored.ConfirmAsync(_stop.Token));
        _context.Cluster.Start(hasData: stored is not null);
        _budget = new BudgetMonitor(_context, Groups).Start(_stop.Token);
        if (_context.Backup is { } backup)
            _backup = _context.Scheduler.Start(() => backup.MonitorAsync(_local.Findings, _stop.Token));
        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        await Groups.BeforeLeaving().ConfigureAwait(false);
        if (_context.Traces is { } traces)
            await traces.LeaveAsync(cancellationToken).ConfigureAwait(false);
        await Groups.StopAsync(isGraceful: true).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        var storing = _context.Cluster.File?.StopAsync() ?? Task.CompletedTask;
        await Groups.StopAsync(isGraceful: false).ConfigureAwait(false);
        _stop.Cancel();
        await _watch.ConfigureAwait(false);
        await _closedGroups.ConfigureAwait(false);
        await _budget.ConfigureAwait(false);
        await _backup.ConfigureAwait(false);
        _context.Backup?.Dispose();
        await storing.ConfigureAwait(false);
        if (_context.Traces is { } traces)
            await traces.DisposeAsync().ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task WatchAsync()
    {
        try
        {
            await Groups.FirstJoined.WaitAsync(_stop.Token).ConfigureAwait(false); // ignore the catalog until a group is joined
            await foreach (var update in _context.Discovery.WatchCatalogAsync(_stop.Token).ConfigureAwait(false))
            {
                Groups.OnCatalogUpdate(update);
                if (_context.Discovery.Me.Entry.Groups.Count * PausePerGroup is var pause && pause >= ShortestPause)
                    await new Signal(_context.Scheduler, _context.TimeProvider).WaitAsync(pause, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
        {
            // The node is stopping or has failed.
        }
    }
}
