using Mosaik.Simulation.Deployments;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Databases;

// The script of the world database/stops. Pods with a long log stop under writes, and their final snapshots meet kills and slow disks.
internal sealed partial class DatabaseNodesWorld
{
    private const string InTime = "a stop ends within its timeout", NothingLost = "a stop loses no write";
    private const int SavesFinalSnapshotEvent = 9477, AbandonsFinalSnapshotEvent = 9478;

    private readonly Dictionary<string, Action> _onFinalSnapshot = [];
    private int _finalSnapshots, _abandonedSnapshots;

    private enum StopFault
    {
        None,
        Kill,
        SlowDisk,
        StuckDisk,
        FullDisk,
    }

    public override void OnEvent(string node, int id)
    {
        _finalSnapshots += id == SavesFinalSnapshotEvent ? 1 : 0;
        _abandonedSnapshots += id == AbandonsFinalSnapshotEvent ? 1 : 0;
        if (id == SavesFinalSnapshotEvent && _onFinalSnapshot.Remove(node, out var inject))
            inject();
    }

    private async Task InterruptStopsAsync()
    {
        var hasBackup = _random.OneIn(3);
        (_hasVolumes, _expectedError) = (true, "disk is full");
        _settings = _settings with { Backup = hasBackup ? Url : null };
        var databases = await DeployAsync(OpenOld);
        Dictionary<int, Customer> acknowledged = [];
        var lastKey = 0;
        await WriteAsync(databases[0], rows: 40, bytes: 8_000);
        for (var round = 0; round < 3; round++)
        {
            await WriteAsync(databases[0], rows: 6, bytes: 4_000);
            var count = _random.OneIn(2) ? _replicas : 1;
            var writing = WriteAsync(databases[^1], rows: 20, bytes: 100);
            await DelayAsync(_random.Milliseconds(1, 100));
            List<Pod> pods = [.. _pods.Take(count)];
            await Task.WhenAll(pods.Select(pod => StopWithFaultAsync(pod, (StopFault)_random.NextBelow(5))));
            await ExpectAsync(writing, 600, Outcome, "the writes return");
            databases.RemoveRange(0, count);
            foreach (var pod in pods)
                databases.Add(OpenOld(await StartAsync(pod.Disk)));
            await CheckRowsAsync();
        }

        Require(_finalSnapshots > 0, Occurs, "no pod has saved a final snapshot");
        if (!hasBackup)
            return;

        // A leader whose log starts after the end of the backup must close that gap. Its final snapshot must not shorten its last upload.
        await WriteAsync(databases[0], rows: 6, bytes: 4_000);
        await Task.WhenAll(_pods.ToList().Select(pod => StopWithFaultAsync(pod, _random.Pick(StopFault.None, StopFault.SlowDisk))));
        _settings = _settings with { RestoreFrom = Url };
        databases = await StartClusterAsync(OpenOld);
        await CheckRowsAsync();

        async Task WriteAsync(OldRelease database, int rows, int bytes)
        {
            for (var i = 0; i < rows; i++)
            {
                var (key, customer) = (++lastKey, new Customer($"{lastKey}", new string('x', bytes)));
                if (await CatchAsync(async () => await database.Customers.SetAsync(key, customer)) is not null)
                    return;
                acknowledged.Add(key, customer);
            }
        }

        async Task CheckRowsAsync()
        {
            await ExpectOnlineAsync(databases);
            foreach (var database in databases)
            {
                var rows = (await database.GetSnapshotAsync()).Of(database.Customers);
                var lost = acknowledged.Where(row => rows.Find(row.Key)?.Value != row.Value).Select(static row => row.Key).Order().ToList();
                Require(lost.Count == 0, NothingLost, $"the rows {string.Join(' ', lost)} are missing");
            }
        }
    }

    private async Task StopWithFaultAsync(Pod pod, StopFault fault)
    {
        var (disk, name) = (pod.Disk!, $"n{pod.Address.GetAddressBytes()[^1]}"); // this script has volumes
        var stall = new Completion(Scheduler);
        var killing = Task.CompletedTask;
        _onFinalSnapshot[name] = () =>
        {
            disk.Latency = fault == StopFault.SlowDisk ? _random.Milliseconds(100, 4_000) : TimeSpan.FromMilliseconds(10);
            disk.StalledUntil = fault == StopFault.StuckDisk ? stall : null;
            if (fault == StopFault.FullDisk)
                disk.Fill();
            if (fault == StopFault.Kill)
                killing = Spawn("a kill", KillAsync);
        };
        await DelayAsync(_random.Milliseconds(1, 50));
        var (startedAt, timeout) = (Now, _settings.ShutdownTimeout);
        if (_random.OneIn(2)) // as in a host
        {
            timeout = _random.Milliseconds(5_000, 28_000);
            pod.Node.SetHostTimeout(timeout, mayBorrow: true);
        }

        await StopAsync(pod, crashes: false);
        Require(Now - startedAt <= timeout, InTime, $"{name} with the fault {fault} needed {Now - startedAt} of {timeout}");
        _onFinalSnapshot.Remove(name);
        await killing;
        if (fault is StopFault.SlowDisk or StopFault.StuckDisk)
            disk.Crash(); // the process exits, although a disk operation may still be running
        stall.TrySetResult();
        await PassAsync(5);
        (disk.Latency, disk.StalledUntil) = (null, null);
        disk.Free();

        async Task KillAsync()
        {
            await DelayAsync(_random.Milliseconds(1, 40));
            Faults.Count(FaultKind.Crash);
            Transports.Crash(pod.Address);
            disk.Crash();
            disk.Disk.OperationsLeft = _random.NextBelow(20); // reaches every operation of a checkpoint
            pod.Node.Abort();
        }
    }

    internal sealed class StopsKind : IWorld
    {
        public string Name => "database/stops";

        public int Plan => 1;

        public string Summary => "1 or 3 complete nodes save a snapshot before they stop, with kills and slow, stuck or full disks";

        public int SeedsAmongAll(int seeds) => (seeds + 11) / 12;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new DatabaseNodesWorld(seed, options, stops: true);
            return world.Run(seed) with { Notes = [world._abandonedSnapshots > 0 ? "a snapshot was abandoned" : "no snapshot was abandoned"] };
        }
    }
}
