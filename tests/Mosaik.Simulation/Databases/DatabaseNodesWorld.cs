using System.Net;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Backups;
using Mosaik.Simulation.Deployments;
using Mosaik.Storage.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Simulation.Databases;

/// <summary>Runs one script on a database of complete nodes, through the public API. Consecutive seeds run the scripts in turn. This part has the pods.</summary>
internal sealed partial class DatabaseNodesWorld : NodeWorld
{
    private const string DatabaseName = "main", Occurs = "every situation occurs", Outcome = "a caller learns the true outcome", Ready = "a release becomes ready";
    private const int Port = 7001, MaxTombstones = 8;

    private readonly RandomSource _random;
    private readonly Func<Task> _script;
    private readonly SimulatedStore _store;
    private readonly CollectionOptions _options = new() { StateMachineSettings = new TableLimits(MaxTombstones, MaxSweepRows: 1, MaxFeedChanges: 16) };
    private readonly List<Pod> _pods = [];
    private readonly int _replicas;
    private NetworkOptions _settings = new();
    private string? _expectedError;
    private bool _hasVolumes;
    private int _starts;

    private DatabaseNodesWorld(ulong seed, RunOptions options, bool rollsBack = false, bool takesTurns = false, bool stops = false)
        : base(seed, options)
    {
        Func<Task>[] scripts = [RefuseWritesAsync, RaceAsync, RollOutAsync, FillQuotaAsync, RestoreBeforeTableAsync, RestoreWithinCopyAsync, DisturbNeighborAsync];
        (_script, _random) = (rollsBack ? RollBackAsync : scripts[seed % (ulong)scripts.Length], RandomOf("script"));
        if (takesTurns)
            _script = TakeTurnsAsync;
        if (stops)
            _script = InterruptStopsAsync;
        _store = new(Time, RandomOf("store")) { MaxLatencyMs = 5 };
        _replicas = takesTurns || _random.OneIn(stops ? 2 : 4) ? 3 : 1;
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(_random.Pick(2, 10)), 0);
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception) && (_expectedError is null || !message.Contains(_expectedError, StringComparison.Ordinal)))
            base.OnError(node, message, exception);
    }

    protected override Task RunAsync() => _script();

    protected override string Describe() => $"{_script.Method.Name}, {_replicas} replicas" + string.Concat(_pods.Select(static pod => $"\n    {pod.Address} {pod.Node.CheckReadiness()}"));

    private static async Task<MosaikException?> CatchAsync(Func<Task> call)
    {
        try
        {
            await call();
            return null;
        }
        catch (MosaikException error)
        {
            return error;
        }
    }

    private void Require(bool condition, string invariant, string detail)
    {
        Record(0, invariant);
        if (!condition)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    private Task PassAsync(double seconds) => DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task EventuallyAsync(Func<bool> condition, string invariant, string what) => UntilAsync(condition, 90, invariant, what, TimeSpan.FromMilliseconds(70));

    private Task ExpectReadyAsync() => EventuallyAsync(
        () => _pods.TrueForAll(static pod => pod.Node.Groups.Drivers.All(static driver => driver.Status.Current is { IsOnline: true, IsVoterSetComplete: true })
            && pod.Node.CheckReadiness().IsReady),
        Ready, "all pods are ready");

    private OldRelease OpenOld(Pod pod) => pod.Node.Collections.Database(DatabaseName, static schema => new OldRelease(schema), _options);

    private NewRelease OpenNew(Pod pod) => pod.Node.Collections.Database(DatabaseName, static schema => new NewRelease(schema), _options);

    private async Task<List<T>> StartClusterAsync<T>(Func<Pod, T> open)
    {
        List<T> handles = [];
        while (_pods.Count < _replicas)
            handles.Add(open(await StartAsync()));
        return handles;
    }

    private async Task<List<T>> DeployAsync<T>(Func<Pod, T> open)
        where T : Database
    {
        var databases = await StartClusterAsync(open);
        await ExpectOnlineAsync(databases);
        return databases;
    }

    private async Task ExpectOnlineAsync(params IReadOnlyList<Database> databases)
    {
        await EventuallyAsync(() => databases.All(static database => database.When.Online().IsMet), Ready, "the schema is usable");
        await ExpectReadyAsync();
    }

    private async Task<Pod> StartAsync(NodeDisk? disk = null)
    {
        var address = new IPAddress([10, 9, 0, (byte)++_starts]);
        disk ??= _hasVolumes ? new NodeDisk(this, _starts, slowestFlush: 3) : null;
        var node = await StartNodeAsync($"n{_starts}", _settings with
        {
            Replicas = _replicas,
            DefaultName = $"n{_starts}",
            RestoreReplaces = _settings.RestoreFrom is null ? null : LostCluster.FindName(_store.Objects),
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. _pods.Select(static pod => pod.Address).Union([address])]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null),
            Disk = disk?.Mount(isEmpty: false, Time) ?? new DiskOverrides(),
            AdjustBackup = settings => settings with { StoreFactory = _ => _store },
        }, []);
        _pods.Add(new Pod(node, address, disk));
        return _pods[^1];
    }

    private Task StopAsync(Pod pod, bool crashes)
    {
        _pods.Remove(pod);
        Faults.Count(crashes ? FaultKind.Crash : FaultKind.Leave);
        if (crashes)
        {
            Transports.Crash(pod.Address);
            pod.Disk?.Crash();
            pod.Node.Abort();
        }

        return ExpectAsync(pod.Node.DisposeAsync().AsTask(), 60, "a shutdown completes", "the pod stops");
    }

    private async Task<Pod> RestartAsync(Pod pod)
    {
        await StopAsync(pod, crashes: _random.OneIn(3));
        return await StartAsync(pod.Disk);
    }

    /// <summary>Checks that a snapshot has both halves of every transfer and no other row, and returns the number of transfers.</summary>
    private int CountTransfers(OldRelease database, DatabaseSnapshot snapshot)
    {
        var (credits, debits) = (snapshot.Of(database.Credits), snapshot.Of(database.Debits));
        var (credit, debit) = (credits.Sum(static row => row.Value), debits.Sum(static row => row.Value));
        Require(credit == -debit && credits.Count <= 1 && debits.Count <= 1, "transactions are atomic", $"a snapshot has the credit {credit} and the debit {debit}");
        return credit;
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "database/nodes";

        public int Plan => 1;

        public string Summary => "1 or 3 complete nodes with a database: refused writes, hot rows, rollouts, a full quota, restores and busy neighbors";

        public int SeedsAmongAll(int seeds) => (seeds + 5) / 6;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new DatabaseNodesWorld(seed, options);
            return world.Run(seed) with { Notes = [world._script.Method.Name] };
        }
    }

    private sealed record Pod(Network Node, IPAddress Address, NodeDisk? Disk)
    {
        public bool Reports(string code, string cause) =>
            Node.Local.Findings.GetFindings().Any(finding => finding.Code == code && finding.Cause.Contains(cause, StringComparison.Ordinal));
    }
}
