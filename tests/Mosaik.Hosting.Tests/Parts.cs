using Microsoft.Extensions.Hosting;
using Mosaik.Groups;
using PolyType;

namespace Mosaik.Hosting.Tests;

[GenerateShape]
public sealed partial record Sale(string Item, int Count);

/// <summary>A state machine that adds each command to a sum, and replies with the sum.</summary>
internal sealed class Counter : IStateMachine<int, Unit, int, int>
{
    private int _sum;

    public Primitives.UniqueId Signature => Primitives.UniqueId.From("counter of the hosting tests");

    public bool Fails { get; init; }

    public int Apply(int command, in ApplyContext context) => Fails ? throw new InvalidOperationException("a faulty machine") : _sum += command;

    public int Query(Unit query) => _sum;
}

/// <summary>Has a group injected before the host starts, and uses it at once.</summary>
internal sealed class CountingService(Group<int, Unit, int, int> group) : BackgroundService
{
    public TaskCompletionSource<int> Total { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await group.When.Online().WaitAsync(stoppingToken);
        await group.ExecuteAsync(2, stoppingToken);
        Total.SetResult((await group.ExecuteAsync(3, stoppingToken)).Reply);
    }
}

/// <summary>A hosted service that calls a test's delegate at each lifecycle step.</summary>
internal sealed class Scripted(Func<string, CancellationToken, Task> step) : IHostedLifecycleService, IAsyncDisposable
{
    public Task StartingAsync(CancellationToken cancellationToken) => step("starting", cancellationToken);

    public Task StartAsync(CancellationToken cancellationToken) => step("start", cancellationToken);

    public Task StartedAsync(CancellationToken cancellationToken) => step("started", cancellationToken);

    public Task StoppingAsync(CancellationToken cancellationToken) => step("stopping", cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => step("stop", cancellationToken);

    public Task StoppedAsync(CancellationToken cancellationToken) => step("stopped", cancellationToken);

    public ValueTask DisposeAsync() => new(step("dispose", CancellationToken.None));
}

/// <summary>Tracks the hosts in which <see cref="Job"/> is running.</summary>
internal sealed class JobTracker
{
    private readonly Lock _lock = new();
    private readonly List<IHost> _running = [];
    private readonly List<(Predicate<IReadOnlyList<IHost>> IsMet, TaskCompletionSource<IHost[]> Met)> _waiting = [];

    /// <summary>Waits until the job runs in just these hosts.</summary>
    public Task RunsInAsync(params IHost[] hosts) => UntilAsync(running => running.Count == hosts.Length && hosts.All(running.Contains));

    /// <summary>Waits until the job runs in one host, and returns that.</summary>
    public async Task<IHost> RunsInOneAsync() => Assert.Single(await UntilAsync(static running => running.Count == 1));

    public void Start(IHost host) => Change(host, static (running, host) => running.Add(host));

    public void End(IHost host) => Change(host, static (running, host) => running.Remove(host));

    private Task<IHost[]> UntilAsync(Predicate<IReadOnlyList<IHost>> isMet)
    {
        var met = new TaskCompletionSource<IHost[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock)
        {
            _waiting.Add((isMet, met));
            NotifyWaiters();
        }

        return met.Task.WaitAsync(BusyMachine.Timeout);
    }

    private void Change(IHost host, Action<List<IHost>, IHost> change)
    {
        lock (_lock)
        {
            change(_running, host);
            NotifyWaiters();
        }
    }

    private void NotifyWaiters()
    {
        foreach (var (_, met) in _waiting.Where(w => w.IsMet(_running)))
            met.TrySetResult([.. _running]);
    }
}

/// <summary>The host that a job runs in.</summary>
internal sealed record Owner(IHost Host);

/// <summary>Runs until it is stopped.</summary>
internal sealed class Job(JobTracker runs, Owner owner) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        runs.Start(owner.Host);
        try
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, stoppingToken);
        }
        finally
        {
            runs.End(owner.Host);
        }
    }
}

/// <summary>Signals when <see cref="SlowStart"/> enters and leaves its start method.</summary>
internal sealed class StartSignals
{
    public TaskCompletionSource HasBegun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TaskCompletionSource HasEnded { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
}

/// <summary>A hosted service whose start blocks until it is cancelled.</summary>
internal sealed class SlowStart(StartSignals starting) : IHostedService
{
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        starting.HasBegun.TrySetResult();
        try
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);
        }
        finally
        {
            starting.HasEnded.TrySetResult();
        }
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
