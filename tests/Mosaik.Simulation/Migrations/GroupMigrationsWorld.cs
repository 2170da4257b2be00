using System.Net;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Migrations;

/// <summary>One run: three replicas migrate a group to another state machine, while a client without a vote keeps sending commands.</summary>
internal sealed class GroupMigrationsWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int Port = 7001, Replicas = 3, SuspendedEvent = 4201;
    private const string Kept = "every acknowledged command is migrated once", Completes = "the migration completes";

    private static readonly GroupKey Key = GroupKey.FromSecret("numbers");
    private static readonly CallOptions Briefly = new() { Timeout = TimeSpan.FromSeconds(4) };

    private readonly List<Pod> _pods = [];
    private readonly List<int> _acknowledged = [];
    private bool _hadSnapshots, _isWriting, _isRolledBack;
    private int _starts, _lastNumber, _lastEvent;

    private RandomSource Script => field ??= RandomOf("script");

    public override void OnEvent(string node, int id) => _lastEvent = id;

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception) && !(_isRolledBack && _lastEvent == SuspendedEvent))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Concat(_pods.Select(static pod => $"\n{pod.Address} {pod.Network.CheckReadiness()}"));

    protected override async Task RunAsync()
    {
        var fault = Script.Pick(FaultKind.Partition, FaultKind.Crash, FaultKind.RollingUpdate);
        _hadSnapshots = Script.OneIn(2);
        Faults.Count(fault);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(5, 25)), 0);
        for (var i = 0; i < Replicas; i++)
            _pods.Add(await StartAsync(new NodeDisk(this, i, 2), isNew: false));
        while (_acknowledged.Count < 5)
            await TryWriteAsync(_pods[0]);
        await UntilAsync(() => _pods.TrueForAll(static pod => pod.Network.CheckReadiness().IsReady), 120, "replicas become ready", "all are ready");
        await MigrateAsync(fault);
        await CheckStateAsync();

        // The old release writes after a rollback, so the new group must not serve its outdated state again.
        for (var i = 0; i < Replicas; i++)
            await UpdateAsync(i, isNew: false);
        await UntilAsync(() => _pods.TrueForAll(static pod => pod.Group is { IsOnline: true, IsSealed: false }), 60, "a rollback unseals the source", "none is sealed");
        if (!await TryWriteAsync(Script.Pick(_pods)))
            Fail("a rollback unseals the source", "a command has failed");
        _isRolledBack = true;
        for (var i = 0; i < Replicas; i++)
            await UpdateAsync(i, isNew: true, waits: false);
        await DelayAsync(TimeSpan.FromSeconds(30));
        if (_pods.Find(static pod => pod.Group.HasBeenOnline || pod.Network.CheckReadiness().IsReady) is { } serving)
            Fail(Kept, $"{serving.Address} serves a state without the command after the rollback");
    }

    private async Task MigrateAsync(FaultKind fault)
    {
        // A client without a vote does not delay the migration, so its commands race with the seal.
        var client = await StartAsync(new NodeDisk(this, 9, 2), isNew: false, GroupRole.Learner);
        _isWriting = true;
        var writes = Spawn("the client", () => WriteAsync(client));
        for (var i = 0; i < Replicas; i++)
            await UpdateAsync(i, isNew: true, waits: i < Replicas - 1);

        await UntilAsync(() => IsSealing(client) || _pods.Exists(static pod => pod.Group.IsOnline), 120, Completes, "the seal starts", TimeSpan.FromMilliseconds(2));
        await DelayAsync(Script.Milliseconds(0, 700));
        var victim = Script.OneIn(3) ? Script.Pick(_pods) : _pods.MinBy(static pod => pod.Network.Local.Id)!; // the smallest id converts
        if (fault == FaultKind.Crash)
        {
            await UpdateAsync(_pods.IndexOf(victim), isNew: true, crashes: true, waits: false);
        }
        else if (fault == FaultKind.Partition)
        {
            Transports.Links.Partition([victim.Address], _pods.Append(client).Where(pod => pod != victim).Select(static pod => pod.Address));
            await DelayAsync(Script.Milliseconds(500, 20_000));
            Transports.Links.Heal();
        }

        await UntilAsync(
            () => _pods.TrueForAll(static pod => pod.Group.When.RosterComplete().IsMet && pod.Group.Voters.Count == Replicas), 180, Completes, "all are voters");
        _isWriting = false;
        await writes;
        await StopAsync(client, crashes: false);
    }

    private static bool IsSealing(Pod client) => client.Group.When.Status.Current.Core.ActiveLevel > 1;

    private async Task WriteAsync(Pod client)
    {
        List<Task> calls = [];
        while (_isWriting)
        {
            calls.Add(TryWriteAsync(client));
            await DelayAsync(IsSealing(client) && !client.Group.IsSealed ? Script.Milliseconds(1, 10) : Script.Milliseconds(20, 200));
        }

        await Task.WhenAll(calls);
    }

    private async Task<bool> TryWriteAsync(Pod pod)
    {
        var number = ++_lastNumber;
        try
        {
            await pod.Group.ExecuteAsync(number, Briefly);
        }
        catch (GroupOfflineException)
        {
            return false;
        }

        Record(0, "acknowledges", number);
        _acknowledged.Add(number);
        return true;
    }

    private async Task CheckStateAsync()
    {
        foreach (var pod in _pods)
        {
            var counts = (await pod.Group.QueryAsync(default)).Result.CountBy(static number => -number).ToDictionary();
            if (_acknowledged.Find(number => !counts.ContainsKey(number)) is > 0 and var lost)
                Fail(Kept, $"{pod.Address} lacks {lost}");
            if (counts.Values.Any(static count => count > 1))
                Fail(Kept, $"{pod.Address} has a command twice");
        }
    }

    private async Task UpdateAsync(int slot, bool isNew, bool crashes = false, bool waits = true)
    {
        Record(slot, isNew ? "gets the new release" : "gets the old release");
        await StopAsync(_pods[slot], crashes);
        var pod = _pods[slot] = await StartAsync(_pods[slot].Disk, isNew);
        await UntilAsync(() => !waits || pod.Network.CheckReadiness().IsReady, 120, "replicas become ready", $"{pod.Address} is ready", TimeSpan.FromMilliseconds(100));
    }

    private Task StopAsync(Pod pod, bool crashes)
    {
        if (crashes)
        {
            Transports.Crash(pod.Address);
            pod.Disk.Crash();
            pod.Network.Abort();
        }

        return ExpectAsync(pod.Network.DisposeAsync().AsTask(), 30, "a shutdown completes", $"{pod.Address} stops");
    }

    private async Task<Pod> StartAsync(NodeDisk disk, bool isNew, GroupRole? role = null)
    {
        var address = new IPAddress([10, 9, 0, (byte)++_starts]);
        var network = await StartNodeAsync($"p{_starts}", new NetworkOptions
        {
            Replicas = Replicas,
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>(
                [.. _pods.Select(static pod => pod.Address).Where(at => Transports.FindTransport(new IPEndPoint(at, Port)) is not null).Union([address])]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null && !Transports.Links.IsBlocked(address, at.Address)),
            Disk = disk.Mount(isEmpty: false, Time),
        }, []);
        var migration = GroupMigration.From(CreateOld, static (Numbers old) => old.State.ConvertAll(static number => -number));
        return new(address, disk, network, isNew
            ? network.Groups.Join(Key, static () => new Numbers("v2", hasSnapshots: true), new() { Migration = migration })
            : network.Groups.Join(Key, CreateOld, new() { Role = role }));

        IStateMachine<int, Unit, int[]> CreateOld() => new Numbers("v1", _hadSnapshots);
    }

    private sealed record Pod(IPAddress Address, NodeDisk Disk, Network Network, Group<int, Unit, int[]> Group);

    [WireName("numbers")]
    private sealed class Numbers(string signature, bool hasSnapshots) : IStateMachine<int, Unit, int[]>, ISnapshotable<List<int>>
    {
        public List<int> State { get; set; } = [];

        public UniqueId Signature => UniqueId.From(signature);

        public IStateSync StateSync => hasSnapshots ? new SnapshotSync(typeof(Numbers)) : new LogReplaySync(typeof(Numbers));

        public void Apply(int command, in ApplyContext context) => State.Add(command);

        public int[] Query(Unit query) => [.. State];
    }
}
