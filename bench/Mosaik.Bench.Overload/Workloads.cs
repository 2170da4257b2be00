using System.Collections.Concurrent;
using System.Threading.RateLimiting;
using Medallion.Threading;
using Mosaik.AspNetCore;
using Mosaik.DistributedLock;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Overload;

internal sealed record Workload(string Name, Load Load, Func<Cluster, Task<Operation>> OpenAsync);

/// <summary>The primitives, and what counts as useful work for each.</summary>
internal static class Workloads
{
    private const int Keys = 1000;
    private const int CallerCount = 500;
    private const int PermitsPerPeriod = 10;

    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Wait = 4 * Period;
    private static readonly int PeriodsPerSecond = (int)(TimeSpan.FromSeconds(1) / Period);
    private static readonly string Value = new('x', 64);

    public static Workload[] All { get; } =
    [
        Held("lock", 1, static locks => locks.TryAcquireLockAsync("a")),
        Held("lock-wait", 1, static locks => locks.TryAcquireLockAsync("a", Wait)),
        Held("semaphore", 4, static locks => locks.TryAcquireSemaphoreAsync("a", 4)),
        Held("semaphore-wait", 4, static locks => locks.TryAcquireSemaphoreAsync("a", 4, Wait)),
        Held("write-lock", 1, static locks => locks.TryAcquireWriteLockAsync("a")),
        Held("write-lock-wait", 1, static locks => locks.TryAcquireWriteLockAsync("a", Wait)),
        Limited("token-bucket", static limits => limits.CreateTokenBucketLimiter(
            "a", new() { TokenLimit = PermitsPerPeriod, TokensPerPeriod = PermitsPerPeriod, ReplenishmentPeriod = Period })),
        Limited("fixed-window", static limits => limits.CreateFixedWindowLimiter("a", new() { PermitLimit = PermitsPerPeriod, Window = Period })),
        Limited("sliding-window", static limits => limits.CreateSlidingWindowLimiter(
            "a", new() { PermitLimit = PermitsPerPeriod, Window = Period, SegmentsPerWindow = 5 })),
        Saturated("read-lock", static node => new MosaikLockProvider(node), static async (locks, _) => await (await locks.AcquireReadLockAsync("a")).DisposeAsync()),
        Saturated("group", static node => node.Groups.Join(GroupKey.FromSecret("overload"), static () => new Counter()), static async (group, _) => await group.ExecuteAsync(Value)),
        Saturated("map", static node => node.Collections.Map<int, string>("a"), static async (map, key) => await map.SetAsync(key, Value)),
        Saturated("table", static node => node.Collections.Table<int, string>("a"), static async (table, key) => await table.SetAsync(key, Value)),
        Saturated("cache", static node => node.Collections.Cache<int, string>("a"), static (cache, key) => cache.SetAsync(key, Value)),
        new("queue", new Callers(CallerCount), OpenQueueAsync),
        new("stream", new Callers(CallerCount), OpenStreamAsync),
    ];

    private static Workload Held(string name, int permits, Func<MosaikLockProvider, ValueTask<IDistributedSynchronizationHandle?>> acquire) =>
        new(name, new Arrivals(permits * PeriodsPerSecond), async cluster =>
        {
            var providers = await cluster.OpenAsync(static node => new MosaikLockProvider(node));
            return async number =>
            {
                await using var handle = await acquire(providers[number % Cluster.Size]);
                if (handle is not null)
                    await Task.Delay(Period);
                return handle is not null;
            };
        });

    private static Workload Limited(string name, Func<MosaikRateLimits, RateLimiter> create) => new(name, new Arrivals(PermitsPerPeriod * PeriodsPerSecond), cluster =>
    {
        var limiters = cluster.Services<MosaikRateLimits>().Select(create).ToList();
        return Task.FromResult<Operation>(async number =>
        {
            using var lease = await limiters[number % Cluster.Size].AcquireAsync();
            return lease.IsAcquired;
        });
    });

    private static Workload Saturated<T>(string name, Func<Network, T> open, Func<T, int, ValueTask> call) => new(name, new Callers(CallerCount), async cluster =>
    {
        var handles = await cluster.OpenAsync(open);
        return async number =>
        {
            await call(handles[number % Cluster.Size], number % Keys);
            return true;
        };
    });

    private static async Task<Operation> OpenQueueAsync(Cluster cluster)
    {
        var (queues, deliveries) = (await cluster.OpenAsync(static node => node.Jobs.WorkQueue<int>("a", new() { IsStored = false })), new Deliveries());
        foreach (var queue in queues)
            cluster.Run(stop => queue.ProcessAsync(async (job, _) => deliveries.Complete(job.Value), new WorkerOptions { Concurrency = 128 }, stop));
        return deliveries.Track(async number => await queues[number % Cluster.Size].EnqueueAsync(number));
    }

    private static async Task<Operation> OpenStreamAsync(Cluster cluster)
    {
        var (nodes, deliveries) = (cluster.Services<Network>(), new Deliveries());
        var producers = nodes.Skip(1).Select(static node => node.Streams.Produce("a", new ProducerOptions<int> { Lagging = LagPolicy.SlowProducer })).ToList();
        cluster.Run(async stop =>
        {
            await foreach (var number in nodes[0].Streams.Consume<int>("a").WithCancellation(stop))
                deliveries.Complete(number);
        });
        foreach (var producer in producers)
            await producer.When.Subscribed();
        return deliveries.Track(number => producers[number % producers.Count].WriteAsync(number));
    }

    /// <summary>A job or a message is useful work only when a consumer has received it.</summary>
    private sealed class Deliveries
    {
        private readonly ConcurrentDictionary<int, TaskCompletionSource<bool>> _latest = new();

        public void Complete(int number) => _latest[number].TrySetResult(true);

        public Operation Track(Func<int, ValueTask> send) => async number =>
        {
            var delivery = _latest[number] = new(TaskCreationOptions.RunContinuationsAsynchronously);
            await send(number);
            return await delivery.Task;
        };
    }

    private sealed class Counter : IStateMachine<string, Unit, long>, ISnapshotable
    {
        private long _count;

        public UniqueId Signature => UniqueId.From("overload counter");

        public IStateSync StateSync => new SnapshotSync(typeof(Counter));

        public void Apply(string command, in ApplyContext context) => _count++;

        public long Query(Unit query) => _count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_count)];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _count = BitConverter.ToInt64(pieces[0].Span);
    }
}
