using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Groups;
using Mosaik.Jobs;

namespace Mosaik.Bench.Workloads.Jobs;

/// <summary>
/// Measures the managed heap per job on a node with a million waiting jobs, excluding their content and including the retained log.
/// </summary>
internal sealed class BacklogSide(string variant) : IWorkloadSide
{
    private const int Jobs = 1_000_000, PayloadBytes = 256, HeaderBytes = 8;

    public string Name => "mosaik";

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        await using var network = await BenchGroup.StartNodeAsync(new IPEndPoint(IPAddress.Loopback, 0), dataDirectory: null);
        await using var queue = network.Jobs.WorkQueue<string>("backlog", new() { Safety = Safety.Majority(1), MaxBytes = 1L << 30, IsStored = false });
        await queue.When.Online();
        var (payload, before, start) = (new string('x', PayloadBytes - "\"\"".Length), GC.GetTotalMemory(forceFullCollection: true), Stopwatch.GetTimestamp());
        foreach (var batch in Enumerable.Range(0, Jobs).Chunk(1000))
            await Task.WhenAll(batch.Select(i => queue.EnqueueAsync(payload, OptionsOf(i)).AsTask()));
        var perJob = (GC.GetTotalMemory(forceFullCollection: true) - before) / (double)queue.GetStatistics().ConsumerGroups[0].Waiting;
        return new Sample(perJob - PayloadBytes - (variant == "plain" ? 0 : HeaderBytes), "B", IsHigherBetter: false, Jobs, Stopwatch.GetElapsedTime(start).TotalSeconds);
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;

    private JobOptions? OptionsOf(int job) => variant switch
    {
        "keys" => new() { Key = $"{job:x8}" },
        "ids" => new() { Id = $"{job:x8}" },
        _ => null,
    };
}
