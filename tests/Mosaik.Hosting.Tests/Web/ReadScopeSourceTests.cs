using System.Threading.Channels;
using Medallion.Threading;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components.Server.Circuits;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.DistributedLock;
using Mosaik.Functions;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>
/// Each source of work makes the reads of a lagging replica current. Because a write can reach the replica before the work does, each read
/// must also have asked the leader.
/// </summary>
public sealed class ReadScopeSourceTests : IAsyncDisposable
{
    private static readonly FunctionDefinition<int, int> Hosted = new("hosted"), Served = new("served"), Empty = new("empty");
    private static readonly CallerOptions Patient = new() { Timeout = BusyMachine.Timeout };

    private readonly TestCluster _cluster = new(replicas: 3, TimeSpan.FromMilliseconds(10));
    private readonly List<WebApplication> _apps = [];
    private readonly List<HubConnection> _connections = [];
    private int _count;

    private IServiceProvider Reader => _apps[2].Services;

    private Probe Stock => Reader.GetRequiredService<Probe>();

    private Network Node => Reader.GetRequiredService<Network>();

    private MosaikLockProvider Locks => Reader.GetRequiredService<MosaikLockProvider>();

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_connections.Select(static connection => connection.DisposeAsync().AsTask()));
        await Task.WhenAll(_apps.Select(static app => app.DisposeAsync().AsTask()));
    }

    [Fact, Slow]
    public async Task Work_sees_the_writes_that_preceded_it()
    {
        await StartAsync();
        using var stop = new CancellationTokenSource();
        var queue = Reader.GetRequiredService<WorkQueue<int>>();
        var manualQueue = Reader.GetRequiredService<WorkQueue<long>>();
        var worker = manualQueue.ProcessAsync((_, _) => Stock.ReportAsync(), cancellationToken: stop.Token);
        Node.Functions.Serve(Served, (_, _) => Stock.Read());
        Node.Functions.Serve(Empty, static (_, _) => 0);
        await AssertFreeAsync(async () => await (await Locks.AcquireLockAsync("a")).DisposeAsync());
        List<(string Name, Func<Task<int>> Read)> sources =
        [
            ("lock", () => ReadUnderAsync(() => Locks.AcquireLockAsync("a"))),
            ("tried lock", () => ReadUnderAsync(() => Locks.TryAcquireLockAsync("a", BusyMachine.Timeout))),
            ("blocking lock", () => ReadUnderAsync(() => ValueTask.FromResult(Locks.AcquireLock("a")))),
            ("semaphore", () => ReadUnderAsync(() => Locks.AcquireSemaphoreAsync("a", 2))),
            ("read lock", () => ReadUnderAsync(() => Locks.AcquireReadLockAsync("a"))),
            ("write lock", () => ReadUnderAsync(() => Locks.AcquireWriteLockAsync("a"))),
            ("lock in an async helper", () => ReadUnderAsync(async () => await Locks.AcquireLockAsync("a"))),
            ("lock after a read", () => ReadTwiceAsync(outlivesRequest: false)),
            ("lock that outlives its request", () => ReadTwiceAsync(outlivesRequest: true)),
            ("hosted job", () => Stock.AfterAsync(queue.EnqueueAsync(0).AsTask())),
            ("manual job", () => Stock.AfterAsync(manualQueue.EnqueueAsync(0).AsTask())),
            ("hosted function", () => Node.Functions.Caller(Hosted, Patient).CallAsync(0).AsTask()),
            ("served function", () => Node.Functions.Caller(Served, Patient).CallAsync(0).AsTask()),
            ("reply", () => ReadAfterAsync(() => Node.Functions.Caller(Empty, Patient).CallAsync(0).AsTask())),
            ("public call", () => ReadAfterAsync(() => Node.Collections.RestartReadScopeAsync())),
            ("public call in an async helper", () => ReadAfterAsync(async () => await Node.Collections.RestartReadScopeAsync())),
        ];
        foreach (var transport in (HttpTransportType[])[HttpTransportType.WebSockets, HttpTransportType.LongPolling])
        {
            var hub = await ConnectAsync("/hub", transport);
            sources.Add(($"{transport} method", () => hub.InvokeAsync<int>(nameof(StockHub.Read))));
            sources.Add(($"{transport} stream", () => hub.StreamAsync<int>(nameof(StockHub.Stream)).SingleAsync().AsTask()));
            sources.Add(($"{transport} authorization", () => Stock.AfterAsync(hub.InvokeAsync(nameof(StockHub.Guarded)))));
            sources.Add(($"{transport} Blazor-style event", () => ReadAfterInvocationAsync(hub)));
            await AssertFreeAsync(() => hub.InvokeAsync(nameof(StockHub.Nothing)), () => hub.InvokeAsync(nameof(StockHub.Stale)));
        }

        foreach (var (name, read) in sources.Concat(sources)) // the second read is predicted
        {
            await WriteAsync();
            var rounds = Stock.RoundCount;
            var value = await read().WaitAsync(BusyMachine.Timeout);
            Assert.Equal((name, _count, true), (name, value, Stock.RoundCount > rounds));
        }

        var exemptHub = await ConnectAsync("/stale", HttpTransportType.LongPolling);
        await AssertFreeAsync(
            () => exemptHub.InvokeAsync(nameof(StockHub.Read)),
            () => Stock.AfterAsync(Reader.GetRequiredService<WorkQueue<string>>().EnqueueAsync("").AsTask()),
            () => Task.FromResult(Stock.Read()));
        await stop.CancelAsync();
        await worker;
    }

    [Fact]
    public async Task A_leader_only_service_has_a_scope_from_its_election()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.AddMosaikCluster("shop").AddTable<string, int>("stock").AddGroup("leaders").AddLeaderOnly<Leader>("leaders");
        new TestCluster().AddReplica(builder.Services.AddSingleton<Probe>());
        using var host = builder.Build();
        Assert.Equal(1, await host.Services.GetRequiredService<Probe>().AfterAsync(host.StartAsync()).WaitAsync(BusyMachine.Timeout));
        await host.StopAsync();
    }

    [Fact]
    public void The_hub_of_Blazor_Server_has_the_filter_first()
    {
        var services = new ServiceCollection().AddLogging();
        services.AddSignalR(static options => options.AddFilter(new OtherFilter()));
        services.AddRazorComponents().AddInteractiveServerComponents();
        services.AddProtocolNode("shop");
        using var provider = services.BuildServiceProvider();
        var hub = typeof(Circuit).Assembly.GetTypes().Single(static type => type.IsSubclassOf(typeof(Hub)));
        var options = (IOptions<HubOptions>)provider.GetRequiredService(typeof(IOptions<>).MakeGenericType(typeof(HubOptions<>).MakeGenericType(hub)));
        var filters = typeof(HubOptions).GetProperty("HubFilters", System.Reflection.BindingFlags.Instance | System.Reflection.BindingFlags.NonPublic);
        Assert.IsType<AspNetCore.Reads.HubReadScopes>(Assert.IsType<List<IHubFilter>>(filters?.GetValue(options.Value))[0]);
    }

    private async Task WriteAsync() => await _apps[0].Services.GetRequiredService<Table<string, int>>().SetAsync("apple", ++_count);

    private async Task AssertFreeAsync(params Func<Task>[] work)
    {
        var rounds = Stock.RoundCount;
        foreach (var run in work)
            await run().WaitAsync(BusyMachine.Timeout);
        Assert.Equal(rounds, Stock.RoundCount);
    }

    private async Task<int> ReadUnderAsync<THandle>(Func<ValueTask<THandle>> acquire)
        where THandle : IAsyncDisposable?
    {
        await using var handle = await acquire();
        return Stock.Read();
    }

    private async Task<int> ReadAfterAsync(Func<Task> receive)
    {
        await receive();
        return Stock.Read();
    }

    private async Task<int> ReadTwiceAsync(bool outlivesRequest)
    {
        var request = ReadScope.Begin();
        await request.PrepareAsync(new ReadProfile(), CancellationToken.None);
        Stock.Read();
        await WriteAsync();
        var rounds = Stock.RoundCount;
        var acquisition = Locks.AcquireLockAsync("a").AsTask();
        if (outlivesRequest)
            request.Dispose();
        await using var handle = await acquisition;
        var value = Stock.Read();
        Assert.Equal(rounds + 1, Stock.RoundCount);
        return value;
    }

    // Blazor's hub starts an event handler and returns without awaiting it.
    private async Task<int> ReadAfterInvocationAsync(HubConnection hub)
    {
        await hub.InvokeAsync(nameof(StockHub.Dispatch));
        return await Stock.AfterAsync(Stock.Resume.Writer.WriteAsync(0).AsTask());
    }

    private async Task<HubConnection> ConnectAsync(string path, HttpTransportType transport)
    {
        _connections.Add(new HubConnectionBuilder()
            .WithUrl(new Uri(_apps[2].Urls.Single() + path), transport, static options => options.Proxy = new System.Net.WebProxy())
            .WithServerTimeout(BusyMachine.Timeout).Build());
        await _connections[^1].StartAsync();
        return _connections[^1];
    }

    private async Task StartAsync()
    {
        for (var i = 0; i < 3; i++)
        {
            var builder = WebApplication.CreateEmptyBuilder(new() { EnvironmentName = "Testing" });
            builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
            builder.Services.AddRouting().AddSingleton<Probe>().AddMosaikLocks().AddSignalR();
            builder.Services.AddSingleton<IAuthorizationHandler, Guard>().AddAuthorizationBuilder()
                .AddPolicy("guard", static policy => policy.RequireAssertion(static _ => true));
            var mosaik = builder.AddMosaikCluster("shop").AddTable<string, int>("stock");
            var (jobs, staleJobs) = (mosaik.AddWorkQueue<int>("jobs"), mosaik.AddWorkQueue<string>("stale"));
            mosaik.AddWorkQueue<long>("manual");
            if (i == 2)
            {
                mosaik.AddFunction(Hosted).AddHandler<Handler>();
                jobs.AddWorker<Handler>();
                staleJobs.AddWorker<StaleHandler>();
            }

            _cluster.AddReplica(builder.Services);
            _apps.Add(builder.Build());
            _apps[i].MapHub<StockHub>("/hub");
            _apps[i].MapHub<StockHub>("/stale").AllowStaleReads();
            await _apps[i].StartAsync();
        }

        await _cluster.WaitUntilIdleAsync();
    }

    private sealed class Probe(Table<string, int> stock)
    {
        public Channel<int> Reports { get; } = Channel.CreateUnbounded<int>();

        public Channel<int> Resume { get; } = Channel.CreateUnbounded<int>();

        public long RoundCount => stock.SharedInstance.ReadBarrier.RoundCount;

        public int Read() => stock.Find("apple")?.Value ?? 0;

        public Task ReportAsync() => Reports.Writer.WriteAsync(Read()).AsTask();

        public async Task<int> AfterAsync(Task trigger)
        {
            await trigger;
            return await Reports.Reader.ReadAsync();
        }
    }

    private sealed class Handler(Probe stock) : IWorker<int>, IFunctionHandler<int, int>
    {
        public Task RunAsync(Job<int> job, CancellationToken cancellationToken) => stock.ReportAsync();

        public Task<int> HandleAsync(int request, CallContext context) => Task.FromResult(stock.Read());
    }

    [AllowStaleReads]
    private sealed class StaleHandler(Probe stock) : IWorker<string>
    {
        public Task RunAsync(Job<string> job, CancellationToken cancellationToken) => stock.ReportAsync();
    }

    /// <summary>Reports the rounds of two reads: none for an open table, which has caught up before the start, and one for a later table.</summary>
    private sealed class Leader(Probe stock, Network node) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await using var later = node.Collections.Table<int, int>("later");
            await later.When.Online().WaitAsync(stoppingToken);
            var rounds = stock.RoundCount + later.SharedInstance.ReadBarrier.RoundCount;
            var values = stock.Read() + later.Count;
            await stock.Reports.Writer.WriteAsync(values + (int)(stock.RoundCount + later.SharedInstance.ReadBarrier.RoundCount - rounds), stoppingToken);
        }
    }

    private sealed class Guard(Probe stock) : IAuthorizationHandler
    {
        public Task HandleAsync(AuthorizationHandlerContext context) => stock.ReportAsync();
    }

    private sealed class OtherFilter : IHubFilter;

    private sealed class StockHub(Probe stock) : Hub
    {
        public int Read() => stock.Read();

        public string Nothing() => Context.ConnectionId;

        [AllowStaleReads]
        public int Stale() => stock.Read();

        [Authorize("guard")]
        public string Guarded() => Context.ConnectionId;

        public async IAsyncEnumerable<int> Stream()
        {
            await Task.Yield();
            yield return stock.Read();
        }

        public void Dispatch() => _ = HandleEventAsync();

        private async Task HandleEventAsync()
        {
            await stock.Resume.Reader.ReadAsync();
            await stock.ReportAsync();
        }
    }
}
