using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>
/// Benchmark T3: measures how late a burst of expired rows is removed. A first burst warms up the JIT, and is reported separately.
/// </summary>
internal sealed class ExpirySide : IWorkloadSide
{
    private NodeProcess[] _nodes = [];

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        var addresses = ClusterSide.FreeAddresses(3);
        _nodes = Array.ConvertAll(addresses, static _ => NodeProcess.Launch("table-expiry", core: null));
        await Task.WhenAll(_nodes.Select((node, i) => node.StartAsync(new NodeStart(addresses[i], string.Join(' ', addresses), 1, 0))));
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var (cold, warm) = (await _nodes[^1].MeasureAsync(new MeasureRequest(0, 1, 0)), await _nodes[^1].MeasureAsync(new MeasureRequest(0, 1, 0)));
        return new Sample(warm.Seconds * 1000, "ms", IsHigherBetter: false, warm.Operations, warm.Seconds)
        {
            Details = new Dictionary<string, double>(warm.Details!, StringComparer.Ordinal) // the role reports them
            {
                ["coldLagMs"] = cold.Seconds * 1000,
                ["coldSlowestWriteMs"] = cold.Details!["slowestWriteMs"], // the role reports them
            },
        };
    }

    public async ValueTask StopAsync() => await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
}

/// <summary>A member in T3. It lets rows expire in a random order within one second, and times a write every few milliseconds until they are gone.</summary>
internal sealed class ExpiryMember : INodeRole
{
    private const int Rows = 100_000;

    private BenchTable? _member;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        _member = await BenchTable.OpenAsync(IPEndPoint.Parse(start.Address), [.. start.Key.Split(' ').Select(IPEndPoint.Parse)]);
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var member = _member ?? throw new InvalidOperationException("The table has not been opened.");
        var (first, meter, writes) = (DateTimeOffset.UtcNow.AddSeconds(6), new ResourceMeter(), new List<double>());
        await member.FillAsync(Rows, () => RowLifetime.Until(first.AddMilliseconds(Random.Shared.Next(1001))));
        if (DateTimeOffset.UtcNow > first)
            throw new TimeoutException("Rows expired before all of them were written.");
        var longestPause = 0.0;
        while (member.Table.StartingWith("row/").Count > 0)
        {
            var (start, paused) = (Stopwatch.GetTimestamp(), GC.GetTotalPauseDuration());
            await member.Table.SetAsync("other", BenchTable.Value);
            if (DateTimeOffset.UtcNow > first)
            {
                writes.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
                longestPause = Math.Max(longestPause, (GC.GetTotalPauseDuration() - paused).TotalMilliseconds);
            }

            await Task.Delay(2);
        }

        writes.Sort();
        return new MeasureResult(Rows, (DateTimeOffset.UtcNow - first.AddSeconds(1)).TotalSeconds, meter.Stop(), null)
        {
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["medianWriteMs"] = writes[writes.Count / 2],
                ["slowestWriteMs"] = writes[^1],
                ["longestGcPauseMs"] = longestPause,
            },
        };
    }

    public ValueTask DisposeAsync() => _member?.DisposeAsync() ?? ValueTask.CompletedTask;
}
