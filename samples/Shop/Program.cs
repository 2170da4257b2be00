using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Mosaik;
using Mosaik.AspNetCore;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Primitives;

var builder = WebApplication.CreateBuilder(args);

// With "--data DIR", the replica stores its data in DIR. In development, the default is the directory .mosaik.
builder.Configuration.AddCommandLine(args, new Dictionary<string, string> { ["--data"] = "Mosaik:DataDirectory" });

// The startup log ends with the URL, instead of the host's notes about the environment and the content root.
builder.Services.Configure<ConsoleLifetimeOptions>(options => options.SuppressStatusMessages = builder.Environment.IsDevelopment());

// Values are JSON with enums as names, so their types can change from release to release.
var json = new JsonSerializerOptions { IncludeFields = true, Converters = { new JsonStringEnumConverter() } };

// One replica needs no settings in development. Properties/launchSettings.json has the settings for three.
builder.AddMosaikCluster(builder.Environment.ApplicationName)
    .UseFormat(DatumFormat.Json(json))
    .UseReadYourWrites() // each request sees all earlier writes, or gets 503 while the replicas have no leader
    .AddTable<string, int>("stock")
    .AddRateLimits(answerTimeout: TimeSpan.FromSeconds(10)) // an order waits for the other replicas anyway
    .AddWorkQueue<Delivery>("deliveries")
    .AddWorker<Restocker>()
    .AddRecurringJob("nightly", "0 0 * * *", _ => new Delivery(100)); // at midnight UTC, once for all replicas
builder.Services.AddSignalR().AddMosaik(); // a message from any replica reaches every browser
builder.Services.AddHybridCache().AddMosaik(); // a removal on one replica invalidates the entry on all replicas
builder.Services.AddRateLimiter(limits =>
{
    // Each customer may place five orders per minute, counted across all replicas.
    limits.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
    limits.AddPolicy("orders", context => MosaikRateLimitPartition.GetTokenBucketLimiter(
        context,
        $"{context.Connection.RemoteIpAddress}",
        _ => new() { TokenLimit = 5, TokensPerPeriod = 5, ReplenishmentPeriod = TimeSpan.FromMinutes(1) },
        name: "orders"));
});

var app = builder.Build();
app.UseRateLimiter();
app.MapMosaikHealthChecks(); // /live and /ready
app.MapHub<ShopHub>("/hub");
if (app.Environment.IsDevelopment())
    app.MapMosaikUi("/mosaik"); // the cluster dashboard; in production, add RequireAuthorization

app.MapGet("/", () => Results.Stream(typeof(ShopHub).Assembly.GetManifestResourceStream("index.html")!, "text/html")); // embedded by the project file

app.MapGet("/replica", (Network node, Table<string, int> stock) => new
{
    node.Local.Name,
    Online = stock.When.Online().IsMet,
    WaitingFor = stock.MissingVoters,
    HasDashboard = app.Environment.IsDevelopment(),
});

app.MapGet("/stock", (Table<string, int> stock) => stock.ToDictionary(row => row.Key, row => row.Value));

app.MapGet("/stock/{item}", (string item, Table<string, int> stock) =>
    stock.TryGetValue(item, out var count) ? Results.Ok(count) : Results.NotFound());

app.MapPut("/stock/{item}", async (string item, int count, Table<string, int> stock, Network node, IHubContext<ShopHub> hub, CancellationToken end) =>
{
    await stock.SetAsync(item, count, cancellationToken: end); // returns when the write is committed
    await hub.Clients.All.SendAsync("news", $"{item}: {count} in stock", node.Local.Name, end);
    return Results.NoContent();
});

app.MapPost("/orders/{item}", async (string item, Table<string, int> stock, Network node, IHubContext<ShopHub> hub, CancellationToken end) =>
{
    var left = await stock.TransactAsync(transaction => // runs again if another order changes the count
    {
        var count = transaction.Find(item)?.Value ?? 0;
        if (count <= 0)
            return (int?)null;
        transaction.Set(item, count - 1);
        return count - 1;
    }, end);
    if (left is null)
        return Results.Conflict("sold out");
    await hub.Clients.All.SendAsync("news", $"{item}: one sold, {left} left", node.Local.Name, end);
    return Results.Ok(left);
}).RequireRateLimiting("orders");

app.MapPost("/deliveries", async (int count, WorkQueue<Delivery> deliveries, CancellationToken end) =>
{
    await deliveries.EnqueueAsync(new Delivery(count), cancellationToken: end); // returns when the job is committed
    return Results.Accepted();
});

// The random price stands in for a slow database query, which runs only on a cache miss.
app.MapGet("/prices/{item}", (string item, HybridCache cache, CancellationToken end) =>
    cache.GetOrCreateAsync($"price/{item}", _ => ValueTask.FromResult(Random.Shared.Next(1, 1_000_000) / 100m), cancellationToken: end));
app.MapDelete("/prices/{item}", (string item, HybridCache cache, CancellationToken end) => cache.RemoveAsync($"price/{item}", end));

await app.RunAsync();

/// <summary>A background job that refills the stock of every item.</summary>
internal sealed record Delivery(int Count);

/// <summary>One replica runs each delivery. Another replica runs it again if that replica crashes.</summary>
internal sealed class Restocker(Table<string, int> stock, Network node, IHubContext<ShopHub> hub) : IWorker<Delivery>
{
    public async Task RunAsync(Job<Delivery> job, CancellationToken cancellationToken)
    {
        await stock.CatchUpAsync(cancellationToken);
        await Task.WhenAll(stock.Select(row => stock.SetAsync(row.Key, job.Value.Count, cancellationToken: cancellationToken).AsTask()));
        await hub.Clients.All.SendAsync("news", $"delivered: {job.Value.Count} of everything", node.Local.Name, cancellationToken);
    }
}

/// <summary>Browsers connect to this hub to receive the news. They call none of its methods.</summary>
internal sealed class ShopHub : Hub;
