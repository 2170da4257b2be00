// A program of a user that is published as a native one: what is found by reflection alone is missing there, and shows only when
// the program runs. Streams of nested types, criteria over an enum, a shared subscription with a key, a group whose commands are classes
// of one family, a typed state, an outbox, a JSON map, functions and a database.
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Runtime.CompilerServices;
using Mosaik;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Native;
using Mosaik.Primitives;
using Mosaik.Streams;

var options = new NetworkOptions { RustCompatible = true, Allow = Allowances.NoPeers | Allowances.EarlyReads, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
await using var shop = await Network.StartAsync("native", options);
var started = DateTime.Now - Process.GetCurrentProcess().StartTime;
await using var store = await Network.StartAsync("native", options);
await store.SyncWithAsync(shop.Local.Address);

await using var orders = shop.Streams.Produce<Order>();
await using var bought = store.Streams.Consume(new ConsumerOptions<Order>
{
    Criteria = Criteria.Default.WhereEqual((Order o) => o.Kind, OrderKind.Buy),
});
await orders.When.Subscribed();
await orders.WriteAsync(new Order(1, OrderKind.Sell, "not wanted", [], null, []));
await orders.WriteAsync(new Order(2, OrderKind.Buy, "ä€😀", [new("x", 3), new("y", -4)], DateTimeOffset.UnixEpoch, new() { ["k"] = [1, 2] }));
var order = await bought.ReadAsync();
var isOrderRight = order is { Id: 2, Name: "ä€😀", Lines: [_, { Count: -4 }], At: not null } && order.More["k"] is [1, 2];
var isSharingRight = await IsSharedByKeyAsync();

await using var group = shop.Groups.Join(GroupKey.Generate(), new SumMachine());
await group.When.Online();
await group.ExecuteAsync(new SumCommand.Add(40));
await group.ExecuteAsync(new SumCommand.Twice());
var sum = await group.QueryAsync(default, Consistency.Strong);

var (basketKey, basketOptions) = (GroupKey.Generate(), new GroupOptions { Format = DatumFormat.Json(NativeJson.Default) });
await using var basket = shop.Groups.Join(basketKey, static () => new BasketMachine(), basketOptions);
await basket.When.Online();
await basket.ExecuteAsync(new OrderLine("x", 2));
await using var lateBasket = store.Groups.Join(basketKey, static () => new BasketMachine(), basketOptions);
await lateBasket.When.Online();
var isBasketRight = await lateBasket.QueryAsync("x", Consistency.Strong) == 3;

await using var lines = shop.Collections.Map<string, OrderLine>("lines", new() { Format = DatumFormat.Json(NativeJson.Default) });
await lines.SetAsync("first", new("x", 3));
await lines.UpdateAsync("first", static line => line! with { Count = line.Count + 1 });
var isLineRight = (await lines.GetAsync("first")).Value is { Count: 4 };
var areRowsRight = await IsKeptAsync(Guid.NewGuid()) && await IsKeptAsync(DateOnly.MaxValue) && await IsKeptAsync(OrderKind.Sell)
    && await IsKeptAsync(("a", OrderKind.Sell, Guid.NewGuid()));
var areCallsRight = await IsCalledAsync(DatumFormat.Postcard, order) && await IsCalledAsync(DatumFormat.Json(NativeJson.Default), order.Lines[0]);

var isJobRight = await IsPublishedAsync(new("x", 4));

await using var corpus = shop.Collections.Database(
    "corpus", static schema => new IndexCorpus(schema, DatumFormat.Json(IndexCorpus.Json.Default)), new() { Safety = Safety.Majority(1) });
var indexFaults = await corpus.FindFaultsAsync();
Array.ForEach(indexFaults, static index => Console.WriteLine($"wrong answer from {index}"));

Console.WriteLine($"{(RuntimeFeature.IsDynamicCodeSupported ? "with the runtime" : "native")}: received {order}, the sum is {sum}");
Console.WriteLine($"the first node ran {started.TotalMilliseconds:F0} ms after the start of the process");
return isOrderRight && isSharingRight && isBasketRight && isLineRight && areRowsRight && areCallsRight && isJobRight && indexFaults is [] && sum == 80 ? 0 : 1;

// A key that cannot be read or encoded would send all orders to one member, so both members must get some.
async Task<bool> IsSharedByKeyAsync()
{
    using var stop = new CancellationTokenSource();
    var handled = new ConcurrentQueue<(Network Member, Order Order)>();
    await using var shared = shop.Streams.Produce<Order>("shared");
    var members = Task.WhenAll(ProcessAsync(shop), ProcessAsync(store));
    await shared.When.Subscribed().AtLeast(2);
    for (var id = 0; id < 200; id++)
        await shared.WriteAsync(new Order(id, OrderKind.Buy, $"customer {id % 50}", [], null, []));
    await shared.FlushAsync();
    await stop.CancelAsync();
    await members;
    return handled.Count == 200 && handled.DistinctBy(static item => item.Member).Count() == 2
        && handled.DistinctBy(static item => (item.Member, item.Order.Name)).Count() == 50;

    Task ProcessAsync(Network member) => member.Streams.ProcessAsync<Order>(
        "shared",
        (message, _) =>
        {
            handled.Enqueue((member, message.Value));
            return Task.CompletedTask;
        },
        new() { Name = "packers", Key = o => o.Name },
        stop.Token);
}

async Task<bool> IsCalledAsync<T>(DatumFormat format, T value)
{
    var echo = new FunctionDefinition<T, T>($"echo.{format}") { Format = format };
    var refuse = new FunctionDefinition<T, ValueTuple, T>($"refuse.{format}") { Format = format };
    await using var echoHandler = shop.Functions.Serve(echo, static (request, _) => request);
    await using var refuseHandler = shop.Functions.Serve(refuse, static (request, _) => throw new FunctionException<T>(request));
    try
    {
        await store.Functions.Caller(refuse).CallAsync(await store.Functions.Caller(echo).CallAsync(value));
        return false;
    }
    catch (FunctionException<T> refusal)
    {
        return $"{refusal.Error}" == $"{value}";
    }
}

async Task<bool> IsPublishedAsync(OrderLine line)
{
    var (safety, format) = (Safety.Majority(1), DatumFormat.Json(NativeJson.Default));
    var received = new TaskCompletionSource<OrderLine>(TaskCreationOptions.RunContinuationsAsynchronously);
    await using var queue = shop.Jobs.WorkQueue<OrderLine>("picking", new() { Safety = safety, Format = format, IsStored = false });
    await using var publisher = shop.Groups.Join(GroupKey.Generate(), new LinePublisher(), new GroupOptions { Safety = safety, Format = format });
    _ = queue.ProcessAsync((job, _) => Task.FromResult(received.TrySetResult(job.Value)));
    await publisher.ExecuteAsync(line, new CallOptions());
    return await received.Task == line;
}

async Task<bool> IsKeptAsync<TKey>(TKey key)
    where TKey : notnull
{
    await using var table = shop.Collections.Table<TKey, Account>(typeof(TKey).Name, new() { Safety = Safety.Majority(1), Format = DatumFormat.Json(NativeJson.Default) });
    await table.SetAsync(key, Account.With(100));
    return await table.GetAsync(key) is { Value.Balance: 100 } row && row.Key.Equals(key);
}
