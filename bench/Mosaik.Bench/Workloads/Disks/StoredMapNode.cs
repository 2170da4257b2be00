using System.Diagnostics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Collections;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>
/// The only member of a persistent map. <see cref="NodeStart.Address"/> carries the data directory, and <see cref="NodeStart.Concurrency"/>
/// the number of entries.
/// </summary>
internal sealed class StoredMapNode : INodeRole
{
    public const string Role = "stored-map", Fill = "fill";

    private const int ValueBytes = 100;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(50);

    private NodeStart _start = new("", "", 0, 0);

    public Task<NodeReady> StartAsync(NodeStart start) => Task.FromResult(new NodeReady((_start = start).Address, ""));

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var (entries, heap, meter, began) = (_start.Concurrency, GC.GetTotalMemory(forceFullCollection: true), new ResourceMeter(), Stopwatch.GetTimestamp());
        await using var network = await OpenNode.StartAsync(
            "bench", new NetworkOptions { DataDirectory = _start.Address, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        var map = network.Collections.Map<ulong, byte[]>("bench", new CollectionOptions { Safety = Safety.Majority(1) });
        if (_start.Variant == Fill)
        {
            await FillAsync(map, entries);
            return MeasureResult.Empty;
        }

        using var deadline = new CancellationTokenSource(WaitTimeout);
        for (var updated = map.When.Updated(); map.Count < entries; updated = map.When.Updated())
            await updated.WaitAsync(deadline.Token);
        var (readable, resources) = (Stopwatch.GetElapsedTime(began), meter.Stop());
        await map.When.Online().WaitAsync(deadline.Token);
        return new MeasureResult(entries, readable.TotalSeconds, resources, null)
        {
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["msUntilWritable"] = Stopwatch.GetElapsedTime(began).TotalMilliseconds,
                ["heapBytesPerEntry"] = (double)(GC.GetTotalMemory(forceFullCollection: true) - heap) / entries,
            },
        };
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    public static async Task FillAsync(Map<ulong, byte[]> map, int entries)
    {
        await map.When.Online().WaitAsync().AsTask().WaitAsync(WaitTimeout);
        foreach (var indexes in Enumerable.Range(0, entries).Chunk(Keys.BatchSize))
            await map.SetManyAsync(indexes.Select(static index => KeyValuePair.Create(Keys.At((ulong)index), new byte[ValueBytes])));
    }
}
