using System.Diagnostics.Metrics;
using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;

namespace Mosaik.EndToEnd.Worker;

/// <summary>A replica for CapacityTests. It answers each line of stdin (fill, scan, halve, overwrite, heap or used) with one number.</summary>
internal sealed class CapacityReplica(Network node, int valueBytes, int firstId)
{
    private static readonly CollectionOptions Patient = new() { WriteTimeout = TimeSpan.FromMinutes(5) };

    private int _nextId = firstId;

    private int BatchSize => Math.Clamp((2 << 20) / valueBytes, 1, 2000);

    public static async Task RunAsync(HostApplicationBuilder builder, string kinds)
    {
        long used = 0;
        using var listener = new MeterListener { InstrumentPublished = Subscribe };
        listener.SetMeasurementEventCallback<long>((_, bytes, tags, _) => used = tags[^1].Value is "memory" ? bytes : used);
        listener.Start();
        builder.Services.AddMosaik("capacity", OpenNode.Configure);
        using var host = builder.Build();
        await host.StartAsync();
        var replica = new CapacityReplica(host.Services.GetRequiredService<Network>(), builder.Configuration.GetValue<int>("ValueBytes"), builder.Configuration.GetValue<int>("FirstId"));
        var stores = await Task.WhenAll(kinds.Split(',').Select(replica.OpenAsync));
        await using var cache = stores.Length > 1 ? host.Services.GetRequiredService<Network>().Collections.Cache<int, string>("cache") : null;
        while (await Console.In.ReadLineAsync() is { } line)
        {
            Console.WriteLine(line switch
            {
                "fill" => await replica.FillAsync(stores, cache),
                "scan" => (await Task.WhenAll(stores.Select(static store => store.Scan()))).Sum(),
                "halve" => (await Task.WhenAll(stores.Select(static store => store.Halve()))).Sum(),
                "overwrite" => await replica.OverwriteAsync(stores[0]),
                "heap" => GC.GetTotalMemory(forceFullCollection: true),
                "used" => Volatile.Read(ref used),
                _ => throw new InvalidDataException(line),
            });
        }

        static void Subscribe(Instrument instrument, MeterListener listener)
        {
            if (instrument.Name == "mosaik.quota.used")
                listener.EnableMeasurementEvents(instrument);
        }
    }

    /// <summary>Writes until a whole batch is refused, and returns the number of acknowledged writes.</summary>
    private async Task<long> FillAsync(Store[] stores, Cache<int, string>? cache)
    {
        for (long total = 0; ; _nextId += BatchSize)
        {
            var written = (await Task.WhenAll(Enumerable.Range(_nextId, BatchSize).Select(TryWriteAsync))).Sum();
            if (written == 0)
                return total;
            total += written;
        }

        async Task<int> TryWriteAsync(int key)
        {
            try
            {
                await stores[key % stores.Length].Write(key, ValueOf(key));
                if (key % 4 == 0)
                    cache?.Set(key, ValueOf(key));
                return 1;
            }
            catch (Exception error) when (error is QuotaExceededException or WorkQueueFullException)
            {
                return 0;
            }
        }
    }

    /// <summary>Writes to random keys, whose values fill 28% of the heap, until it has written twice the heap. Returns the number of rows.</summary>
    private async Task<long> OverwriteAsync(Store store)
    {
        var valuesPerHeap = (int)(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / valueBytes);
        var (random, rows) = (new Random(1), valuesPerHeap * 28 / 100);
        for (var key = 0; key < rows; key++)
            await store.Write(key, ValueOf(key));
        await Parallel.ForEachAsync(
            Enumerable.Range(0, 2 * valuesPerHeap).Select(_ => random.Next(rows)),
            new ParallelOptions { MaxDegreeOfParallelism = BatchSize },
            async (key, _) => await store.Write(key, ValueOf(key)));
        return rows;
    }

    private async Task<Store> OpenAsync(string kind)
    {
        switch (kind)
        {
            case "table":
                var table = node.Collections.Table<int, string>(kind, Patient);
                return await OfAsync(table, table.Select(static row => row.Value), (id, value) => table.SetAsync(id, value).AsTask(), id => table.RemoveAsync(id).AsTask());
            case "map":
                var map = node.Collections.Map<int, string>(kind, Patient);
                return await OfAsync(map, map.Select(static entry => entry.Value), (id, value) => map.SetAsync(id, value).AsTask(), id => map.RemoveAsync(id).AsTask());
            case "set":
                var set = node.Collections.Set<string>(kind, Patient);
                return await OfAsync(set, set, (_, value) => set.AddAsync(value).AsTask(), id => set.RemoveAsync(ValueOf(id)).AsTask());
            case "vec":
                var vec = node.Collections.Vec<string>(kind, Patient);
                return await OfAsync(vec, vec, (_, value) => vec.PushBackAsync(value).AsTask(), _ => vec.PopFrontAsync().AsTask());
            case "priority":
                var ranked = node.Collections.PriorityQueue<int, int, string>(kind, options: Patient);
                return await OfAsync(ranked, ranked.Select(static entry => entry.Value), (id, value) => ranked.SetAsync(id, id, value).AsTask(), id => ranked.RemoveAsync(id).AsTask());
            default:
                return await OfAsync(node.Jobs.WorkQueue<string>(kind, new() { WriteTimeout = TimeSpan.FromSeconds(20) }));
        }
    }

    private async Task<Store> OfAsync(CollectionReader collection, IEnumerable<string> values, Func<int, string, Task> write, Func<int, Task> remove)
    {
        await collection.When.Online();
        return new(write, ScanAsync, HalveAsync);

        async Task<long> ScanAsync()
        {
            await collection.CatchUpAsync();
            return values.Count(value => IdOf(value) >= 0);
        }

        async Task<long> HalveAsync()
        {
            var ids = values.Take(collection.Count / 2).Select(IdOf).ToList();
            foreach (var batch in ids.Chunk(BatchSize))
                await Task.WhenAll(batch.Select(remove));
            return ids.Count;
        }
    }

    /// <summary>Completed jobs still count in a scan, because the workers do not stop at an exact number.</summary>
    private async Task<Store> OfAsync(WorkQueue<string> queue)
    {
        await queue.When.Online();
        return new((_, value) => queue.EnqueueAsync(value).AsTask(), () => Task.FromResult(Count()), HalveAsync);

        long Count() => queue.GetStatistics().ConsumerGroups.Sum(static group => group.Waiting + group.Running + group.Completed);

        async Task<long> HalveAsync()
        {
            using var stop = new CancellationTokenSource();
            var left = Count() / 2;
            await queue.ProcessAsync(
                (job, _) => IdOf(job.Value) >= 0 && Interlocked.Decrement(ref left) == 0 ? stop.CancelAsync() : Task.CompletedTask,
                new WorkerOptions { Concurrency = Math.Min(BatchSize, 1024) },
                stop.Token);
            return 0;
        }
    }

    private string ValueOf(int id) => id.ToString("D9", CultureInfo.InvariantCulture).PadRight(valueBytes, (char)('a' + (id % 26)));

    private int IdOf(string value) =>
        int.Parse(value.AsSpan(0, 9), CultureInfo.InvariantCulture) is var id && value == ValueOf(id) ? id : throw new InvalidDataException("A value has changed.");

    private sealed record Store(Func<int, string, Task> Write, Func<Task<long>> Scan, Func<Task<long>> Halve);
}
