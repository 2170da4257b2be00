using Medallion.Threading;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>
/// Three replicas get 100 times the calls that a primitive can serve, in virtual time. Useful work must reach 70% of the capacity, which no
/// lower load can exceed.
/// </summary>
public sealed class OverloadTests : IDisposable
{
    private static readonly TimeSpan Work = TimeSpan.FromMilliseconds(50);

    private readonly SimulatedWorld _world = new(seed: 1);
    private readonly Random _random = new(1);
    private int _served;

    public void Dispose() => _world.Dispose();

    [Theory, Slow]
    [InlineData("lock", 0), InlineData("lock", 12), InlineData("lock", 200)]
    [InlineData("writer", 0), InlineData("writer", 200)]
    [InlineData("semaphore", 0), InlineData("semaphore", 12), InlineData("semaphore", 200)]
    [InlineData("semaphore", 200, 300_000L)] // too slow to replicate every waiter
    public void A_lock_stays_in_use(string kind, int timeoutMs, long? bandwidth = null) => _world.Run(async () =>
    {
        var locks = await StartAsync(static node => new MosaikLockProvider(node));
        _world.Links.Default = _world.Links.Default with { Bandwidth = bandwidth };
        var (timeout, permits, holders) = (TimeSpan.FromMilliseconds(timeoutMs), kind == "semaphore" ? 2 : 1, 0);
        HashSet<long> tokens = [];
        await FloodAsync(locks, permits / Work.TotalSeconds, async provider =>
        {
            await using var handle = (MosaikLockHandle?)await (kind switch
            {
                "lock" => provider.TryAcquireLockAsync("a", timeout),
                "writer" => provider.TryAcquireWriteLockAsync("a", timeout),
                _ => provider.TryAcquireSemaphoreAsync("a", permits, timeout),
            });
            if (handle is null)
                return;
            Assert.True(++holders <= permits && tokens.Add(handle.FencingToken));
            await WorkAsync();
            holders--;
        });
    });

    [Fact, Slow]
    public void A_full_queue_keeps_its_worker_busy() => _world.Run(async () =>
    {
        var options = new WorkQueueOptions { MaxBytes = 64 * 1024, WriteTimeout = 4 * Work };
        var queues = await StartAsync(node => node.Jobs.WorkQueue<string>("jobs", options));
        using var stop = new CancellationTokenSource();
        var worker = queues[0].ProcessAsync((_, _) => WorkAsync(), new WorkerOptions { Concurrency = 1 }, stop.Token);
        var refused = 0;
        await FloodAsync(queues, 1 / Work.TotalSeconds, async queue =>
        {
            try
            {
                await queue.EnqueueAsync(new string('x', 8000));
            }
            catch (MosaikException error) when (error.IsTransient)
            {
                refused++;
            }
        });
        Assert.NotEqual(0, refused);
        stop.Cancel();
        await Task.WhenAny(worker);
    });

    /// <summary>The capacity of one key is a transaction per round trip of the leader.</summary>
    [Fact]
    public void Transactions_on_a_hot_key_keep_committing() => _world.Run(async () =>
    {
        var tables = await StartAsync(static node => node.Collections.Table<int, int>("hot", new CollectionOptions { WriteTimeout = 10 * Work }), Work / 2);
        var refused = 0;
        await FloodAsync(tables, 1 / Work.TotalSeconds, async table =>
        {
            try
            {
                await table.TransactAsync(static t => t.Set(0, t.TryGetValue(0, out var count) ? count + 1 : 1));
                _served++;
            }
            catch (MosaikException error) when (error.IsTransient)
            {
                refused++;
            }
        });
        Assert.NotEqual(0, refused);
    });

    private async Task WorkAsync()
    {
        await _world.DelayAsync(Work);
        _served++;
    }

    private async Task<List<T>> StartAsync<T>(Func<Network, T> open, TimeSpan? latency = null)
    {
        var mean = latency ?? TimeSpan.FromMilliseconds(1);
        _world.Links.Default = _world.Links.Default with { MinLatency = mean / 2, MaxLatency = mean * 1.5 };
        List<T> replicas = [];
        while (replicas.Count < 3)
            replicas.Add(open(await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 })));
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        return replicas;
    }

    /// <summary>Measures the second of two seconds, when the queues have filled and callers are timing out.</summary>
    private async Task FloodAsync<T>(List<T> replicas, double capacityPerSecond, Func<T, Task> call)
    {
        List<Task> calls = [];
        for (var ms = 0; ms < 2000; ms++)
        {
            if (ms == 1000)
                _served = 0;
            for (var i = 0; i < capacityPerSecond * 100 / 1000; i++)
                calls.Add(call(replicas[_random.Next(replicas.Count)]));
            await _world.DelayAsync(TimeSpan.FromMilliseconds(1));
        }

        var served = _served;
        await Task.WhenAll(calls);
        TestContext.Current.TestOutputHelper?.WriteLine($"{served} of {capacityPerSecond} per second");
        Assert.True(served >= 0.7 * capacityPerSecond, $"Only {served} of {capacityPerSecond} calls per second were served.");
    }
}
