using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Mosaik.AspNetCore;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

var builder = WebApplication.CreateBuilder(args);

// With "--data DIR" the replica keeps its identity and the stock on disk.
builder.Configuration.AddCommandLine(args, new Dictionary<string, string> { ["--data"] = "Mosaik:DataDirectory" });

// Who the other replicas are, how many, and their key: the section "Mosaik" of the settings, as in Properties/launchSettings.json.
builder.Services.AddMosaik(builder.Environment.ApplicationName)
    .UseFormat(DatumFormat.Json()) // values are JSON, so their types can change from release to release
    .AddMap<string, int>("stock")
    .AddRateLimits(answerTimeout: TimeSpan.FromSeconds(10)) // an order waits for the other replicas anyway
    .AddGroup("jobs", key: GroupKey.FromSecret("jobs")) // no secret: Mosaik:Key keeps strangers out
    .AddLeaderOnly<NightlyDelivery>("jobs");
builder.Services.AddSignalR().AddMosaik(); // every browser hears what any replica says
builder.Services.AddHybridCache().AddMosaik(); // what one replica removes, all forget
builder.Services.AddRateLimiter(limits =>
{
    // Five orders a minute for each customer, whichever replicas take them.
    limits.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
    limits.AddPolicy("orders", context => MosaikRateLimitPartition.GetTokenBucketLimiter(
        context,
        $"{context.Connection.RemoteIpAddress}",
        _ => new() { TokenLimit = 5, TokensPerPeriod = 5, ReplenishmentPeriod = TimeSpan.FromMinutes(1) },
        name: "orders"));
});

var app = builder.Build();
app.UseMosaikExceptionHandler(); // 503 with Retry-After while the replicas have no leader
app.UseRateLimiter();
app.MapMosaikHealthChecks(); // /live and /ready
app.MapHub<ShopHub>("/hub");
app.MapGet("/", () => Results.Content(ShopHub.Page, "text/html"));

app.MapGet("/stock/{item}", (string item, Map<string, int> stock) =>
    stock.TryGetValue(item, out var count) ? Results.Ok(count) : Results.NotFound());

app.MapPut("/stock/{item}", async (string item, int count, Map<string, int> stock, IHubContext<ShopHub> hub, CancellationToken end) =>
{
    await stock.SetAsync(item, count, end); // returns when it is written; every replica has it a moment later
    await hub.Clients.All.SendAsync("news", $"{item}: {count} in stock", end);
    return Results.NoContent();
});

app.MapPost("/orders/{item}", async (string item, Map<string, int> stock, IHubContext<ShopHub> hub, CancellationToken end) =>
{
    while (stock.TryGetValue(item, out var count) && count > 0)
    {
        if (!await stock.TryCompareExchangeAsync(item, count, count - 1, end))
            continue; // a customer of another replica was first
        await hub.Clients.All.SendAsync("news", $"{item}: one sold, {count - 1} left", end);
        return Results.Ok(count - 1);
    }

    return Results.Conflict("sold out");
}).RequireRateLimiting("orders");

// In place of a slow supplier or a database: a new price each time that the cache asks.
app.MapGet("/prices/{item}", (string item, HybridCache cache, CancellationToken end) =>
    cache.GetOrCreateAsync($"price/{item}", _ => ValueTask.FromResult(Random.Shared.Next(1, 1_000_000) / 100m), cancellationToken: end));
app.MapDelete("/prices/{item}", (string item, HybridCache cache, CancellationToken end) => cache.RemoveAsync($"price/{item}", end));

await app.RunAsync();

/// <summary>Runs on one replica at a time; another one takes over when that one goes.</summary>
internal sealed class NightlyDelivery(Map<string, int> stock, IHubContext<ShopHub> hub) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        Console.WriteLine("This replica takes the nightly delivery.");
        while (true)
        {
            var now = DateTime.UtcNow;
            await Task.Delay(now.Date.AddDays(1) - now, stoppingToken);
            await stock.SetManyAsync([.. stock.Keys.Select(item => KeyValuePair.Create(item, 100))], stoppingToken);
            await hub.Clients.All.SendAsync("news", "delivered: 100 of everything", stoppingToken);
        }
    }
}

/// <summary>The live page. It speaks SignalR over one WebSocket, so it needs no library, and a load balancer no sticky sessions.</summary>
internal sealed class ShopHub : Hub
{
    public const string Page = """
        <!doctype html><meta charset="utf-8"><title>Shop</title>
        <button onclick="call('PUT', 'stock/apple?count=10')">Stock 10 apples</button>
        <button onclick="call('POST', 'orders/apple')">Buy one</button>
        <pre id="news"></pre>
        <script>
          const tell = text => news.prepend(text + '\n');
          const call = (method, path) => fetch(path, { method }).then(r => r.ok || tell(`${r.status} ${r.statusText}`), tell);
          (function listen() {
            const socket = new WebSocket(location.origin.replace('http', 'ws') + '/hub');
            socket.onopen = () => socket.send('{"protocol":"json","version":1}\x1e');
            socket.onmessage = ({ data }) => data.split('\x1e').filter(Boolean).map(text => JSON.parse(text))
              .forEach(message => message.target === 'news' && tell(message.arguments[0]));
            socket.onclose = () => setTimeout(listen, 1000);
          })();
        </script>
        """;
}
