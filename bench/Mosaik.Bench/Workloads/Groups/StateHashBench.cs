using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// Measures the slowest write while a node hashes a large state, and during an equally long period without hashing. The node is alone and has
/// no disk, so that nothing else delays a write.
/// </summary>
internal static class StateHashBench
{
    private const int Items = 1 << 20, Rounds = 3;

    private static readonly string Value = new('v', 1024);

    public static async Task<int> RunAsync(string type)
    {
        await using var network = await OpenNode.StartAsync("bench", new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)] });
        var write = Open(network, type);
        foreach (var keys in Enumerable.Range(0, Items).Chunk(512))
            await Task.WhenAll(keys.Select(write));
        for (var round = 1; round <= Rounds; round++)
        {
            var start = Stopwatch.GetTimestamp();
            var hashing = network.Groups.Drivers.Single().VerifyAsync();
            var slowestWriteMs = await MeasureSlowestWriteAsync(write, hashing);
            var elapsed = Stopwatch.GetElapsedTime(start);
            _ = await hashing ?? throw new InvalidOperationException("The state has not been hashed.");
            var withoutHashingMs = await MeasureSlowestWriteAsync(write, Task.Delay(elapsed));
            Console.WriteLine(JsonSerializer.Serialize(new { type, round, elapsed, slowestWriteMs, withoutHashingMs }));
        }

        return 0;
    }

    private static Func<int, Task> Open(Network network, string type)
    {
        switch (type)
        {
            case "map":
                var map = network.Collections.Map<int, string>("bench", new() { Safety = Safety.Majority(1) });
                return async key => await map.SetAsync(key, Value);
            case "table":
                var table = network.Collections.Table<int, string>("bench", new() { Safety = Safety.Majority(1) });
                return async key => await table.SetAsync(key, Value);
            default:
                var queue = network.Jobs.WorkQueue<string>("bench", new() { Safety = Safety.Majority(1), MaxBytes = 4L << 30 });
                return async _ => await queue.EnqueueAsync(Value);
        }
    }

    private static async Task<double> MeasureSlowestWriteAsync(Func<int, Task> write, Task period)
    {
        var slowest = 0.0;
        while (!period.IsCompleted)
        {
            var start = Stopwatch.GetTimestamp();
            await write(Random.Shared.Next(Items));
            slowest = Math.Max(slowest, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            await Task.Delay(2);
        }

        return slowest;
    }
}
