using Mosaik.Discovery.Driver;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Waiting;

namespace Mosaik;

/// <content>Shuts the node down.</content>
public sealed partial class Network
{
    // When each shutdown phase must have finished, as a fraction of ShutdownTimeout since the start of the shutdown.
    private const double ClientFlushFraction = 0.2; // send the pending jobs of queue clients and outboxes; the vote handover starts afterwards
    private const double BroadcastDeliveryFraction = 0.4; // deliver the broadcasts that were already sent
    private const double VoteHandoverFraction = 0.5; // hand over the Raft votes; each group measures this from the start of its handover
    private const double DepartureFraction = 0.8; // drain the queues, and notify the peers
    private const double DisposalFraction = 0.95; // dispose the subsystems; the rest of the time is for the transport

    // The part of a host's time that is reserved for leaving after a final snapshot. It is the second half of the default ShutdownTimeout.
    private static readonly TimeSpan TimeAfterFinalSnapshots = TimeSpan.FromSeconds(2.5);

    // How long the members may take to leave after the host's time for its streams has ended.
    private static readonly TimeSpan LateLeavingTime = TimeSpan.FromSeconds(0.5);

    private (TimeSpan Deadline, bool MayBorrow)? _hostTimeout;
    private (TimeSpan Deadline, bool MayBorrow)? _hostTimeoutOfStreams; // on the clock of Local

    /// <summary>Limits streams and final snapshots to the time that a host has left. With <paramref name="mayBorrow"/>, they may use all of it.</summary>
    internal void SetHostTimeout(TimeSpan timeLeft, bool mayBorrow)
    {
        lock (_lock)
        {
            _hostTimeout ??= _groups is { } groups ? (groups.Context.Now + timeLeft, mayBorrow) : null;
            _hostTimeoutOfStreams ??= (Local.Now + timeLeft, mayBorrow);
        }
    }

    /// <summary>Hands over the votes, and stays for up to <see cref="NetworkOptions.QuorumHoldTime"/> while a quorum needs them.</summary>
    /// <param name="timeout">The time for the final writes, and for waiting for a standby.</param>
    /// <param name="mayHold">Whether the application has started. A release that fails must not delay its own rollback.</param>
    internal async Task HoldQuorumAsync(TimeSpan timeout, bool mayHold = true)
    {
        if (_groups is not { } groups)
            return;
        timeout = TimeMath.Max(timeout, groups.Context.VoteHandoverTimeout);
        var holdTime = mayHold && CheckReadiness() is { IsReady: true } or { IsOutageShared: true } ? _options.QuorumHoldTime : null;
        using (var deadline = new Deadline(_options.TimeProvider, timeout, "Final writes", cancellationToken: _abort.Token))
            await WaitOrAbandonAsync(RunStep("groups", () => new(groups.BeforeLeaving())), deadline.Token).ConfigureAwait(false);
        var handover = RunStep("groups", () => new(Task.WhenAll(groups.Drivers.Select(driver => driver.HandOverVoteAsync(timeout, holdTime)))));
        await WaitOrAbandonAsync(handover, _abort.Token).ConfigureAwait(false);
    }

    private void Fail(string component, Exception cause)
    {
        if (TryBeginStop(isGraceful: false, cause))
            NetworkLog.SubsystemFailed(_logger, cause, NetworkId, component);
    }

    private bool TryBeginStop(bool isGraceful, Exception? cause)
    {
        lock (_lock)
        {
            if (_stopTask is not null)
                return false;
            _stopTask = _options.Scheduler.StartApplicationCode(() => StopAsync(isGraceful, cause)); // it invokes application callbacks
            return true;
        }
    }

    private Task WhenStoppedAsync()
    {
        lock (_lock)
            return _stopTask ?? Task.CompletedTask;
    }

    /// <summary>Notifies peers while the links still work, and then stops the subsystems in reverse startup order.</summary>
    /// <remarks>
    /// Application callbacks can block a shutdown step, for example a peer filter that waits for a database. Each step therefore runs in
    /// its own task and is abandoned at its deadline, which reserves time for the remaining steps. <see cref="Abort"/> cancels
    /// <see cref="_abort"/>, which interrupts the graceful steps but not the disposal.
    /// </remarks>
    private async Task StopAsync(bool isGraceful, Exception? cause)
    {
        // Like calls, the running handlers of shared subscriptions may need every other subsystem, and may call this node's functions.
        if (isGraceful && _streams is { } sharing && sharing.HasSharing)
            await StopSharingAsync(sharing).ConfigureAwait(false);

        // Running calls may need every other subsystem, so they finish first, within the DrainTimeout of their handlers.
        if (isGraceful && _functions?.Subsystem.Server is { } functions && functions.BeginLeaving())
            await WaitOrAbandonAsync(RunStep("function calls", () => functions.DrainAsync(_abort.Token)), _abort.Token).ConfigureAwait(false);

        // The hold precedes the timed phases, because the node must still accept the connections of a returning voter.
        if (isGraceful && _options.QuorumHoldTime is not null)
            await HoldQuorumAsync(TimeSpan.Zero).ConfigureAwait(false);

        // Without a host, slow consumers get only a part of ShutdownTimeout.
        if (isGraceful && _streams is { } producers && _hostTimeoutOfStreams is (var hostDeadline, MayBorrow: true) && Local.Now < hostDeadline)
        {
            using var deadline = new Deadline(_options.TimeProvider, hostDeadline - Local.Now, "Draining", cancellationToken: _abort.Token);
            var closing = RunStep("streams", () => new(producers.CloseProducersAsync(static producer => !producer.IsBroadcast)));
            await WaitOrAbandonAsync(closing, deadline.Token).ConfigureAwait(false);
        }

        var startedAt = _options.TimeProvider.GetTimestamp();
        var (borrowableTime, borrowedTime) = (SetFinalSnapshotDeadline(), TimeSpan.Zero);
        if (isGraceful && _streams is { } streams && streams.MustLinger())
        {
            // Receivers of a broadcast connect to the sender. Before refusing new connections, give receivers that are still connecting
            // some time to get the messages that were already sent.
            // LingerAsync times out by itself. The next phase's deadline is only a backstop in case the call blocks.
            using var lingerDeadline = CreatePhaseDeadline(VoteHandoverFraction, _abort.Token);
            var lingerStep = RunStep("broadcasts", () => streams.LingerAsync(_options.ShutdownTimeout * BroadcastDeliveryFraction));
            await WaitOrAbandonAsync(lingerStep, lingerDeadline.Token).ConfigureAwait(false);
        }

        Local.Router.StopAccepting();
        if (isGraceful)
        {
            Local.IsGracefulShutdown = true;
            Local.BeginLeaving(); // the node rejects new API calls from now on

            // Discovery leaves last: peers disconnect on its leave notification, so the other subsystems must drain first. Part of the remaining
            // time is reserved for sending the notification, but draining gets at least half.
            var discovery = _subsystems.OfType<DiscoveryDriver>().ToArray();
            var remainingTime = GetTimeUntil(DepartureFraction);
            var notificationTime = discovery.Length == 0 ? TimeSpan.Zero : _options.Discovery.GracefulDepartureWindow;
            var drainTimeout = notificationTime < remainingTime / 2 ? remainingTime - notificationTime : remainingTime / 2;
            using (var drainDeadline = new Deadline(_options.TimeProvider, drainTimeout, "Draining", cancellationToken: _abort.Token))
                await LeaveAsync(_subsystems.Except(discovery), drainDeadline.Token).ConfigureAwait(false);
            borrowedTime = await WaitForFinalSnapshotsAsync(borrowableTime).ConfigureAwait(false);
            using var departureDeadline = CreatePhaseDeadline(DepartureFraction, _abort.Token);
            await LeaveAsync(discovery, departureDeadline.Token).ConfigureAwait(false);
        }

        using (var disposalDeadline = CreatePhaseDeadline(DisposalFraction, CancellationToken.None))
        {
            await WaitOrAbandonAsync(RunStep("a callback of Local.Termination", Terminate), disposalDeadline.Token).ConfigureAwait(false);
            for (var i = _subsystems.Count - 1; i >= 0; i--)
                await WaitOrAbandonAsync(RunStep(_subsystems[i].Name, _subsystems[i].DisposeAsync), disposalDeadline.Token).ConfigureAwait(false);
        }

        using var finalDeadline = CreatePhaseDeadline(1, CancellationToken.None);
        await WaitOrAbandonAsync(RunStep("the transport", _transport.DisposeAsync), finalDeadline.Token).ConfigureAwait(false);
        await WaitOrAbandonAsync(RunStep("background tasks", WaitForBackgroundTasksAsync), finalDeadline.Token).ConfigureAwait(false);
        if (_metricsEndpoint is { } metrics)
            await WaitOrAbandonAsync(RunStep("the metrics endpoint", metrics.DisposeAsync), finalDeadline.Token).ConfigureAwait(false);
        if (FormatRunningSteps() is { Length: > 0 } runningSteps)
        {
            NetworkLog.LeaveTimedOut(_logger, _options.ShutdownTimeout, runningSteps);
            _transport.Abort();
        }

        DeleteAddressFile(); // while the directory is locked, so that the file cannot belong to the next run
        _dataDirectory?.Dispose();
        NetworkLog.Stopped(_logger, NetworkId);
        if (cause is null)
            _completion.TrySetResult();
        else
            _completion.TrySetException(cause);

        TimeSpan GetTimeUntil(double fraction) => (_options.ShutdownTimeout * fraction) + borrowedTime - _options.TimeProvider.GetElapsedTime(startedAt);

        Deadline CreatePhaseDeadline(double fraction, CancellationToken token) =>
            new(_options.TimeProvider, GetTimeUntil(fraction), "Leaving", cancellationToken: token);

        ValueTask Terminate()
        {
            Local.Terminate(cause);
            return default;
        }
    }

    /// <summary>Finishes the messages of shared subscriptions, within the host's time or a configured <see cref="NetworkOptions.ShutdownTimeout"/>.</summary>
    private async Task StopSharingAsync(NetworkStreams streams)
    {
        var hostTime = _hostTimeoutOfStreams is var (hostDeadline, _) ? TimeMath.Max(hostDeadline - Local.Now, TimeSpan.Zero) : default(TimeSpan?);
        var timeout = hostTime ?? _options.ConfiguredShutdownTimeout ?? TimeSpan.MaxValue;
        using var finishing = new Deadline(_options.TimeProvider, timeout, "Draining", cancellationToken: _abort.Token);
        using var leaving = new Deadline(_options.TimeProvider, hostTime + LateLeavingTime ?? TimeSpan.MaxValue, "Leaving", cancellationToken: _abort.Token);
        var (wait, token) = (_hostTimeoutOfStreams?.MayBorrow == true ? FinishingWait.EvenIfVacant : FinishingWait.WhileServed, finishing.Token);
        await WaitOrAbandonAsync(RunStep("shared subscriptions", () => streams.StopMembersAsync(wait, token)), leaving.Token).ConfigureAwait(false);
    }

    /// <summary>Returns by how much the final snapshots may extend <see cref="NetworkOptions.ShutdownTimeout"/>.</summary>
    private TimeSpan SetFinalSnapshotDeadline()
    {
        if (_groups is not { Context: var context } groups)
            return TimeSpan.Zero;
        var (now, time) = (context.Now, context.VoteHandoverTimeout);
        if (_hostTimeout is var (hostDeadline, mayBorrow))
        {
            var hostTime = hostDeadline - now - TimeAfterFinalSnapshots;
            time = mayBorrow && groups.Drivers.Any(static driver => driver.NeedsFinalSnapshot) ? hostTime : TimeMath.Min(time, hostTime);
        }

        context.FinalSnapshotDeadline = now + time;
        return time - context.VoteHandoverTimeout;
    }

    /// <summary>Waits beyond the drain's deadline until the groups have left, and returns how long that took.</summary>
    private async ValueTask<TimeSpan> WaitForFinalSnapshotsAsync(TimeSpan timeout)
    {
        if (timeout <= TimeSpan.Zero || _groups is not { } groups)
            return TimeSpan.Zero;
        var startedAt = groups.Context.Now;
        using var deadline = new Deadline(_options.TimeProvider, timeout, "Saving snapshots", cancellationToken: _abort.Token);
        await WaitOrAbandonAsync(RunStep("groups", () => groups.StopAsync(isGraceful: true)), deadline.Token).ConfigureAwait(false);
        return groups.Context.Now - startedAt;
    }

    private ValueTask LeaveAsync(IEnumerable<ISubsystem> subsystems, CancellationToken cancellationToken) =>
        WaitOrAbandonAsync(Task.WhenAll(subsystems.Select(s => RunStep(s.Name, () => s.LeaveAsync(cancellationToken)))), cancellationToken);

    private async ValueTask WaitForBackgroundTasksAsync()
    {
        await Local.WaitForBackgroundTasksAsync().ConfigureAwait(false);
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
    }

    /// <summary>Runs a shutdown step in its own task, because it may block.</summary>
    private Task RunStep(string name, Func<ValueTask> step)
    {
        lock (_lock)
            _runningShutdownSteps.Add(name);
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
                _runningShutdownSteps.Remove(name);
        });
    }

    private string FormatRunningSteps()
    {
        lock (_lock)
            return string.Join(", ", _runningShutdownSteps.Distinct(StringComparer.Ordinal));
    }

    private static async ValueTask WaitOrAbandonAsync(Task step, CancellationToken cancellationToken)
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
