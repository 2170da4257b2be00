using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Mosaik.Functions;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>The services of a stopping host wait for a long job or call, but its web server does not.</summary>
[Slow]
public sealed class StoppingHostTests
{
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromHours(7);
    private static readonly FunctionDefinition<string> Export = new("export");

    private readonly Gate _handler = new();

    [Theory, InlineData("job", false), InlineData("call", true)]
    public async Task The_web_server_drains_beside_a_handler(string work, bool stopsConcurrently)
    {
        var request = new Gate();
        var builder = WebApplication.CreateEmptyBuilder(new());
        Listen(builder.WebHost);
        AddNode(builder.Services);
        builder.Services.Configure<HostOptions>(options => options.ServicesStopConcurrently = stopsConcurrently).AddSignalR();
        await using var app = builder.Build();
        app.MapGet("/", () => request.PassAsync());
        app.MapHub<News>("/news");
        var call = await StartAsync(app, work);
        var url = new Uri(app.Urls.Single());
        await using var hub = new HubConnectionBuilder().WithUrl(new Uri(url, "news")).WithAutomaticReconnect([TimeSpan.FromSeconds(2)]).Build();
        await hub.StartAsync();
        using var client = new HttpClient { Timeout = BusyMachine.Timeout };
        var download = client.GetStringAsync(url);
        await request.Entered;

        var stop = app.StopAsync();

        await BusyMachine.UntilAsync(async () => !await IsOpenAsync(url.Port));
        Assert.Equal(HealthStatus.Unhealthy, (await Hosts.CheckAsync(app, "ready")).Status);
        Assert.Equal(HealthStatus.Healthy, (await Hosts.CheckAsync(app, "live")).Status);
        request.Open();
        await download;
        Assert.False(stop.IsCompleted);
        _handler.Open();
        await Task.WhenAll(call, stop).WaitAsync(BusyMachine.Timeout);
    }

    [Fact]
    public async Task A_service_that_is_registered_after_the_web_server_stops_while_the_port_is_open()
    {
        var deregistration = new Gate();
        ICollection<string>? urls = null;
        using var host = new HostBuilder()
            .ConfigureServices(services => AddNode(services))
            .ConfigureWebHost(web => Listen(web).Configure(app =>
            {
                urls = app.ServerFeatures.Get<IServerAddressesFeature>()?.Addresses;
                app.Run(static context => context.Response.WriteAsync("open", context.RequestAborted));
            }))
            .ConfigureServices(services => services.AddSingleton<IHostedService>(new Service(deregistration.PassAsync)))
            .Build();
        await host.StartAsync();
        Assert.NotNull(urls);

        var stop = host.StopAsync();

        await deregistration.Entered;
        using var client = new HttpClient { Timeout = BusyMachine.Timeout };
        Assert.Equal("open", await client.GetStringAsync(new Uri(urls.Single())));
        deregistration.Open();
        await stop;
    }

    [Fact]
    public async Task A_handler_that_receives_the_web_server_can_send_requests_to_it()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        Listen(builder.WebHost);
        AddNode(builder.Services.AddRouting().AddScoped<Handler, HandlerWith<IServer>>());
        await using var app = builder.Build();
        app.MapGet("/", static () => "open");
        var call = await StartAsync(app, "call");

        var stop = await BeginStopAsync(app);

        using var client = new HttpClient { Timeout = BusyMachine.Timeout };
        Assert.Equal("open", await client.GetStringAsync(new Uri(app.Urls.Single())));
        _handler.Open();
        await Task.WhenAll(call, stop);
    }

    [Theory, InlineData("job"), InlineData("call")]
    public async Task A_later_service_waits_for_a_handler_that_does_not_receive_it(string work)
    {
        var hadFinished = false;
        using var host = Hosts.Build(services =>
        {
            AddNode(services.AddSingleton<TimeProvider, SkippingClock>());
            services.AddSingleton<IHostedService>(new Service(() => Task.FromResult(hadFinished = _handler.HasPassed)));
        });
        var call = await StartAsync(host, work);

        var stop = await BeginStopAsync(host);

        Assert.Equal(HealthStatus.Unhealthy, (await Hosts.CheckAsync(host, "ready")).Status);
        _handler.Open();
        await Task.WhenAll(call, stop);
        Assert.True(hadFinished);
    }

    private static IWebHostBuilder Listen(IWebHostBuilder web) => web.UseKestrelCore().ConfigureKestrel(static server => server.Listen(IPAddress.Loopback, 0));

    private static async Task<Task> BeginStopAsync(IHost host)
    {
        var stopping = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var registration = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(stopping.SetResult);
        var stop = host.StopAsync();
        await stopping.Task.WaitAsync(BusyMachine.Timeout);
        return stop;
    }

    private static async Task<bool> IsOpenAsync(int port)
    {
        using var client = new TcpClient();
        return await Record.ExceptionAsync(() => client.ConnectAsync(IPAddress.Loopback, port)) is null;
    }

    private void AddNode(IServiceCollection services)
    {
        new TestCluster().AddReplica(services);
        services.AddSingleton(_handler).Configure<HostOptions>(static options => options.ShutdownTimeout = ShutdownTimeout);
        var mosaik = services.AddProtocolNode("shop", static options => Hosts.FastShutdown(options) with { Replicas = 1 });
        mosaik.AddFunction(Export, new() { Timeout = BusyMachine.Timeout }).AddHandler<Handler>(new() { DrainTimeout = BusyMachine.Timeout });
        mosaik.AddWorkQueue<string>("exports", static options => options with { WriteTimeout = BusyMachine.Timeout, Lease = BusyMachine.Timeout }).AddWorker<Handler>();
    }

    private async Task<Task> StartAsync(IHost host, string work)
    {
        await host.StartAsync();
        var call = work == "job"
            ? host.Services.GetRequiredService<WorkQueue<string>>().EnqueueAsync("orders").AsTask()
            : (Task)host.Services.GetRequiredService<Caller<string, ValueTuple>>().CallAsync("orders").AsTask();
        await _handler.Entered;
        return call;
    }

    private sealed class News : Hub;

    private sealed class Gate
    {
        private readonly TaskCompletionSource _entered = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task Entered => _entered.Task.WaitAsync(BusyMachine.Timeout);

        public bool HasPassed { get; private set; }

        public void Open() => _opened.SetResult();

        public async Task PassAsync()
        {
            _entered.SetResult();
            await _opened.Task;
            HasPassed = true;
        }
    }

    private class Handler(Gate gate) : IFunctionHandler<string>, IWorker<string>
    {
        public Task HandleAsync(string request, CallContext context) => gate.PassAsync();

        public Task RunAsync(Job<string> job, CancellationToken cancellationToken) => gate.PassAsync();
    }

    private sealed class HandlerWith<T>(Gate gate, T dependency) : Handler(gate)
    {
        public T Dependency => dependency;
    }

    private sealed class Service(Func<Task> stopAsync) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => stopAsync();
    }

    /// <summary>Fires a timer at once if it lasts for a small part of the shutdown timeout, so a service that waits only that long stops too early.</summary>
    /// <remarks>The limit of the drain consists of two timers of 3/8 of that timeout, which must not fire.</remarks>
    private sealed class SkippingClock : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime > ShutdownTimeout / 7 && dueTime < ShutdownTimeout / 3 ? TimeSpan.Zero : dueTime, period);
    }
}
