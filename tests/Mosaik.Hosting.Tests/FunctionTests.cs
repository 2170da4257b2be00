using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Functions;

namespace Mosaik.Hosting.Tests;

public sealed class FunctionTests
{
    private static readonly FunctionDefinition<string> Work = new("work");
    private static readonly CallerOptions Patient = new() { Timeout = TimeSpan.FromMinutes(5) };

    private readonly Channel<Handler> _started = Channel.CreateUnbounded<Handler>();

    [Theory, InlineData(null), InlineData("leaders")]
    public async Task Each_call_has_its_own_scope_and_finishes_before_the_host_stops(string? leaderOf)
    {
        using var host = Build(leaderOf);
        await host.StartAsync();
        using var client = Hosts.Build(static services => services.AddMosaik("functions", Hosts.FastShutdown).AddFunction(Work, Patient), $"Peers={Hosts.AddressOf(host)}");
        await client.StartAsync();
        var caller = client.Services.GetRequiredService<Caller<string, ValueTuple>>();
        var calls = Task.WhenAll(caller.CallAsync("a").AsTask(), caller.CallAsync("b").AsTask());
        Handler[] handlers = [await _started.Reader.ReadAsync(), await _started.Reader.ReadAsync()];
        await caller.When.Available();

        var stop = host.StopAsync();
        await caller.When.Unavailable();
        Array.ForEach(handlers, static handler => handler.Release.SetResult());
        await Task.WhenAll(calls, stop);

        Assert.NotSame(handlers[0], handlers[1]);
        Assert.All(handlers, static handler => Assert.True(handler.IsDisposed));
    }

    [Fact]
    public async Task A_call_is_canceled_when_the_host_stops_waiting()
    {
        using var host = Build(leaderOf: null);
        await host.StartAsync();
        var caller = host.Services.GetRequiredKeyedService<Caller<string, ValueTuple>>("work");
        var call = caller.CallAsync("a").AsTask();
        await _started.Reader.ReadAsync();

        await host.StopAsync(new CancellationToken(canceled: true));

        Assert.False((await Assert.ThrowsAnyAsync<Primitives.MosaikException>(() => call)).IsSafeToRepeat);
    }

    [Fact]
    public async Task While_other_services_stop_only_local_calls_are_accepted()
    {
        SlowService stopsFirst = new(), stopsLast = new();
        using var host = Hosts.Build(services =>
        {
            var mosaik = services.AddSingleton(_started).AddMosaik("functions", Hosts.FastShutdown);
            services.Configure<HostOptions>(static options => options.ShutdownTimeout = TimeSpan.FromHours(1)).AddSingleton<IHostedService>(stopsLast);
            mosaik.AddFunction(Work, Patient).AddHandler<Handler>();
            services.AddSingleton<IHostedService>(stopsFirst);
        });
        await host.StartAsync();
        using var client = Hosts.Build(static services => services.AddMosaik("functions", Hosts.FastShutdown).AddFunction(Work), $"Peers={Hosts.AddressOf(host)}");
        await client.StartAsync();
        var remote = client.Services.GetRequiredService<Caller<string, ValueTuple>>();
        await remote.When.Available();

        var stop = host.StopAsync();
        await remote.When.Unavailable().WaitAsync(Patient.Timeout);
        stopsFirst.Release.SetResult();
        await stopsLast.Stopping.Task;
        var call = host.Services.GetRequiredService<Caller<string, ValueTuple>>().CallAsync("a").AsTask();
        (await _started.Reader.ReadAsync().AsTask().WaitAsync(Patient.Timeout)).Release.SetResult();
        await call;
        stopsLast.Release.SetResult();
        await stop;
    }

    [Fact]
    public async Task A_second_stop_may_follow_the_disposal_of_the_host()
    {
        var host = Build(leaderOf: null);
        await host.StartAsync();
        await host.StopAsync();
        host.Dispose();
        Assert.Null(await Record.ExceptionAsync(() => host.StopAsync()));
    }

    [Fact]
    public async Task Mistakes_fail_the_startup()
    {
        Assert.Contains("AddGroup", Assert.Throws<ArgumentException>(() => Build("unknown")).Message, StringComparison.Ordinal);
        using var host = Hosts.Build(static services => services.AddMosaik("functions", Hosts.FastShutdown).AddFunction(Work).AddHandler<Handler>());
        Assert.Contains("Channel", (await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync())).Message, StringComparison.Ordinal);
    }

    private IHost Build(string? leaderOf) => Hosts.Build(
        services => services.AddSingleton(_started).AddMosaik("functions", Hosts.FastShutdown).AddGroup("leaders", Hosts.FastElection)
            .AddFunction(Work, Patient).AddHandler<Handler>(leaderOf: leaderOf),
        $"Groups:leaders:Key={Hosts.GroupKey}");

    private sealed class SlowService : IHostedService
    {
        public TaskCompletionSource Stopping { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken)
        {
            Stopping.SetResult();
            return Release.Task;
        }
    }

    private sealed class Handler(Channel<Handler> started) : IFunctionHandler<string>, IDisposable
    {
        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsDisposed { get; private set; }

        public async Task HandleAsync(string request, CallContext context)
        {
            await started.Writer.WriteAsync(this);
            await Release.Task.WaitAsync(context.CancellationToken);
        }

        public void Dispose() => IsDisposed = true;
    }
}
