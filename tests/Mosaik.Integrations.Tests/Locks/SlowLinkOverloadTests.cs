using Mosaik.Jobs;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>
/// Slow links lower the capacity so far that calls can arrive at 100 times the peak rate, which no benchmark can generate on a fast network.
/// </summary>
[Slow]
public sealed class SlowLinkOverloadTests
{
    /// <summary>Calls complete in batches of megabytes, so a short measurement could see none.</summary>
    private const int Seconds = 60;

    /// <summary>Bounds the memory of the test. It is well above what the replicas may have in flight.</summary>
    private const int MaxPending = 2400;

    private static readonly string Value = new('x', 16_000);

    private int _served;

    [Theory, InlineData("map"), InlineData("table"), InlineData("cache"), InlineData("stream"), InlineData("enqueue"), InlineData("full queue")]
    public void Useful_work_levels_off(string kind)
    {
        var peak = Enumerable.Range(0, 3).Max(i => Measure(kind, 62 << i, seconds: 5));
        var overloaded = Measure(kind, 100 * peak, Seconds);
        TestContext.Current.TestOutputHelper?.WriteLine($"{kind}: {overloaded} of {peak} per second");
        Assert.True(overloaded > 0.7 * peak, $"Only {overloaded} of {peak} calls per second were served.");
    }

    private int Measure(string kind, int rate, int seconds)
    {
        using var world = new SimulatedWorld(seed: 1);
        var served = 0;
        world.Run(async () =>
        {
            List<Func<int, Task>> replicas = [];
            while (replicas.Count < 3)
                replicas.Add(Open(kind, await world.StartAsync("shop", new NetworkOptions { Replicas = 3 })));
            await world.DelayAsync(TimeSpan.FromSeconds(15));
            world.Links.Default = world.Links.Default with { Bandwidth = 1_000_000 };
            List<Task> pending = [];
            var warmUpTicks = seconds * 100 / 3;
            for (int tick = 0, sent = 0; tick < warmUpTicks + (seconds * 100); tick++)
            {
                if (tick == warmUpTicks)
                    _served = 0;
                pending.RemoveAll(static call => call.IsCompleted);
                for (; sent < rate * tick / 100; sent++)
                {
                    if (pending.Count < MaxPending)
                        pending.Add(replicas[sent % 3](sent % 100));
                }

                await world.DelayAsync(TimeSpan.FromMilliseconds(10));
            }

            served = _served / seconds;
        });
        return served;
    }

    private Func<int, Task> Open(string kind, Network node)
    {
        switch (kind)
        {
            case "map":
                return Counted(node.Collections.Map<int, string>("a"), static async (map, key) => await map.SetAsync(key, Value));
            case "table":
                return Counted(node.Collections.Table<int, string>("a"), static async (table, key) => await table.SetAsync(key, Value));
            case "cache":
                return Counted(node.Collections.Cache<int, string>("a"), static async (cache, key) => await cache.SetAsync(key, Value));
            case "stream":
                var producer = node.Streams.Produce("a", new ProducerOptions<string> { Lagging = LagPolicy.SlowProducer });
                _ = ConsumeAsync(node.Streams.Consume<string>("a"));
                return async _ => await producer.WriteAsync(Value);
            case "enqueue":
                return Counted(node.Jobs.WorkQueue<string>("a"), static async (jobs, _) => await jobs.EnqueueAsync(Value));
            default:
                var queue = node.Jobs.WorkQueue<string>("a", new WorkQueueOptions { MaxBytes = 2 << 20 });
                _ = queue.ProcessAsync(async (_, _) => _served++, new WorkerOptions { Concurrency = 8 });
                return async _ => await queue.EnqueueAsync(Value);
        }
    }

    private Func<int, Task> Counted<T>(T handle, Func<T, int, Task> call) => async key =>
    {
        await call(handle, key);
        _served++;
    };

    private async Task ConsumeAsync(Consumer<string> consumer)
    {
        await foreach (var _ in consumer)
            _served++;
    }
}
