using System.Net;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;

namespace Mosaik.Simulation.Outbox;

/// <summary>One run: three nodes commit orders together with jobs, and handle those jobs, while nodes stop, crash or are isolated.</summary>
internal sealed class OutboxNodesWorld : NodeWorld
{
    private const int Replicas = 3, Port = 7001, HistoriesDiffer = 9151;

    private readonly RandomSource _script;
    private readonly List<Replica> _running = [];
    private readonly HashSet<int> _handled = [];
    private readonly int _queueBytes;
    private int _starts, _lastOrder;

    public OutboxNodesWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _script = RandomOf("script");
        _queueBytes = _script.Pick(1024, 1 << 20);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(_script.Pick(2, 25)), 0);
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    public override void OnEvent(string node, int id)
    {
        if (id == HistoriesDiffer)
            Fail("only a restore is reported as one", node);
        base.OnEvent(node, id);
    }

    protected override string Describe() => string.Concat(_running.Select(static r => $"\n{r.Address} {r.Network.CheckReadiness()}: {r.Mails.GetStatistics()}"));

    protected override async Task RunAsync()
    {
        for (var slot = 0; slot < Replicas; slot++)
            await StartAsync(disk: null);
        for (var round = 0; round < 2; round++)
        {
            await SettleAsync();
            if (_running.Find(static r => r.Mails.Driver.Group.IsLeader) is { } leader && _script.OneIn(2))
                await leader.Mails.Driver.Group.StepDownAsync();
            var orders = Task.WhenAll(Enumerable.Range(0, 12).Select(_ => Spawn("an order", () => OrderAsync(_script.Pick(_running)))));
            await DelayAsync(_script.Milliseconds(1, 500));
            await (_script.OneIn(3) ? PartitionAsync() : RestartAsync());
            await ExpectAsync(orders, 60, "calls complete", "the transactions end");
        }

        await SettleAsync();
        (IsStopping, IsQuiet) = (true, true);
        await Task.WhenAll(_running.Select(static r => r.Orders.SetAsync(0, 0).AsTask())); // follows every transaction that has timed out
        await UntilAsync(
            () => _running.TrueForAll(static r => r.Orders.SharedInstance.CustomStateMachine is { HasOutboxJobs: false } && r.Mails.GetStatistics().ConsumerGroups is [{ Waiting: 0, Delayed: 0, Running: 0 }])
                && _running.DistinctBy(static r => r.Mails.GetStatistics().ConsumerGroups[0].Completed).Count() == 1,
            90, "the outbox drains", "all jobs are completed", TimeSpan.FromSeconds(1));
        int[] committed = [.. _running[0].Orders.Select(static row => row.Key).Where(static id => id != 0)];
        if (!_handled.SetEquals(committed))
            Fail("a committed job is enqueued", $"{committed.Length} orders, {_handled.Count} handled");
        if (_running[0].Mails.GetStatistics().ConsumerGroups[0].Completed is var jobs && jobs != committed.Length)
            Fail("a job is enqueued once", $"{committed.Length} orders, {jobs} jobs");
    }

    private Task SettleAsync() => UntilAsync(
        () => _running.TrueForAll(static r => r.Network.CheckReadiness().IsReady && r.Orders.SharedInstance.Group.When.RosterComplete().IsMet && r.Mails.When.RosterComplete().IsMet),
        90, "the nodes recover", "all replicas are ready", TimeSpan.FromMilliseconds(100));

    private async Task OrderAsync(Replica replica)
    {
        var id = ++_lastOrder;
        await DelayAsync(_script.Milliseconds(0, 400));
        try
        {
            await replica.Orders.TransactAsync(t =>
            {
                if (id % 2 == 0)
                    t.Set(0, (t.Find(0)?.Value ?? 0) + 1); // causes conflicts, whose attempts must not enqueue anything
                t.Set(id, id);
                t.Enqueue(replica.Mails, id);
            });
            Record(0, "commits", id);
        }
        catch (Exception error) when (error is CollectionOfflineException or TableConflictException
            || (error is CollectionClosedException or ObjectDisposedException && !_running.Contains(replica)))
        {
            Record(0, "may have committed", id);
        }
    }

    private async Task PartitionAsync()
    {
        Faults.Count(FaultKind.Partition);

        // If only one link is cut, a node can follow the leader of the queue but not the leader of the table.
        var victim = _script.Pick(_running);
        Transports.Links.Partition([victim.Address], _running.Where(r => r != victim).Take(_script.Pick(1, 2)).Select(static r => r.Address));
        await DelayAsync(_script.Milliseconds(300, 5000));
        Transports.Links.Heal();
    }

    private async Task RestartAsync()
    {
        var (crashes, victims) = (!_script.OneIn(3), _script.Shuffled(_running)[.._script.Pick(1, 1, 3)]);
        Faults.Count(crashes ? FaultKind.Crash : FaultKind.RollingUpdate);
        foreach (var victim in victims)
        {
            _running.Remove(victim);
            if (!crashes)
                continue;
            Transports.Crash(victim.Address);
            victim.Disk.Crash();
            victim.Network.Abort();
        }

        await ExpectAsync(Task.WhenAll(victims.Select(static r => r.Network.DisposeAsync().AsTask())), 60, "a shutdown completes", "the nodes stop");
        await ExpectAsync(Task.WhenAll(victims.Select(static r => r.Orders.SharedInstance.CustomStateMachine!.Completion)), 1, "a shutdown completes", "the forwarders exit"); // they are tables
        await DelayAsync(_script.Milliseconds(0, 2000));
        foreach (var victim in victims)
            await StartAsync(victim.Disk);
    }

    private async Task StartAsync(NodeDisk? disk)
    {
        var address = new IPAddress([10, 7, 0, (byte)++_starts]);
        disk ??= new NodeDisk(this, _starts, _script.Pick(2, 20));
        var network = await StartNodeAsync($"p{_starts}", new NetworkOptions
        {
            Replicas = Replicas,
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. _running.Select(static r => r.Address).Union([address])]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null && !Transports.Links.IsBlocked(address, at.Address)),
            Disk = disk.Mount(isEmpty: false, Time),
        }, []);
        var orders = network.Collections.Table<int, int>("orders", new() { StateMachineSettings = new TableLimits(MaxRetainedCommands: 2) });
        var mails = network.Jobs.WorkQueue<int>("mails", new() { MaxBytes = _queueBytes, Lease = TimeSpan.FromSeconds(2) });
        _running.Add(new Replica(address, disk, network, orders, mails));
        _ = mails.ProcessAsync((job, _) =>
        {
            if (!orders.ContainsKey(job.Value))
                Fail("a handler sees the transaction of its job", $"{address} lacks order {job.Value}");
            return Task.FromResult(_handled.Add(job.Value));
        }, new() { MaxCrashes = 100 });
    }

    private sealed record Replica(IPAddress Address, NodeDisk Disk, Network Network, Table<int, int> Orders, WorkQueue<int> Mails);
}
