using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// All that a host does as the leader of one group. It ends together, and the leadership with it: while other services of the host take
/// their time to stop, another node does the work.
/// </summary>
internal sealed class LeaderDuty(IServiceProvider provider, NodePart group) : IDisposable
{
    // Two hosts that stop at the same time would otherwise pass the lead back and forth, and a group takes no commands during an attempt.
    private static readonly TimeSpan AfterSuccess = TimeSpan.FromSeconds(1), AfterFailure = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly GroupLead _lead = group.Lead!(provider); // only groups have leaders
    private readonly TimeProvider _time = provider.Clock;
    private readonly List<Task> _work = [];
    private readonly CancellationTokenSource _stop = new(), _hurry = new(), _disposed = new();
    private Task? _stopped;

    /// <summary>Has a job run whenever this node leads.</summary>
    public void Begin(LeaderJob job)
    {
        lock (_lock)
            _work.Add(job.RunAsync(_lead.When, _stop.Token, _hurry.Token));
    }

    /// <summary>Stops all jobs, then gives the lead away.</summary>
    /// <param name="cancellationToken">The host's: its services are to stop now, gracefully or not.</param>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        Task stopped;
        lock (_lock)
            stopped = _stopped ??= StopOnceAsync([.. _work]);
        await using var hurry = cancellationToken.Register(_hurry.Cancel).ConfigureAwait(false);
        await stopped.ConfigureAwait(false);
    }

    /// <summary>Also for a host that is disposed without having been stopped. The sources have no timers, and jobs may still look at them.</summary>
    public void Dispose()
    {
        _disposed.Cancel();
        _stop.Cancel();
        _hurry.Cancel();
    }

    private async Task StopOnceAsync(Task[] jobs)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // no service is stopped under the lock
        _stop.Cancel();
        await Task.WhenAll(jobs).ConfigureAwait(false);
        var refusing = RefuseAsync(_disposed.Token);
        lock (_lock)
            _work.Add(refusing);
    }

    /// <summary>Steps down, now and whenever this node is elected in the time that it has left.</summary>
    private async Task RefuseAsync(CancellationToken end)
    {
        try
        {
            while (true)
            {
                await _lead.When.IsLeader().WaitAsync(end).ConfigureAwait(false);
                var pause = await _lead.StepDownAsync(end).ConfigureAwait(false) ? AfterSuccess : AfterFailure;
                await Task.Delay(pause, _time, end).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException or ObjectDisposedException)
        {
            // The group was left: there is no lead to give.
        }
    }
}
