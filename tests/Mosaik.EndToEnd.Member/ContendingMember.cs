using System.Net;
using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Member;

/// <summary>
/// One of three durable replicas whose callers contend for a sequence and two counters. It prints <c>ack ID</c> for each order. The callers stop
/// on SIGTERM, or when the file <c>stop</c> appears beside the data directory. The replica then checks its rows and prints <c>stopped</c>.
/// </summary>
internal static class ContendingMember
{
    public static async Task RunAsync(string name, string directory, string[] peers)
    {
        var terminated = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var signal = PosixSignalRegistration.Create(PosixSignal.SIGTERM, context =>
        {
            context.Cancel = true;
            terminated.TrySetResult();
        });
        await using var network = await OpenNode.StartAsync("contention", new NetworkOptions
        {
            SecretKey = SecretKey.FromText(name),
            DataDirectory = directory,
            Replicas = 3,
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Peers = [.. peers],
        });
        Console.WriteLine($"address {network.Local.Address}");
        var shop = network.Collections.Database("shop", static schema => new Shop(schema), new() { WriteTimeout = TimeSpan.FromHours(1) });
        await shop.When.Online();
        await Task.WhenAll(Enumerable.Range(0, 8).Select(async caller =>
        {
            while (!terminated.Task.IsCompleted && !File.Exists(Path.Combine(directory, "..", "stop")))
                Console.WriteLine($"ack {await shop.TransactAsync(t => shop.Sell(t, caller))}");
        }));

        var snapshot = await shop.GetSnapshotAsync();
        if (snapshot.Of(shop.Sales).Sum(static row => row.Value) != snapshot.Of(shop.Orders).Count)
            throw new InvalidDataException("The counters differ from the number of orders.");
        Console.WriteLine("stopped");
        await terminated.Task;
    }

    private sealed class Shop : Database
    {
        private readonly Table<(long, int), int> _carts;
        private readonly TableSequence _ids;

        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Sales = schema.Table<int, int>("sales");
            Orders = schema.Table<long, int>("orders");
            _carts = schema.Table<(long, int), int>("carts");
            _ids = schema.Sequence(Orders);
        }

        public Table<int, int> Sales { get; }

        public Table<long, int> Orders { get; }

        public long Sell(DatabaseTransaction t, int caller)
        {
            var (id, product) = (t.Next(_ids), caller % 2);
            t.Set(Orders, id, product);
            t.Set(Sales, product, (t.Find(Sales, product)?.Value ?? 0) + 1);
            if (caller == 0)
                t.RemoveStartingWith(_carts, id - 1);
            else
                t.Set(_carts, (id, product), 1);
            return id;
        }
    }
}
