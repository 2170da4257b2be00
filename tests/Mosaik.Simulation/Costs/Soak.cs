using Mosaik.DistributedLock;
using Mosaik.Jobs;

namespace Mosaik.Simulation.Costs;

/// <summary>Runs a mixed load with bounded live data for a simulated day, and checks that the live heap levels off.</summary>
/// <remarks>
/// The load comes in bursts, because batches and quiescent groups need less CPU time. Its rate fills the longest histories, which have
/// 100,000 entries, in about 14 hours.
/// </remarks>
internal sealed class Soak(MeteredCluster cluster)
{
    private const int Hours = 24, FlatHours = 6, HoursPerCensus = 3, WritesPerBurst = 200, JobsPerBurst = 10, LiveKeys = 1000;
    private const double Tolerance = 0.05, MiB = 1 << 20;
    private const long MinReportedBytes = 128 << 10;

    private static readonly TimeSpan BurstInterval = TimeSpan.FromMinutes(5), Lifetime = TimeSpan.FromSeconds(20);

    private readonly List<long> _heap = [];
    private readonly Dictionary<string, long[]> _structures = new(StringComparer.Ordinal);
    private int _lastId, _unhandledJobs, _scheduledRuns;

    public static int Run()
    {
        using var file = File.Create(Path.GetTempFileName(), bufferSize: 0, FileOptions.DeleteOnClose);
        using var store = new OffHeapStore(file);
        using var cluster = new MeteredCluster { HealthReporters = 1 };
        var options = new NetworkOptions { Backup = "file:///backup", AdjustBackup = settings => settings with { StoreFactory = _ => store } };
        return cluster.Run(options, new Soak(cluster).RunAsync);
    }

    private async Task<int> RunAsync()
    {
        var replicas = await Task.WhenAll(cluster.Nodes.Select(OpenAsync));
        Console.WriteLine("hour  heap MiB  disk MiB  CPU s  log KiB of each group on one node");
        for (var hour = 1; hour <= Hours; hour++)
        {
            while (cluster.Now.TotalHours < hour)
                await Task.WhenAll([cluster.DelayAsync(BurstInterval), .. replicas.Select(static burst => burst())]);
            if (_unhandledJobs != 0 || _scheduledRuns < hour || !cluster.Nodes.TrueForAll(static node => node.CheckReadiness().IsReady))
                throw new InvalidOperationException($"The cluster is unhealthy, with {_unhandledJobs} unhandled jobs and {_scheduledRuns} scheduled runs.");
            Sample(hour);
        }

        Console.WriteLine($"\nKiB on all nodes, every {HoursPerCensus} hours");
        foreach (var (owner, sizes) in _structures.Where(static row => row.Value.Max() >= MinReportedBytes).OrderByDescending(static row => row.Value[^1]))
            Console.WriteLine($"{owner,-48}{string.Concat(sizes.Select(static bytes => $"{bytes >> 10,8}"))}");
        var last = _heap[^(FlatHours + 1)..];
        var spread = ((double)last.Max() / last.Min()) - 1;
        var failed = spread > Tolerance ? 1 : 0;
        Console.WriteLine($"{(failed > 0 ? "FAIL" : "ok"),-6}The live heap varies by {spread:P1} in the last {FlatHours} hours. The limit is {Tolerance:P0}.");
        Console.WriteLine($"{1 - failed} passed, {failed} failed");
        return failed;
    }

    private void Sample(int hour)
    {
        HeapCensus.ClearRealTimeCaches();
        GC.Collect();
        _heap.Add(GC.GetGCMemoryInfo(GCKind.FullBlocking).PromotedBytes);
        var logs = cluster.Nodes[0].Groups.Drivers.Select(static driver => $"{driver.Statistics.SharedName} {driver.LogBytes >> 10}");
        Console.WriteLine(
            $"{hour,4}{_heap[^1] / MiB,10:F1}{cluster.DiskBytes / MiB,10:F0}{Environment.CpuUsage.TotalTime.TotalSeconds,7:F0}  {string.Join(", ", logs)}");
        if (hour % HoursPerCensus != 0)
            return;
        foreach (var (owner, bytes) in HeapCensus.Take(cluster.Nodes))
        {
            _structures.TryAdd(owner, new long[Hours / HoursPerCensus]);
            _structures[owner][(hour / HoursPerCensus) - 1] = bytes;
        }
    }

    /// <summary>Opens the data types of one replica, and returns a function that runs one burst of its calls.</summary>
    private async Task<Func<Task>> OpenAsync(Network node)
    {
        var shop = ShopDatabase.Open(node);
        var map = node.Collections.Map<int, int>("stock");
        var cache = node.Collections.Cache<int, Order>("pages");
        var queue = node.Jobs.WorkQueue<bool>("shipping");
        var group = SumMachine.Join(node);
        var locks = new MosaikLockProvider(node);
        await cluster.DelayAsync(BurstInterval);
        _ = queue.ProcessAsync((job, _) => Task.FromResult(job.Value ? _scheduledRuns++ : _unhandledJobs--), new WorkerOptions { Concurrency = 4 });
        await queue.SetScheduleAsync("report", "*/5 * * * *", value: true);
        return () => Task.WhenAll([RunJobsAsync(), .. Enumerable.Range(0, WritesPerBurst).Select(_ => WriteAsync(++_lastId))]);

        async Task WriteAsync(int id)
        {
            await shop.Orders.SetAsync(id, Order.Sample, Lifetime); // leaves a tombstone when it expires
            await map.SetAsync(id, id);
            await map.RemoveAsync(id);
            await group.ExecuteAsync(id);
            await cache.SetAsync(id, Order.Sample, Lifetime);
            await cache.RemoveAsync(-id);
        }

        async Task RunJobsAsync()
        {
            for (var i = 0; i < JobsPerBurst; i++)
            {
                var id = ++_lastId;
                _unhandledJobs += 2;
                await using var held = await locks.CreateLock($"order-{id}").AcquireAsync();
                await queue.EnqueueAsync(value: false, new JobOptions { Id = $"job-{id}", Key = $"key-{id}" });
                await shop.Stock.GetAsync(-(id % LiveKeys));
                await shop.TransactAsync(transaction =>
                {
                    shop.Sell(transaction, -(id % LiveKeys));
                    transaction.Enqueue(queue, false);
                });
            }
        }
    }
}
