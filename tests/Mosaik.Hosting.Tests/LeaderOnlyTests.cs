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
    private readonly Lines _lines = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _steps = new();
    private readonly TaskCompletionSource _hasStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Dispose() => _lines.Dispose();

    [Theory]
    [InlineData("constructor"), InlineData("start"), InlineData("work"), InlineData("time-out")]
    public async Task One_that_fails_is_made_anew_after_a_growing_pause_and_the_host_goes_on(string where)
    {
        var fault = new Fault(where);
        using var host = await StartAsync<Faulty>(s => s.AddSingleton(fault));
        foreach (var (count, seconds) in ((int[])[1, 2, 4, 8, 16, 32, 60, 60]).Index())
        {
            await _lines.UntilAsync("Faulty failed. It will be restarted", count + 1);
            Assert.Contains($"restarted in {seconds} s", _lines.Alarms.Last(static l => l.Contains("will be restarted", StringComparison.Ordinal)), StringComparison.Ordinal);
            Assert.Equal(count + 1, fault.Lives);
            fault.IsOver = count == 7;
            _time.Advance(TimeSpan.FromSeconds(seconds));
        }

        await fault.Works.Task.WaitAsync(BusyMachine.Patience);
        Assert.False(host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        await Hosts.EndAsync(host);
    }

    [Fact]
    public async Task All_steps_of_its_life_are_called_though_those_of_its_end_throw()
    {
        using var host = await StartAsync((step, _) =>
            step is "stopping" or "stop" or "stopped" or "dispose" ? throw new IOException(step) : Task.CompletedTask);
        await _hasStarted.Task.WaitAsync(BusyMachine.Patience);
        await Hosts.EndAsync(host);

        Assert.Equal(["starting", "start", "started", "stopping", "stop", "stopped", "dispose"], _steps);
        Assert.Equal(4, _lines.Alarms.Count(static line => line.Contains("while stopping", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public async Task One_that_drains_is_told_when_the_time_is_over(bool hostStops)
    {
        var drains = new TaskCompletionSource<CancellationToken>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var host = await StartAsync((step, token) =>
            step == "stop" && drains.TrySetResult(token) ? Task.Delay(Timeout.InfiniteTimeSpan, token) : Task.CompletedTask);
        await _hasStarted.Task.WaitAsync(BusyMachine.Patience);
        using var hurry = new CancellationTokenSource();
        var ended = hostStops ? host.StopAsync(hurry.Token) : host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().DisposeAsync().AsTask();

        var token = await drains.Task.WaitAsync(BusyMachine.Patience);
        Assert.False(token.IsCancellationRequested);
        if (hostStops)
            await hurry.CancelAsync();
        else
            _time.Advance(BusyMachine.Patience);
        Assert.True(token.IsCancellationRequested);
        await ended;
    }

    [Fact]
    public async Task A_group_that_ends_takes_the_service_with_it_but_not_the_host()
    {
        using var host = await StartAsync(static (_, _) => Task.CompletedTask);
        await _hasStarted.Task.WaitAsync(BusyMachine.Patience);
        await host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().DisposeAsync();
        await _lines.UntilAsync("Scripted will no longer run on this node");

        Assert.False(host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
        await Hosts.EndAsync(host);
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
                s.Configure<HostOptions>(static o => o.ShutdownTimeout = BusyMachine.Patience);
                s.AddMosaik("shop", Hosts.Curt).AddGroup("jobs", Hosts.Alone).AddLeaderOnly<TService>("jobs");
            },
            "Groups:jobs:Key=" + Hosts.GroupKey);
        await host.StartAsync();
        return host;
    }

    private sealed class Fault(string where)
    {
        public int Lives { get; set; }

        public bool IsOver { get; set; }

        public TaskCompletionSource Works { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Meet(string place)
        {
            if (place == where && !IsOver)
                throw place == "time-out" ? new TaskCanceledException("as HttpClient says it") : new InvalidOperationException("a bad entry");
        }
    }

    private sealed class Faulty : BackgroundService
    {
        private readonly Fault _fault;

        public Faulty(Fault fault)
        {
            _fault = fault;
            fault.Lives++;
            fault.Meet("constructor");
        }

        public override Task StartAsync(CancellationToken cancellationToken)
        {
            _fault.Meet("start");
            return base.StartAsync(cancellationToken);
        }

        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await Task.Yield();
            _fault.Meet("work");
            _fault.Meet("time-out");
            _fault.Works.SetResult();
        }
    }
}
