using Mosaik.Discovery.Driver;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik;

/// <content>Shuts the node down.</content>
public sealed partial class Network
{
    /// <summary>
    /// The deadlines of the shutdown phases, as fractions of <see cref="NetworkOptions.ShutdownTimeout"/>. When a deadline passes, the next
    /// phase starts even if the current phase has not finished.
    /// </summary>
    private const double LingerShare = 0.4, VoteHandoverShare = 0.5, DepartureShare = 0.8, DisposalShare = 0.95;

    private void Fail(string component, Exception cause)
    {
        if (BeginStop(isGraceful: false, cause))
            NetworkLog.SubsystemFailed(_logger, cause, NetworkId, component);
    }

    private bool BeginStop(bool isGraceful, Exception? cause)
    {
        lock (_lock)
        {
            if (_stop is not null)
                return false;
            _stop = _options.Scheduler.StartApplicationCode(() => StopAsync(isGraceful, cause));
            return true;
        }
    }

    private Task WhenStoppedAsync()
    {
        lock (_lock)
            return _stop ?? Task.CompletedTask;
    }

    /// <summary>Notifies peers while the links still work, and then stops the subsystems in reverse startup order.</summary>
    /// <remarks>
    /// Application callbacks can block a shutdown step, for example a peer filter that waits for a database. Each step therefore runs in
    /// its own task and is abandoned at its deadline, which reserves time for the remaining steps.
    /// </remarks>
    private async Task StopAsync(bool isGraceful, Exception? cause)
    {
        var startedAt = _options.TimeProvider.GetTimestamp();
        if (isGraceful && _streams is { } streams && streams.MustLinger())
        {
            // Receivers of a broadcast connect to the sender. Before refusing new connections, give receivers that are still connecting
            // some time to get the messages that were already sent.
            using var lingering = Until(VoteHandoverShare, _abort.Token);
            await WaitOrAbandon(RunStep("broadcasts", () => streams.LingerAsync(_options.ShutdownTimeout * LingerShare)), lingering.Token).ConfigureAwait(false);
        }

        Local.Router.StopAccepting();
        if (isGraceful)
        {
            Local.IsGracefulShutdown = true;
            Local.BeginLeaving();
            using var leaving = Until(DepartureShare, _abort.Token);

            // Peers disconnect when they receive the leave notification, so producers must drain their queues first.
            var discovery = _subsystems.OfType<DiscoveryDriver>().ToArray();
            var total = (_options.ShutdownTimeout * DepartureShare) - _options.TimeProvider.GetElapsedTime(startedAt);
            var window = discovery.Length == 0 ? TimeSpan.Zero : _options.Discovery.GracefulDepartureWindow;
            var drainTimeout = window < total / 2 ? total - window : total / 2;
            using (var drained = new Deadline(_options.TimeProvider, drainTimeout, "Draining", null, null, leaving.Token))
                await LeaveAsync(_subsystems.Except(discovery), drained.Token).ConfigureAwait(false);
            await LeaveAsync(discovery, leaving.Token).ConfigureAwait(false);
        }

        using (var disposal = Until(DisposalShare, CancellationToken.None))
        {
            await WaitOrAbandon(RunStep("a callback of Local.Termination", Terminate), disposal.Token).ConfigureAwait(false);
            for (var i = _subsystems.Count - 1; i >= 0; i--)
                await WaitOrAbandon(RunStep(_subsystems[i].Name, _subsystems[i].DisposeAsync), disposal.Token).ConfigureAwait(false);
        }

        using var last = Until(1, CancellationToken.None);
        await WaitOrAbandon(RunStep("the transport", _transport.DisposeAsync), last.Token).ConfigureAwait(false);
        await WaitOrAbandon(RunStep("background tasks", WhenAllEndedAsync), last.Token).ConfigureAwait(false);
        if (_metricsEndpoint is { } metrics)
            await WaitOrAbandon(RunStep("the metrics endpoint", metrics.DisposeAsync), last.Token).ConfigureAwait(false);
        if (Unfinished() is { Length: > 0 } unfinished)
        {
            NetworkLog.LeaveTimedOut(_logger, _options.ShutdownTimeout, unfinished);
            _transport.Abort();
        }

        _data?.Dispose();
        NetworkLog.Stopped(_logger, NetworkId);
        if (cause is null)
            _completion.TrySetResult();
        else
            _completion.TrySetException(cause);

        Deadline Until(double share, CancellationToken token) => new(
            _options.TimeProvider,
            (_options.ShutdownTimeout * share) - _options.TimeProvider.GetElapsedTime(startedAt),
            "Leaving",
            null,
            null,
            token);

        ValueTask Terminate()
        {
            Local.Terminate(cause);
            return default;
        }
    }

    private ValueTask LeaveAsync(IEnumerable<ISubsystem> subsystems, CancellationToken cancellationToken) =>
        WaitOrAbandon(Task.WhenAll(subsystems.Select(s => RunStep(s.Name, () => s.LeaveAsync(cancellationToken)))), cancellationToken);

    private async ValueTask WhenAllEndedAsync()
    {
        await Local.WhenEndedAsync().ConfigureAwait(false);
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    /// <summary>Runs a shutdown step in its own task, because it may block.</summary>
    private Task RunStep(string name, Func<ValueTask> step)
    {
        lock (_lock)
            _runningSteps.Add(name);
        return _options.Scheduler.Start(async () =>
        {
            try
            {
                await step().ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // The step timed out. StopAsync logs the timeout once for all steps.
            }
            catch (Exception e)
            {
                NetworkLog.StopFailed(_logger, e, name);
            }

            lock (_lock)
                _runningSteps.Remove(name);
        });
    }

    private string Unfinished()
    {
        lock (_lock)
            return string.Join(", ", _runningSteps.Distinct(StringComparer.Ordinal));
    }

    private static async ValueTask WaitOrAbandon(Task step, CancellationToken cancellationToken)
    {
        try
        {
            await step.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The abandoned step finishes when the transport closes or the application code returns.
        }
    }
}
