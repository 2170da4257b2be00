using System.Collections.Concurrent;
using System.Net;
using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Each request sees all earlier writes on a lagging replica, however it reaches the data.</summary>
public sealed class ReadYourWritesTests : IAsyncDisposable
{
    private static readonly string[] ReadingPaths = ["/table", "/map", "/store", "/controller", "/lazy", "/signed-in", "/early", "/database", "/rows", "/index"];
    private static readonly CollectionOptions Impatient = new() { WriteTimeout = TimeSpan.FromMilliseconds(50) };

    private readonly TestCluster _cluster = new(replicas: 3, lag: TimeSpan.FromMilliseconds(40));
    private readonly List<WebApplication> _apps = [];
    private readonly HttpClient _client = new();
    private readonly ConcurrentQueue<bool> _wouldBlock = [];
    private ExecutionContext? _finishedRequest;

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await Task.WhenAll(_apps.Select(static app => app.DisposeAsync().AsTask()));
    }

    [Fact, Slow]
    public async Task Requests_see_earlier_writes_and_only_reads_pay()
    {
        await StartAsync("Testing");
        var count = 0;
        foreach (var path in ReadingPaths.Concat(ReadingPaths)) // the second request is predicted
        {
            await WriteAsync(++count);
            Assert.Equal((path, $"{count}"), (path, (await _client.GetStringAsync(Url(path))).Trim('[', ']')));
        }

        var revision = await Stock(0).SetAsync("apple", count);
        Assert.True(await _client.GetFromJsonAsync<ulong>(Url("/revision")) >= revision.Value);
        Assert.Equal([true, false], _wouldBlock);
        var barrier = Stock(2).SharedInstance.ReadBarrier;
        var rounds = barrier.RoundCount;
        foreach (var path in (string[])["/nothing", "/stale", "/live"])
            await _client.GetStringAsync(Url(path));
        Assert.Equal(rounds, barrier.RoundCount);
        await _client.GetStringAsync(Url("/awaited"));
        await _client.GetStringAsync(Url("/awaited"));
        Assert.Equal(rounds + 2, barrier.RoundCount);

        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => _client.GetStringAsync(Url("/table"))));
        Assert.InRange(barrier.RoundCount - rounds, 3, 90);
        Assert.Single(_wouldBlock, true);

        // The lag exposes an endpoint without the guarantee.
        do
        {
            await WriteAsync(++count);
            Assert.True(count < 200, "No read was stale.");
        }
        while (await _client.GetStringAsync(Url("/stale")) == $"{count}");
    }

    [Theory, Slow, InlineData("Development"), InlineData("Production")]
    public async Task Without_a_quorum_only_reading_requests_fail(string environment)
    {
        await StartAsync(environment);
        await WriteAsync(1);
        await _client.GetStringAsync(Url("/table"));
        await _client.GetStringAsync(Url("/nothing"));
        foreach (var node in _apps[..2].Select(static app => app.Services.GetRequiredService<Network>()))
        {
            node.Abort();
            await node.DisposeAsync();
        }

        await Task.WhenAll(ReadingPaths.Select(async path =>
        {
            using var response = await _client.GetAsync(Url(path));
            Assert.Equal((path, HttpStatusCode.ServiceUnavailable), (path, response.StatusCode));
            Assert.StartsWith("{", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }));
        Assert.Equal("1", await _client.GetStringAsync(Url("/stale")));
        Assert.Equal("Healthy", await _client.GetStringAsync(Url("/live")));
        await _client.GetStringAsync(Url("/nothing"));
        ExecutionContext.Run(_finishedRequest!, _ => Assert.Single(Stock(2)), null);
    }

    [Fact, Slow]
    public async Task A_request_that_has_written_is_not_safe_to_repeat()
    {
        await StartAsync("Production");
        foreach (var target in (string[])["table", "map", "conditional", "nothing"])
        {
            using var response = await _client.PostAsync(Url($"/write/{target}"), content: null);
            Assert.Equal((target, HttpStatusCode.ServiceUnavailable, target == "nothing"), (target, response.StatusCode, response.Headers.RetryAfter is not null));
        }
    }

    [Fact]
    public async Task Only_the_handle_of_an_integration_reads_without_a_quorum()
    {
        await StartAsync("Testing");
        var collections = _apps[2].Services.GetRequiredService<Network>().Collections;
        await using var settings = collections.Map<string, int>("settings", Impatient with { AllowsEarlyReads = true });
        await using var editor = collections.Map<string, int>("settings", Impatient);
        using var scope = ReadScope.Begin();
        await scope.PrepareAsync(new ReadProfile(), CancellationToken.None);
        Assert.True(settings.IsEmpty);
        Assert.ThrowsAny<CollectionOfflineException>(() => editor.IsEmpty);
    }

    private static int Read(IServiceProvider services) => services.GetRequiredService<Table<string, int>>().Find("apple")?.Value ?? 0;

    private Table<string, int> Stock(int replica) => _apps[replica].Services.GetRequiredService<Table<string, int>>();

    private Uri Url(string path) => new(_apps[2].Urls.Single() + path);

    private async Task WriteAsync(int count) => await Task.WhenAll(
        _apps[0].Services.GetRequiredService<Depot>().Bins.SetAsync(1, new("apple", count)).AsTask(),
        Stock(0).SetAsync("apple", count).AsTask(), _apps[0].Services.GetRequiredService<Map<string, int>>().SetAsync("apple", count).AsTask());

    private async Task StartAsync(string environment)
    {
        for (var i = 0; i < 3; i++)
        {
            var builder = WebApplication.CreateEmptyBuilder(new() { EnvironmentName = environment });
            builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
            builder.AddMosaikCluster("shop").AddTable<string, int>("stock").AddMap<string, int>("prices").AddDatabase<Depot>("depot");
            builder.Services.AddRouting().AddMvcCore().AddApplicationPart(typeof(StockController).Assembly);
            builder.Services.AddWebEncoders().AddAuthenticationCore(static options => options.AddScheme<SignIn>("table", null));
            _cluster.AddReplica(builder.Services);
            _apps.Add(builder.Build());
            Map(_apps[i], Stock(i));
            await _apps[i].StartAsync();
        }

        await _cluster.WaitUntilIdleAsync();
    }

    private void Map(WebApplication app, Table<string, int> heldTable)
    {
        if (app.Environment.EnvironmentName == "Production")
            app.UseExceptionHandler(static errors => errors.Run(static context => context.Response.WriteAsync("error page")));
        app.Use(static (context, next) =>
            context.Request.Path == "/early" ? context.Response.WriteAsync($"{Read(context.RequestServices)}") : next(context));
        app.UseRouting().UseAuthentication();
        app.MapControllers();
        app.MapMosaikHealthChecks();
        app.MapGet("/table", (Table<string, int> stock) =>
        {
            _wouldBlock.Enqueue(stock.SharedInstance.ReadBarrier.MustWait(ReadScope.Current!.StartRound));
            return stock.Find("apple")?.Value;
        });
        app.MapGet("/map", static (Map<string, int> prices) => prices["apple"]);
        app.MapGet("/database", static (Depot depot) => depot.Snapshot().Find(depot.Bins, 1)?.Value.Count);
        app.MapGet("/rows", static (Depot depot) => depot.Bins.Select(static row => row.Value.Count));
        app.MapGet("/index", static (Depot depot) => depot.ByItem.Find("apple")?.Value.Count);
        app.MapGet("/store", () => Task.Run(() => heldTable.Snapshot().Find("apple")?.Value));
        app.MapGet("/lazy", () => heldTable.Select(static row => row.Value));
        app.MapGet("/signed-in", static (HttpRequest request) => request.HttpContext.Items["count"]);
        app.MapGet("/awaited", async () => (await heldTable.GetAsync("apple"))?.Value);
        app.MapPost("/write/{target}", async (string target, Map<string, int> prices, Network node) =>
        {
            await (target switch
            {
                "table" => heldTable.TransactAsync(static t => t.Set("apple", 1)).AsTask(),
                "map" => prices.SetAsync("apple", 1).AsTask(),
                "conditional" => prices.TryRemoveAsync("apple").AsTask(),
                _ => Task.CompletedTask,
            });
            return node.Collections.Table<int, int>("offline", Impatient).Count; // no other replica opens this table
        });
        app.MapGet("/revision", () => heldTable.Revision.Value);
        app.MapGet("/stale", () => Read(app.Services)).AllowStaleReads();
        app.MapGet("/nothing", () => { _finishedRequest = ExecutionContext.Capture(); });
    }

    private sealed record Bin(string Item, int Count);

    private sealed class Depot : Database
    {
        public Depot(DatabaseSchema schema)
            : base(schema) => ByItem = schema.UniqueIndex(Bins = schema.Table<int, Bin>("bins"), bin => bin.Item);

        public Table<int, Bin> Bins { get; }

        public UniqueIndex<string, int, Bin> ByItem { get; }
    }

    private sealed class SignIn(IOptionsMonitor<AuthenticationSchemeOptions> options, ILoggerFactory loggers, UrlEncoder encoder)
        : AuthenticationHandler<AuthenticationSchemeOptions>(options, loggers, encoder)
    {
        protected override Task<AuthenticateResult> HandleAuthenticateAsync()
        {
            if (Request.Path.Value is "/signed-in" or "/live")
                Context.Items["count"] = Read(Context.RequestServices);
            return Task.FromResult(AuthenticateResult.NoResult());
        }
    }
}
