using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Jobs;

namespace Mosaik.EndToEnd.Worker;

/// <summary>
/// A replica for the soak, with the safe defaults and a steady load whose live data is bounded. It answers each line on stdin with the number
/// of its operations and the size of its live heap.
/// </summary>
internal static class SoakReplica
{
    private const int Keys = 200, MaxWaitingJobs = 50, MaxLoggedCacheWrites = 65_536;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);
    private static readonly string Note = new('x', 2000);

    public static async Task RunAsync(HostApplicationBuilder builder)
    {
        builder.AddMosaikCluster("soak")
            .AddDatabase<Store>("main", static options => options with { WriteTimeout = Patience })
            .AddWorkQueue<string>("mail", static options => options with { WriteTimeout = Patience })
            .AddWorker<Mailer>().ConfigureWorker(static options => options with { Concurrency = 8 });
        using var host = builder.Build();
        await host.StartAsync();
        var (network, store) = (host.Services.GetRequiredService<Network>(), host.Services.GetRequiredService<Store>());
        var mail = host.Services.GetRequiredService<WorkQueue<string>>();
        await using var cache = network.Collections.Cache<long, string>("pages", new() { MaxBytes = 256 << 10 });
        await using var news = network.Streams.Broadcast<long>("news");
        await using var handler = network.Functions.Serve(new FunctionDefinition<int, int>("double"), static (number, _) => number * 2);
        await store.When.Online();

        // The steady load would need two hours to fill the cache's log of written keys.
        for (var i = 0; i <= MaxLoggedCacheWrites; i++)
            cache.Remove(Random.Shared.NextInt64());
        var operations = 0L;
        await Task.WhenAny(Task.Run(AnswerAsync), WriteAsync(), ListenAsync()).Unwrap();

        async Task AnswerAsync()
        {
            while (await Console.In.ReadLineAsync() is not null)
            {
                GC.Collect();
                GC.WaitForPendingFinalizers();
                Console.WriteLine($"{Volatile.Read(ref operations)} {GC.GetTotalMemory(forceFullCollection: true) - GetFreeQuicBufferBytes(network)}");
            }
        }

        async Task WriteAsync()
        {
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
            while (await timer.WaitForNextTickAsync())
            {
                // On a busy machine, the workers fall behind, and their backlog would look like a leak.
                if (mail.GetStatistics().ConsumerGroups.Any(static group => group.Waiting > MaxWaitingJobs))
                    continue;
                var key = Random.Shared.Next(Keys);
                await store.TransactAsync(t =>
                {
                    t.Set(store.Orders, key, new Order(key % 10, Note));
                    t.Enqueue(mail, Note);
                });

                // The cache retains the values of the last seconds for replay, so large values would make the heap follow the machine's speed.
                cache.Set(Random.Shared.NextInt64(), Note[..100]);
                await news.SendAsync(Interlocked.Increment(ref operations));
            }
        }

        async Task ListenAsync()
        {
            await foreach (var message in news)
                _ = store.Orders.Find((int)(message.Datum % Keys));
        }
    }

    // This pool follows the largest recent burst, so it varies by several megabytes from one minute to the next. BlockPoolTests checks that it shrinks.
    private static int GetFreeQuicBufferBytes(Network network)
    {
        const BindingFlags Flags = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;
        string[] path = ["_transport", "_endpoint", "_driver", "_core", "_settings", "Connection", "Buffers", "_retainedBytes"];
        return (int)path.Aggregate<string, object>(network, static (owner, name) =>
            owner.GetType().GetField(name, Flags)?.GetValue(owner) ?? owner.GetType().GetProperty(name, Flags)?.GetValue(owner)
            ?? throw new MissingMemberException(owner.GetType().Name, name));
    }

    internal sealed record Order(int Customer, string Note);

    internal sealed class Store : Database
    {
        public Store(DatabaseSchema schema) : base(schema)
        {
            Orders = schema.Table<int, Order>("orders");
            _ = schema.Index(Orders, order => order.Customer);
        }

        public Table<int, Order> Orders { get; }
    }

    internal sealed class Mailer(Store store) : IWorker<string>
    {
        public async Task RunAsync(Job<string> job, CancellationToken cancellationToken) =>
            await store.Orders.SetAsync(Keys + Random.Shared.Next(Keys), new Order(0, ""), TimeSpan.FromSeconds(5), cancellationToken);
    }
}
