using System.Net;
using Mosaik.Jobs;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Deployments;

/// <summary>
/// Watches the service as <c>mosaik status</c> does, and keeps testing every pod with a write, a current read and a job. A test must not
/// fail while the status is healthy, except during the time that the detection of a new fault takes.
/// </summary>
internal sealed class HealthOracle(DeploymentsWorld world)
{
    public static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(15), TestTimeout = TimeSpan.FromSeconds(3), HungJobTime = TimeSpan.FromSeconds(10);

    private readonly Dictionary<int, TaskCompletionSource> _jobs = [];
    private Watcher? _watcher;
    private TimeSpan _problemSeenAt;

    /// <summary>The work that every job handler does.</summary>
    public Func<CancellationToken, Task> Work { get; set; } = static _ => Task.CompletedTask;

    public HealthAssessment? Health => _watcher?.Overview.Health;

    /// <summary>The number of tests that have succeeded while the status was healthy.</summary>
    public int Confirmations { get; private set; }

    public int Failures { get; private set; }

    public async Task WatchAsync()
    {
        var observer = await world.StartNodeAsync("observer", new NetworkOptions
        {
            BindAddresses = [new IPEndPoint(new IPAddress([10, 6, 0, 1]), Pod.Port)],
            Peers = [$"dns:service:{Pod.Port}"],
            HostLookup = (_, _) => Task.FromResult(world.Cluster.Addresses()),
            Discovery = new() { IsObserver = true },
        }, []);
        await using var watcher = _watcher = observer.Monitor.CreateWatcher(new WatchSettings { Interval = TimeSpan.FromSeconds(1), MaxRefreshInterval = TimeSpan.FromSeconds(1) });
        while (!world.IsStopping)
        {
            // The CLI does not report an incomplete view as healthy.
            if (await watcher.WaitForNextAsync(default) is not { IsSettled: true, Health.Level: Level.Healthy })
                _problemSeenAt = world.Now;
        }
    }

    /// <summary>Starts a worker and the tests on a pod's new process.</summary>
    public void Attach(Pod pod, Network network)
    {
        var queue = network.Jobs.WorkQueue<int>("tests");
        _ = queue.ProcessAsync(
            async (job, cancellationToken) =>
            {
                await Work(cancellationToken);
                _jobs[job.Value].TrySetResult();
            },
            new WorkerOptions { Concurrency = 4, MaxAttempts = 1000, MaxCrashes = 1000, MaxRetryDelay = TimeSpan.FromSeconds(5) });
        _ = world.Spawn("the health tests", () => KeepTestingAsync(pod, network, queue));
    }

    private async Task KeepTestingAsync(Pod pod, Network network, WorkQueue<int> queue)
    {
        TimeSpan? failingSince = null;
        while (!world.IsStopping && IsRunning())
        {
            var startedAt = world.Now;
            var error = await TestAsync(pod, queue);
            await world.DelayAsync(TimeSpan.FromSeconds(2));
            failingSince = error is null ? null : failingSince ?? startedAt;
            Failures += error is null ? 0 : 1;
            if (_problemSeenAt >= startedAt || !IsRunning())
                continue;
            if (error is null)
                Confirmations++;
            else if (startedAt - failingSince >= DetectionTime)
                world.FailWithState("healthy implies success", $"the status is healthy, but on {pod.Name} {error}");
        }

        bool IsRunning() => pod.Network == network && !pod.IsTerminating;
    }

    /// <summary>Returns a description of the first failure, or null.</summary>
    private async Task<string?> TestAsync(Pod pod, WorkQueue<int> queue)
    {
        var step = "";
        try
        {
            foreach (var replica in pod.Replicas)
            {
                step = $"a write to {replica}";
                if (await world.Clients.TryWriteAsync(pod, replica).WaitAsync(TestTimeout, world.Time) is { } error)
                    return $"{step} fails: {error.Message}";
                step = $"a current read of {replica}";
                await replica.ReadCurrentAsync().WaitAsync(TestTimeout, world.Time);
            }

            step = "a job";
            var number = _jobs.Count;
            _jobs[number] = new TaskCompletionSource();
            await queue.EnqueueAsync(number).AsTask().WaitAsync(TestTimeout, world.Time);
            await _jobs[number].Task.WaitAsync(TestTimeout, world.Time);
            return null;
        }
        catch (Exception error) when (error is MosaikException or TimeoutException or ObjectDisposedException)
        {
            return $"{step} fails: {error.Message}";
        }
    }
}
