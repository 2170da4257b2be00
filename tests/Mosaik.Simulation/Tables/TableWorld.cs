using System.Net;
using Mosaik.Collections;
using Mosaik.EndToEnd.Member;
using Mosaik.EndToEnd.Tests.Tables;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;

namespace Mosaik.Simulation.Tables;

/// <summary>One run: three replicas of a table go through a deployment and an outage, in either order, while their clients work.</summary>
internal sealed class TableWorld : NodeWorld
{
    private const int Replicas = 3, Port = 7001;

    private readonly RandomSource _script;
    private readonly TableHistory _history;
    private readonly RangeWorkload? _ranges;
    private readonly CollectionOptions _options;
    private readonly List<Replica> _running = [];
    private int _starts;
    private bool _hadOutage;

    public TableWorld(ulong seed, RunOptions options, bool hasRanges = false)
        : base(seed, options)
    {
        (_script, _history) = (RandomOf("script"), new TableHistory(Fail));
        _ranges = hasRanges ? new RangeWorkload(RandomOf("ranges"), Time, Fail) : null;
        _options = new CollectionOptions
        {
            StateMachineSettings = new TableLimits(
                MaxTombstones: _script.Pick(1, 3, 1000), MaxSweepRows: _script.Pick(1, 1024), MaxRetainedCommands: _script.Pick(2, 1000), MaxFeedChanges: 4),
            WriteTimeout = TimeSpan.FromSeconds(_script.Pick(2, 15, 15)),
        };
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(_script.Pick(2, 10, 25)), 0);
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Concat(_running.Select(static r => $"\n{r.Name} {r.Network.CheckReadiness()} at {r.Table.Revision}: "
        + string.Join(' ', r.Table.Select(static row => row.Key).Where(static key => !key.StartsWith("log/", StringComparison.Ordinal)))));

    protected override async Task RunAsync()
    {
        for (var slot = 0; slot < Replicas; slot++)
            Watch(await StartAsync(slot, disk: null));
        await SettleAsync();
        foreach (var operation in _script.Shuffled<Func<Task>>([DeployAsync, _script.OneIn(2) ? CrashAsync : PartitionAsync]))
        {
            await DelayAsync(_script.Milliseconds(0, 600));
            await operation();
            await SettleAsync();
        }

        await DelayAsync(_script.Milliseconds(0, 400));
        (IsStopping, IsQuiet) = (true, true);
        await ExpectAsync(Task.WhenAll(_running.Select(static r => r.Calls)), 40, "calls complete", "the clients stop");
        await UntilAsync(
            () => _running.TrueForAll(r => TableHistory.HasExpired(r.Client.Dump(), _running.Select(static other => other.Name))),
            30, "rows last as long as their lifetime", "only the rows of running processes remain", TimeSpan.FromSeconds(1));
        await UntilAsync(
            () => _running.TrueForAll(r => _history.WatchersHave(r.Client.Dump())),
            60, "a watcher has the table's content", "all replicas and watchers agree", TimeSpan.FromSeconds(1));
        _history.Check(_running[0].Client.Dump());
        foreach (var replica in _running)
            await (replica.Ranges?.CheckAsync() ?? Task.CompletedTask);
    }

    private Task SettleAsync() => UntilAsync(
        () => _running.TrueForAll(r => _history.Registered.Contains(r.Name) && r.Network.CheckReadiness().IsReady && r.Table.SharedInstance.Group.When.RosterComplete().IsMet
            && r.Ranges?.Table.SharedInstance.Group.When.RosterComplete().IsMet != false),
        90, "the table recovers", "all replicas are ready", TimeSpan.FromMilliseconds(100));

    /// <summary>Replaces replicas one by one: on their own disks, or with a surge replica on a new disk.</summary>
    private async Task DeployAsync()
    {
        var surges = _script.OneIn(2);
        Faults.Count(surges ? FaultKind.Scaling : FaultKind.RollingUpdate);
        foreach (var old in _script.Shuffled(_running)[.._script.Pick(1, 1, 2, 3)])
        {
            var next = surges ? await StartAsync(old.Slot, disk: null) : null;
            await SettleAsync();
            await StopAsync(old, crashes: false);
            Watch(next ?? await StartAsync(old.Slot, old.Disk));
            await SettleAsync();
            if (!_hadOutage && _running[^1].Table.ContainsKey($"process/{old.Name}") && await _running[^1].Table.GetAsync($"process/{old.Name}") is not null)
                Fail("rows last as long as their lifetime", $"the row of {old.Name} has outlived its graceful shutdown");
        }
    }

    private async Task CrashAsync()
    {
        Faults.Count(FaultKind.Crash);
        var victims = _script.OneIn(3) ? _running.ToArray() : [Victim()];
        _hadOutage = true;
        await Task.WhenAll(victims.Select(victim => StopAsync(victim, crashes: true)));
        await DelayAsync(_script.Milliseconds(0, 2000));
        foreach (var victim in victims)
            Watch(await StartAsync(victim.Slot, victim.Disk));
    }

    private async Task PartitionAsync()
    {
        Faults.Count(FaultKind.Partition);
        var victim = Victim();
        _hadOutage = true;
        Record(victim.Slot, "is isolated");
        Transports.Links.Partition([victim.Address], _running.Where(r => r != victim).Select(static r => r.Address));

        // A lease may expire only if the table has room to remember the suspended row.
        await DelayAsync(_options.StateMachineSettings is TableLimits { MaxTombstones: > 100 } && _script.OneIn(2) ? TimeSpan.FromSeconds(14) : _script.Milliseconds(300, 3500));
        Transports.Links.Heal();
        await UntilAsync(() => victim.Table.Revision == _running.Max(static r => r.Table.Revision), 60, "the table recovers", "the isolated replica catches up");
    }

    private Replica Victim() => (_script.OneIn(2) ? _running.Find(static r => r.Table.SharedInstance.Group.IsLeader) : null) ?? _script.Pick(_running);

    private async Task<Replica> StartAsync(int slot, NodeDisk? disk)
    {
        var (name, address) = ($"p{++_starts}", new IPAddress([10, 7, 0, (byte)_starts]));
        Record(slot, "starts", _starts);
        disk ??= new NodeDisk(this, _starts, _script.Pick(2, 20));
        var network = await StartNodeAsync(name, new NetworkOptions
        {
            Replicas = Replicas,
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. _running.Select(static r => r.Address).Union([address])]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null && !Transports.Links.IsBlocked(address, at.Address)),
            Disk = disk.Mount(isEmpty: false, Time),
        }, []);
        var table = network.Collections.Table<string, string>("bank", _options);
        var client = new TableClient(table, name, Time, RandomOf(name).NextBelow, line => OnLine(slot, name, line));
        var replica = new Replica(slot, name, address, disk, network, table, client);
        _running.Add(replica);
        replica.Calls = RunUntilClosedAsync(replica, () => client.RunAsync(longestPause: 700, () => IsStopping));
        replica.Ranges = _ranges?.Open(network, _options, isNewRelease: _starts > Replicas && !_script.OneIn(4)); // some updates are rolled back
        if (replica.Ranges is { } ranges)
            replica.Calls = Task.WhenAll(replica.Calls, RunUntilClosedAsync(replica, () => ranges.RunAsync(() => IsStopping)));
        return replica;
    }

    private async Task StopAsync(Replica replica, bool crashes)
    {
        Record(replica.Slot, crashes ? "crashes" : "stops");
        _running.Remove(replica);
        if (crashes)
        {
            Transports.Crash(replica.Address);
            replica.Disk.Crash();
            replica.Network.Abort();
        }
        else if (_script.OneIn(3))
        {
            await ExpectAsync(replica.Table.DisposeAsync().AsTask(), 30, "a shutdown completes", $"{replica.Name} closes the table");
        }

        await ExpectAsync(replica.Network.DisposeAsync().AsTask(), 30, "a shutdown completes", $"{replica.Name} stops");
        await ExpectAsync(replica.Table.SharedInstance.CustomStateMachine!.Completion, 1, "a shutdown completes", $"the loops of {replica.Name} exit"); // it is a table
    }

    private void Watch(Replica replica) =>
        _ = RunUntilClosedAsync(replica, () => replica.Client.WatchAsync(_history.CheckpointOf(replica.Slot), longestPause: 500));

    private Task RunUntilClosedAsync(Replica replica, Func<Task> work) => Spawn($"the client of {replica.Name}", async () =>
    {
        try
        {
            await work();
        }
        catch (Exception error) when (error is CollectionClosedException or ObjectDisposedException && !_running.Contains(replica))
        {
            // Its process has stopped.
        }
    });

    private void OnLine(int slot, string name, string line)
    {
        Record(slot, "reports", line.Length);
        if (IsLogging)
            Log($"{name}: {line}");
        var isRunning = _running.Exists(r => r.Name == name);
        if (isRunning || !line.StartsWith("change", StringComparison.Ordinal))
            _history.Add(slot, line);
        if (line.StartsWith("failed", StringComparison.Ordinal) && isRunning && !_hadOutage && _options.WriteTimeout.Seconds > 2 && _history.Registered.Contains(name))
            Fail("a deployment fails no call", $"{name} {line}");
    }

    private sealed record Replica(int Slot, string Name, IPAddress Address, NodeDisk Disk, Network Network, Table<string, string> Table, TableClient Client)
    {
        public RangeWorkload.Client? Ranges { get; set; }

        public Task Calls { get; set; } = Task.CompletedTask;
    }
}
