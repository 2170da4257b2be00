using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Groups;

namespace Mosaik.Hosting.Tests;

/// <summary>Leader-only services that fail or do not stop. The host uses a fake clock, and the node uses the real one.</summary>
public sealed class LeaderOnlyTests : IDisposable
{
    private readonly CapturedLog _lines = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _steps = new();
    private readonly TaskCompletionSource _hasStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Dispose() => _lines.Dispose();

    [Theory, Slow]
    [InlineData("constructor"), InlineData("start"), InlineData("work"), InlineData("time-out")]
    public async Task A_failed_service_restarts_with_backoff_and_the_host_keeps_running(string where)
    {
        var fault = new Fault(where);
        using var host = await StartAsync<Faulty>(s => s.AddSingleton(fault));
        foreach (var (count, seconds) in ((int[])[1, 2, 4, 8, 16, 32, 60, 60]).Index())
        {
            await _lines.UntilAsync("Faulty failed. It will be restarted", count + 1);
            Assert.Contains($"restarted in {seconds} s", _lines.Warnings.Last(static l => l.Contains("will be restarted", StringComparison.Ordinal)), StringComparison.Ordinal);
            Assert.Equal(count + 1, fault.Instances);
            fault.IsCleared = count == 7;
            _time.Advance(TimeSpan.FromSeconds(seconds));
        }

        await fault.Works.Task.WaitAsync(BusyMachine.Timeout);
        Assert.False(host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task All_lifecycle_steps_run_even_if_the_shutdown_steps_throw()
    {
        using var host = await StartAsync((step, _) =>
            step is "stopping" or "stop" or "stopped" or "dispose" ? throw new IOException(step) : Task.CompletedTask);
        await _hasStarted.Task.WaitAsync(BusyMachine.Timeout);
        await Hosts.StopAsync(host);

        Assert.Equal(["starting", "start", "started", "stopping", "stop", "stopped", "dispose"], _steps);
        Assert.Equal(4, _lines.Warnings.Count(static line => line.Contains("while stopping", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public async Task A_draining_service_is_cancelled_at_the_shutdown_timeout(bool hostStops)
    {
        var drains = new TaskCompletionSource<CancellationToken>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var host = await StartAsync((step, token) =>
            step == "stop" && drains.TrySetResult(token) ? Task.Delay(Timeout.InfiniteTimeSpan, token) : Task.CompletedTask);
        await _hasStarted.Task.WaitAsync(BusyMachine.Timeout);
        using var hurry = new CancellationTokenSource();
        var ended = hostStops ? host.StopAsync(hurry.Token) : host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().DisposeAsync().AsTask();

        var token = await drains.Task.WaitAsync(BusyMachine.Timeout);
        Assert.False(token.IsCancellationRequested);
        if (hostStops)
            await hurry.CancelAsync();
        else
            _time.Advance(BusyMachine.Timeout);
        Assert.True(token.IsCancellationRequested);
        await ended;
    }

    [Fact]
    public async Task A_terminated_group_stops_the_service_but_not_the_host()
    {
        using var host = await StartAsync(static (_, _) => Task.CompletedTask);
        await _hasStarted.Task.WaitAsync(BusyMachine.Timeout);
        await host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().DisposeAsync();
        await _lines.UntilAsync("Scripted will no longer run on this node");

        Assert.False(host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        await Hosts.StopAsync(host);
    }

    private Task<IHost> StartAsync(Func<string, CancellationToken, Task> script) => StartAsync<Scripted>(s =>
        s.AddSingleton<Func<string, CancellationToken, Task>>((step, token) =>
        {
            _steps.Enqueue(step);
            if (step == "started")
                _hasStarted.TrySetResult();
            return script(step, token);
        }));

    private async Task<IHost> StartAsync<TService>(Action<IServiceCollection> add)
        where TService : class, IHostedService
    {
        var host = Hosts.Build(
            s =>
            {
                add(s.AddSingleton<ILoggerProvider>(_lines).AddSingleton<TimeProvider>(_time));
                s.Configure<HostOptions>(static o => o.ShutdownTimeout = BusyMachine.Timeout);
                s.AddMosaik("shop", Hosts.FastShutdown).AddGroup("jobs", Hosts.FastElection).AddLeaderOnly<TService>("jobs");
            },
            "Groups:jobs:Key=" + Hosts.GroupKey);
        await host.StartAsync();
        return host;
    }

    private sealed class Fault(string where)
    {
        public int Instances { get; set; }

        public bool IsCleared { get; set; }

        public TaskCompletionSource Works { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void ThrowIfAt(string place)
        {
            if (place == where && !IsCleared)
                throw place == "time-out" ? new TaskCanceledException("as HttpClient says it") : new InvalidOperationException("a bad entry");
        }
    }

    private sealed class Faulty : BackgroundService
    {
        private readonly Fault _fault;

        public Faulty(Fault fault)
        {
            _fault = fault;
            fault.Instances++;
            fault.ThrowIfAt("constructor");
        }

        public override Task StartAsync(CancellationToken cancellationToken)
        {
            _fault.ThrowIfAt("start");
            return base.StartAsync(cancellationToken);
        }

        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await Task.Yield();
            _fault.ThrowIfAt("work");
            _fault.ThrowIfAt("time-out");
            _fault.Works.SetResult();
        }
    }
}
