using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Storage.Driver;

namespace Mosaik.Simulation.Backups;

/// <summary>Runs one script with clusters of complete nodes that back up to simulated stores. Each cluster is a list of pods with its own DNS name.</summary>
internal sealed class BackupWorld : NodeWorld
{
    public const string MainUrl = "s3://main", OtherUrl = "s3://other";

    private const int Port = 7001, GroupFailedEvent = 4003, RestoredEvent = 9202;

    private readonly Func<BackupWorld, Task> _script;
    private readonly List<BackupPod> _running = [];
    private int _starts, _lastEvent;
    private bool _startsEarlierRelease;

    public BackupWorld(ulong seed, RunOptions options, Func<BackupWorld, Task> script)
        : base(seed, options)
    {
        (_script, Random) = (script, RandomOf("script"));
        (Store, OtherStore) = (new(Time, RandomOf("store")) { MaxLatencyMs = Random.Pick(5, 40) }, new(Time, RandomOf("other store")));
        (Kind, HasVolumes) = (Random.Pick(Enum.GetValues<ServiceKind>()), Random.OneIn(2));
        Settings = new NetworkOptions { Replicas = 3, Backup = MainUrl, BackupKey = Random.OneIn(2) ? new string('k', 32) : null };
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Random.Pick(2, 10)), 0);
    }

    public RandomSource Random { get; }

    public SimulatedStore Store { get; }

    public SimulatedStore OtherStore { get; }

    public ServiceKind Kind { get; set; }

    public bool HasVolumes { get; set; }

    public bool ExpectsFailedGroup { get; set; }

    /// <summary>The options of the pods that start next.</summary>
    public NetworkOptions Settings { get; set; }

    public BackupLimits Limits { get; set; } = new() { TargetChunkBytes = 64 };

    public TimeSpan Retention { get; set; } = TimeSpan.FromDays(7);

    /// <summary>When each number was submitted, and when it was acknowledged. The number is the index.</summary>
    public List<(DateTimeOffset Submitted, DateTimeOffset? Acknowledged)> Writes { get; } = [];

    /// <summary>The ids of the events that any pod has logged.</summary>
    public HashSet<int> Events { get; } = [];

    /// <summary>The nodes that have logged a completed download, once for each group.</summary>
    public List<string> Restorers { get; } = [];

    public Task PassAsync(double seconds) => DelayAsync(TimeSpan.FromSeconds(seconds));

    /// <summary>Starts a cluster with empty volumes.</summary>
    public async Task<List<BackupPod>> StartClusterAsync(int? count = null)
    {
        List<BackupPod> cluster = [];
        while (cluster.Count < (count ?? Settings.Replicas))
            await StartPodAsync(cluster);
        return cluster;
    }

    public async Task<List<BackupPod>> DeployAsync(int? count = null)
    {
        var cluster = await StartClusterAsync(count);
        await ExpectReadyAsync(cluster);
        return cluster;
    }

    /// <summary>Deploys a cluster that does not answer the challenge of a restore, so that only its uploads reveal it.</summary>
    public async Task<List<BackupPod>> DeployEarlierReleaseAsync()
    {
        _startsEarlierRelease = true;
        var cluster = await DeployAsync();
        _startsEarlierRelease = false;
        return cluster;
    }

    /// <summary>Starts a node that has the current settings, but opens no group.</summary>
    public Task<Network> StartServiceAsync(string name) => StartNodeAsync(name, Settings with { RestoreReplaces = FindReplacedCluster(), AdjustBackup = AdjustBackup }, []);

    public async Task StartPodAsync(List<BackupPod> cluster, NodeDisk? volume = null)
    {
        var (address, disk) = (new IPAddress([10, 8, 0, (byte)++_starts]), volume ?? (HasVolumes ? new NodeDisk(this, _starts, 3) : null));
        Record(_starts, "starts");
        var node = await StartNodeAsync($"n{_starts}", Settings with
        {
            DefaultName = $"n{_starts}",
            RestoreReplaces = FindReplacedCluster(),
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. cluster.Select(static pod => pod.Address).Append(address).Distinct()]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null),
            Disk = disk?.Mount(isEmpty: false, Time) ?? new DiskOverrides(),
            AdjustBackup = AdjustBackup,
        }, []);
        cluster.Add(new BackupPod(node, address, disk, Kind));
        _running.Add(cluster[^1]);
    }

    public Task StopAsync(List<BackupPod> pods, bool crashes)
    {
        foreach (var pod in crashes ? pods : [])
        {
            Faults.Count(FaultKind.Crash);
            Transports.Crash(pod.Address);
            pod.Disk?.Crash();
            pod.Node.Abort();
        }

        _running.RemoveAll(pods.Contains);
        return ExpectAsync(Task.WhenAll(pods.Select(static pod => pod.Node.DisposeAsync().AsTask())), 10, "a shutdown completes", "the pods stop");
    }

    public async Task RestartAsync(List<BackupPod> cluster, List<BackupPod> pods, bool crashes)
    {
        cluster.RemoveAll(pods.Contains);
        await StopAsync(pods, crashes);
        foreach (var pod in pods)
            await StartPodAsync(cluster, pod.Disk);
        await ExpectReadyAsync(cluster);
    }

    public async Task<bool> TryWriteAsync(BackupPod pod)
    {
        var number = Writes.Count;
        Writes.Add((Time.GetUtcNow(), null));
        try
        {
            await pod.Write((uint)number);
            Writes[number] = Writes[number] with { Acknowledged = Time.GetUtcNow() };
            Record(0, "has written", number);
            return true;
        }
        catch (MosaikException error)
        {
            Log($"a write fails: {error.Message}");
            return false;
        }
    }

    /// <summary>Writes some numbers, and returns the resulting state.</summary>
    public async Task<List<uint>> WriteAsync(List<BackupPod> cluster, int count = 5, double interval = 0.4)
    {
        for (var i = 0; i < count; i++)
        {
            await PassAsync(interval);
            var startedAt = Now;
            Require(await TryWriteAsync(cluster[0]) && Now - startedAt < TimeSpan.FromSeconds(0.5), "the store never delays a write", "a write has failed or was slow");
        }

        return cluster[0].Read();
    }

    public void SetRestoreFrom(string url, DateTimeOffset? time = null) =>
        Settings = Settings with { RestoreFrom = time is { } at ? $"{url}@{BackupLocation.FormatTime(at.ToUnixTimeMilliseconds())}" : url };

    /// <summary>Starts a cluster with empty volumes, and checks that no pod is online before a quorum has the expected state.</summary>
    public async Task<List<BackupPod>> RestoreAsync(List<uint> expected, string invariant, int? count = null)
    {
        var cluster = await StartClusterAsync(count);
        await UntilAsync(() => cluster.Exists(static pod => pod.Status.IsOnline), 60, invariant, "the restored group is online", TimeSpan.FromMilliseconds(3));
        Require(2 * cluster.Count(static pod => !pod.Status.LastLogEntry.Index.IsZero) > Settings.Replicas, "no replica is ready before a quorum has the data", "a minority has it");
        await ExpectReadyAsync(cluster);
        RequireState(cluster, expected, invariant);
        return cluster;
    }

    public void RequireState(List<BackupPod> cluster, List<uint> expected, string invariant) => Require(
        cluster.TrueForAll(pod => pod.Read().SequenceEqual(expected)), invariant, $"expected {string.Join(' ', expected)}, found {string.Join(' ', cluster[0].Read())}");

    /// <summary>Starts a cluster with empty volumes, and checks that the cluster stays unready and names the cause.</summary>
    public async Task ExpectRefusalAsync(string cause, string invariant, int? count = null)
    {
        var cluster = await StartClusterAsync(count);
        await PassAsync(12 + 15); // damage is found only during the download, which follows the challenge
        Require(cluster.Exists(pod => pod.IsUnreadyBecause(cause)) && !cluster.Exists(static pod => pod.IsReady || pod.Status.IsOnline), invariant, $"no refusal with '{cause}'");
        await StopAsync(cluster, crashes: false);
    }

    public Task ExpectReadyAsync(List<BackupPod> cluster) => EventuallyAsync(
        () => cluster.TrueForAll(pod => pod.IsReady && pod.Status.IsVoterSetComplete && pod.Status.Committed == cluster[0].Status.Committed), "replicas become ready", "all pods are ready");

    public async Task ExpectBackedUpAsync(List<BackupPod> cluster)
    {
        await PassAsync(0.1);
        await EventuallyAsync(() => cluster.Exists(static pod => pod.IsBackedUp), "the backup catches up", "the leader reports no lag");
    }

    public Task EventuallyAsync(Func<bool> condition, string invariant, string what) => UntilAsync(condition, 150, invariant, what, TimeSpan.FromMilliseconds(230));

    public void Require(bool condition, string invariant, string detail)
    {
        if (!condition)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    public override void OnEvent(string node, int id)
    {
        Events.Add(_lastEvent = id);
        if (id == RestoredEvent)
            Restorers.Add(node);
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception) && !(ExpectsFailedGroup && _lastEvent == GroupFailedEvent && exception is BackupException))
            base.OnError(node, $"{_lastEvent} {message}", exception);
    }

    protected override Task RunAsync() => _script(this);

    protected override string Describe() => $"{_script.Method.Name} {Kind} volumes {HasVolumes}" + string.Concat(_running.Select(static pod => $"\n    {pod}"));

    // The operator names the cluster even if it is running, so that the scripts reach the checks which follow that of the name.
    private string? FindReplacedCluster() => Settings.RestoreFrom is null ? null : LostCluster.FindName((Settings.Backup == MainUrl ? Store : OtherStore).Objects);

    private BackupSettings AdjustBackup(BackupSettings settings) => settings with
    {
        Limits = Limits,
        Retention = Retention,
        StoreFactory = url => url.Host != "main" ? OtherStore : _startsEarlierRelease ? new EarlierReleaseStore(Store) : Store,
    };
}
