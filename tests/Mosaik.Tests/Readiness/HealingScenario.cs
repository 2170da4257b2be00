using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;

namespace Mosaik.Tests.Readiness;

/// <summary>One failure of a service with safe defaults. Each scenario injects its failure, and returns when the service has recovered.</summary>
/// <param name="run">Selects the seed, the moment of the failure, and whether the table is idle at that moment.</param>
internal sealed class HealingScenario(int run) : IDisposable
{
    private static readonly int[] Voters = [1, 2, 3], Standbys = [4, 5, 6];

    private readonly ServiceWorld _service = new(seed: 7700 + (ulong)run) { HasVolumes = true };
    private readonly Dictionary<int, Table<int, int>> _tables = [];
    private Task _shutdown = Task.CompletedTask;
    private TimeSpan _startedAt;
    private int _leader, _slowPod;

    private int Follower => (_leader % 3) + 1;

    public void Dispose() => _service.Dispose();

    public TimeSpan Measure(Func<HealingScenario, Task> scenario)
    {
        var elapsed = TimeSpan.Zero;
        _service.World.Run(async () =>
        {
            await StartAsync(Voters);
            await _tables[1].SetAsync(0, 0);
            _leader = Voters.Single(pod => StatusOf(pod).IsLeader);
            await scenario(this);
            elapsed = _service.World.Scheduler.Now - _startedAt;
            await _shutdown;
        });
        return elapsed;
    }

    public void Stop(int pod) => _shutdown = _service.StopAsync(pod);

    public void Isolate(int pod) => _service.Separate([pod], [.. Voters.Except([pod])]);

    public void Kill(int pod)
    {
        ((InMemoryTransport)_service[pod].Local.Endpoint).IsKilled = true;
        PowerOff(pod);
    }

    public void PowerOff(int pod)
    {
        _service.World.Transports.Crash(ServiceWorld.AddressOf(pod));
        _service.VolumeOf(pod).OperationsLeft = 0;
        _service[pod].Abort();
    }

    public async Task FailLeaderAsync(Action<int> fail)
    {
        await InjectAsync(fail, _leader);
        await WriteUntilLeaderChangesAsync(pauseSeconds: 0);
    }

    public async Task SlowDownLeaderAsync()
    {
        await InjectAsync(pod => _slowPod = pod, _leader);
        await WriteUntilLeaderChangesAsync(pauseSeconds: 0.5);
    }

    public async Task HealPartitionAsync()
    {
        await FailLeaderAsync(Isolate);
        await _tables[Follower].SetAsync(2, 2);
        await DelayAsync(86 + (run * 4)); // the connections have timed out, and the runs meet the probes in different phases
        StartClock();
        _service.World.Transports.Links.Heal();
        await UntilAsync(() => _tables[_leader].ContainsKey(2) && _service[_leader].CheckReadiness().IsReady);
    }

    public async Task FailZoneAsync()
    {
        await StartAsync(Standbys);
        await FailLeaderAsync(pod => Array.ForEach([pod, pod + 3], PowerOff));
    }

    public async Task LoseFollowerAsync()
    {
        await StartAsync(Standbys);
        await InjectAsync(PowerOff, Follower);
        await UntilAsync(() => Standbys.Any(pod => StatusOf(pod).IsVoter));
    }

    public async Task RestartAllAsync()
    {
        await InjectAsync(PowerOff, Voters);
        await _service.StopAsync(Voters);
        foreach (var volume in Voters.Select(_service.VolumeOf))
        {
            volume.OperationsLeft = int.MaxValue;
            volume.LosePower();
        }

        StartClock();
        await StartAsync(Voters);
        await _tables[Follower].SetAsync(1, 1);
        Assert.True(_tables[Follower].ContainsKey(0));
    }

    public async Task ReplaceVolumeAsync()
    {
        await InjectAsync(Kill, Follower);
        await _service.StopAsync(Follower);
        await StartAsync(Follower, new FakeDisk(new SimulationRandom(1)));
        await UntilAsync(() => StatusOf(Follower).IsVoter && _service[Follower].CheckReadiness().IsReady);
    }

    public Task FailHandlerAsync(Action<int> fail)
    {
        var function = new FunctionDefinition<int, int>("quote") { Idempotent = true };
        _ = _service[PickPod(2)].Functions.Caller(function).CallAsync(1).AsTask();
        return TakeOverAsync(fail, (pod, work) => _service[pod].Functions.Serve(function, async (_, call) => await work(call.CancellationToken)));
    }

    public async Task KillWorkerAsync()
    {
        var queues = Voters.ToDictionary(static pod => pod, pod => _service[pod].Jobs.WorkQueue<int>("jobs"));
        await queues[1].EnqueueAsync(1);
        await TakeOverAsync(Kill, (pod, work) => _ = queues[pod].ProcessAsync((_, token) => work(token)));
    }

    public async Task FailFactoryAsync()
    {
        var caches = Voters.ToDictionary(static pod => pod, pod => _service[pod].Collections.Cache<int, int>("prices"));
        await DelayAsync(2); // the caches find each other
        await TakeOverAsync(PowerOff, (pod, work) => _ = caches[pod].GetOrAddAsync(1, async (_, token) => await work(token)).AsTask());
    }

    /// <summary>One pod starts work that never completes, and fails. The service has recovered when a second pod starts that work.</summary>
    private async Task TakeOverAsync(Action<int> fail, Action<int, Func<CancellationToken, Task<int>>> offer)
    {
        var (victim, attempts, result) = (PickPod(0), 0, new TaskCompletionSource<int>());
        offer(victim, WorkAsync);
        await UntilAsync(() => attempts == 1);
        offer(PickPod(1), WorkAsync);
        await InjectAsync(fail, victim);
        Assert.Equal(1, attempts);
        await UntilAsync(() => attempts == 2);

        Task<int> WorkAsync(CancellationToken token) => ++attempts == 1 ? result.Task.WaitAsync(token) : Task.FromResult(0);
    }

    private async Task InjectAsync(Action<int> fail, params int[] pods)
    {
        await DelayAsync(8 + (run * 0.43)); // the runs meet the periodic timers in different phases
        if (run % 2 == 0)
            await _tables[Follower].SetAsync(1, 1);
        StartClock();
        Array.ForEach(pods, fail);
    }

    private async Task WriteUntilLeaderChangesAsync(double pauseSeconds)
    {
        for (var term = StatusOf(Follower).Term; StatusOf(Follower).Term == term; await DelayAsync(pauseSeconds))
            await _tables[Follower].SetAsync(1, 1);
    }

    private async Task StartAsync(int[] pods)
    {
        foreach (var pod in pods)
            await StartAsync(pod, _service.VolumeOf(pod));
        await _service.UntilReadyAsync(pods);
    }

    private async Task StartAsync(int pod, FakeDisk volume)
    {
        await _service.StartAsync(pod, options => options with
        {
            Format = Mosaik.Primitives.DatumFormat.Json(),
            ReportsHealth = true,
            Key = "5f1c9be27a40d3866e0b4c71f9a2d85307be6c14a9f3d2708c5e1b6a94d70f32",
            Allow = Allowances.NoPersistence, // the simulated volume has no path
            Name = $"shop-{pod}",
            Host = $"host-{pod}",
            Zone = $"zone-{pod % 3}",
            Discovery = new(),
            LoggerFactory = NullLoggerFactory.Instance,
            Disk = new() { Disk = volume.Root, Latency = () => DelayAsync(pod == _slowPod ? 0.05 : 0.002) },
        });
        _tables[pod] = _service[pod].Collections.Table<int, int>("orders");
    }

    /// <summary>Rotates the roles, so that the leader has each role in some run.</summary>
    private int PickPod(int role) => Voters[(_leader + run + role) % Voters.Length];

    private void StartClock() => _startedAt = _service.World.Scheduler.Now;

    private RaftStatus StatusOf(int pod) => _service[pod].Groups.Drivers.Single().Status.Current.Core;

    private Task DelayAsync(double seconds) => _service.World.DelayAsync(TimeSpan.FromSeconds(seconds));

    private Task UntilAsync(Func<bool> condition) => _service.World.UntilAsync(condition, TimeSpan.FromMinutes(2), "the scenario's next step");
}
