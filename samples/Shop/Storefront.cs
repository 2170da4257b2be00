using Microsoft.AspNetCore.HttpOverrides;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;
using Mosaik;
using Mosaik.AspNetCore;
using Mosaik.Hosting;
using Mosaik.Jobs;

/// <summary>The shop's live page, price cache, rate limit and nightly job, which would otherwise need Redis and a scheduler.</summary>
internal static class Storefront
{
    public static MosaikBuilder AddStorefront(this MosaikBuilder mosaik)
    {
        mosaik.AddRateLimits(answerTimeout: TimeSpan.FromSeconds(10)) // an order waits for the other replicas anyway
            .AddWorkQueue<Delivery>("deliveries")
            .AddWorker<Restocker>()
            .AddRecurringJob("nightly", "0 0 * * *", _ => new Delivery(100)); // at midnight UTC, once for all replicas
        mosaik.Services.AddSingleton<News>().AddSignalR().AddMosaik(); // a message from any replica reaches every browser
        mosaik.Services.AddHybridCache().AddMosaik(); // a removal on one replica invalidates the entry on all replicas
        mosaik.Services.AddRateLimiter(limits =>
        {
            // Each customer may place five orders per minute, counted across all replicas.
            limits.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
            limits.AddPolicy("orders", context => MosaikRateLimitPartition.GetTokenBucketLimiter(
                context,
                $"{context.Connection.RemoteIpAddress}",
                _ => new() { TokenLimit = 5, TokensPerPeriod = 5, ReplenishmentPeriod = TimeSpan.FromMinutes(1) },
                name: "orders"));
        });

        // The startup log ends with the page's URL, instead of the host's notes about the environment and the content root.
        mosaik.Services.AddOptions<ConsoleLifetimeOptions>()
            .Configure<IHostEnvironment>((options, environment) => options.SuppressStatusMessages = environment.IsDevelopment());
        return mosaik;
    }

    public static void UseStorefront(this WebApplication app)
    {
        app.UseTrustedProxies();
        app.UseRateLimiter();
        app.MapHub<ShopHub>("/hub");
        app.MapGet("/", () => Results.Stream(typeof(ShopHub).Assembly.GetManifestResourceStream("index.html")!, "text/html")); // embedded by the project file
        app.MapGet("/stock", (ShopDatabase db) => db.Stock.ToDictionary(row => row.Key, row => row.Value));

        app.MapGet("/replica", (Network node, ShopDatabase db) => new
        {
            node.Local.Name,
            Environment.ProcessId,
            Online = db.When.Online().IsMet,
            WaitingFor = app.Environment.IsDevelopment() ? db.Stock.MissingVoters : null, // it can contain the addresses of peers
            HasDashboard = app.Environment.IsDevelopment(),
        });

        app.MapPost("/deliveries", async (int count, WorkQueue<Delivery> deliveries, CancellationToken end) =>
        {
            await deliveries.EnqueueAsync(new Delivery(count), cancellationToken: end); // returns when the job is committed
            return Results.Accepted();
        });

        // The random price stands in for a slow call to another service, which runs only on a cache miss.
        app.MapGet("/prices/{item}", (string item, HybridCache cache, CancellationToken end) =>
            cache.GetOrCreateAsync($"price/{item}", _ => ValueTask.FromResult(Random.Shared.Next(1, 1_000_000) / 100m), cancellationToken: end));
        app.MapDelete("/prices/{item}", (string item, HybridCache cache, CancellationToken end) => cache.RemoveAsync($"price/{item}", end));
    }

    /// <summary>
    /// Behind an ingress, all connections come from the proxy, which names the customer in X-Forwarded-For. Anyone can send that header, so it
    /// is accepted only from the address ranges in the setting TrustedProxies, such as "10.244.0.0/16,fd00::/8".
    /// </summary>
    private static void UseTrustedProxies(this WebApplication app)
    {
        var ranges = app.Configuration["TrustedProxies"]?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];
        if (ranges.Length == 0)
            return; // with empty lists, the middleware would trust every sender
        var options = new ForwardedHeadersOptions { ForwardedHeaders = ForwardedHeaders.XForwardedFor | ForwardedHeaders.XForwardedProto };
        options.KnownProxies.Clear();
        options.KnownIPNetworks.Clear();
        foreach (var range in ranges)
            options.KnownIPNetworks.Add(System.Net.IPNetwork.Parse(range));
        app.UseForwardedHeaders(options);
    }
}

/// <summary>Shows a line on the open pages of all replicas.</summary>
internal sealed class News(IHubContext<ShopHub> hub, Network node)
{
    public Task SendAsync(string text, CancellationToken cancellationToken = default) =>
        hub.Clients.All.SendAsync("news", text, node.Local.Name, cancellationToken);
}

/// <summary>Browsers connect to this hub to receive the news. They call none of its methods.</summary>
internal sealed class ShopHub : Hub;

/// <summary>A background job that refills the stock of every item.</summary>
internal sealed record Delivery(int Count);

/// <summary>One replica runs each delivery. Another replica runs it again if that replica crashes.</summary>
internal sealed class Restocker(ShopDatabase db, News news) : IWorker<Delivery>
{
    public async Task RunAsync(Job<Delivery> job, CancellationToken cancellationToken)
    {
        await db.TransactOnceAsync(job, t => // a second run would erase the sales since the first run
        {
            foreach (var row in t.Of(db.Stock))
                t.Set(db.Stock, row.Key, job.Value.Count);
        }, cancellationToken: cancellationToken);
        await news.SendAsync($"delivered: {job.Value.Count} of everything", cancellationToken);
    }
}
