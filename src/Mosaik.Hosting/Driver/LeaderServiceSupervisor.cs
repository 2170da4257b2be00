using Microsoft.Extensions.DependencyInjection;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Runs all leader-only services of one group. At shutdown, the services are stopped together and the node then steps down as leader.
/// Another node can therefore take over while the rest of the host is still stopping.
/// </summary>
internal sealed class LeaderServiceSupervisor(IServiceProvider provider, NodeRegistration node, NodeComponent group) : IDisposable
{
    // The delays between attempts to step down. Without a delay, two hosts that are both shutting down would pass leadership back and
    // forth. That would block writes, because a group accepts no commands during a leadership transfer.
    private static readonly TimeSpan DelayAfterSuccess = TimeSpan.FromSeconds(1), DelayAfterFailure = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly GroupLeadership _leadership = group.ResolveLeadership!(provider); // never null for a group
    private readonly TimeProvider _time = provider.Clock;
    private readonly DrainPhase _drain = provider.GetRequiredService<DrainPhase>();
    private readonly List<Task> _tasks = [];
    private readonly CancellationTokenSource _stopSource = new(); // asks the services to stop gracefully
    private readonly CancellationTokenSource _abortSource = new(); // the time for a graceful stop has elapsed
    private readonly CancellationTokenSource _disposeSource = new(); // stops DeclineLeadershipAsync
    private Task? _stopTask;

    /// <summary>Runs the service whenever this node is the leader.</summary>
    public void Start(LeaderServiceRunner runner)
    {
        lock (_lock)
            _tasks.Add(runner.RunAsync(_leadership, new DataReadiness(provider, node), _stopSource.Token, _abortSource.Token));
    }

    /// <summary>Stops all services and then steps down.</summary>
    /// <param name="cancellationToken">The host's token, which is canceled when the shutdown is no longer graceful.</param>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        Task stopTask;
        lock (_lock)
            stopTask = _stopTask ??= StopOnceAsync([.. _tasks]);
        await using var registration = cancellationToken.Register(_abortSource.Cancel).ConfigureAwait(false);
        await stopTask.ConfigureAwait(false);
    }

    /// <summary>
    /// Cancels the services, in case the host was disposed without being stopped. The token sources are not disposed, because they own no
    /// timers and running services may still use them.
    /// </summary>
    public void Dispose()
    {
        _disposeSource.Cancel();
        _stopSource.Cancel();
        _abortSource.Cancel();
    }

    private async Task StopOnceAsync(Task[] serviceTasks)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // leave the caller's lock first
        await _drain.LeaderOnlyCalls.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // stepping down would cancel them
        _stopSource.Cancel();
        await Task.WhenAll(serviceTasks).ConfigureAwait(false);
        var declineTask = DeclineLeadershipAsync(_disposeSource.Token);
        lock (_lock)
            _tasks.Add(declineTask);
    }

    /// <summary>Steps down now, and again whenever this node is elected during the shutdown.</summary>
    private async Task DeclineLeadershipAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await _leadership.When.IsLeader().WaitAsync(cancellationToken).ConfigureAwait(false);
                var delay = await _leadership.StepDownAsync(cancellationToken).ConfigureAwait(false) ? DelayAfterSuccess : DelayAfterFailure;
                await Task.Delay(delay, _time, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException or ObjectDisposedException)
        {
            // The node has left the group, so it is no longer the leader.
        }
    }
}
