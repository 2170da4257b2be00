using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Runs a hosted service while this node is the leader of a group. Each run creates a new service instance in a new dependency injection
/// scope.
/// </summary>
/// <remarks>
/// Exceptions from the service are logged and never propagate to the host. Every new leader runs the same service, so data that crashes the
/// service would otherwise stop one replica after another, and the replicas' data would be lost.
/// </remarks>
internal sealed class LeaderServiceRunner(IServiceProvider provider, Type serviceType, Func<IServiceProvider, IHostedService> factory)
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1), MaxBackoff = TimeSpan.FromMinutes(1);

    private readonly string _name = serviceType.Name;
    private readonly TimeProvider _time = provider.Clock;
    private readonly ILogger _logger = provider.Logger;
    private readonly TimeSpan _shutdownTimeout = provider.ShutdownTimeout;

    /// <summary>Runs until <paramref name="stopToken"/> is canceled or the group stops. Never throws.</summary>
    /// <param name="leadership">Provides awaitable conditions on the group (<c>When</c>), and lets this node step down.</param>
    /// <param name="readiness">Reports whether the node's data is usable, so that the service does not see empty or stale collections.</param>
    /// <param name="stopToken">Requests a graceful stop of the service.</param>
    /// <param name="abortToken">Signals that the time for a graceful stop has elapsed.</param>
    public async Task RunAsync(GroupLeadership leadership, DataReadiness readiness, CancellationToken stopToken, CancellationToken abortToken)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // host startup must not wait for the service
        var backoff = InitialBackoff;
        try
        {
            while (!stopToken.IsCancellationRequested)
            {
                var electionRound = await WaitUntilReadyLeaderAsync(leadership, readiness, stopToken).ConfigureAwait(false);

                // The scope covers the collections that the service opens later, and its locks and function calls restart it.
                using var reads = provider.UsesReadYourWrites ? ReadScope.Begin(electionRound) : null;
                if (reads is not null && !ReadProfile.IsExempt(serviceType))
                    await reads.PrepareAsync(new ReadProfile(), CancellationToken.None).ConfigureAwait(false);
                var startedAt = _time.GetTimestamp();
                var failure = await RunInstanceAsync(leadership.When, stopToken, abortToken).ConfigureAwait(false);
                if (failure is null || _time.GetElapsedTime(startedAt) >= MaxBackoff)
                    backoff = InitialBackoff;
                if (failure is null)
                    continue;
                var delay = Task.Delay(backoff, _time, stopToken); // started first, so that slow logging does not extend the backoff
                HostingLog.LeaderServiceFailed(_logger, failure, _name, DurationText.Format(backoff));
                await delay.ConfigureAwait(false);
                backoff = backoff * 2 < MaxBackoff ? backoff * 2 : MaxBackoff;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException or ObjectDisposedException)
        {
            if (!stopToken.IsCancellationRequested)
                HostingLog.LeaderServiceGroupStopped(_logger, _name, error.Message);
        }
    }

    /// <summary>
    /// Waits until this node is the leader and its collections have the previous leader's writes. A leader whose data stays unusable steps
    /// down, so that a healthy replica can run the service. The timeout doubles, because all replicas may be waiting for the same data.
    /// </summary>
    /// <returns>The last read round that may have started before the election.</returns>
    private async Task<long> WaitUntilReadyLeaderAsync(GroupLeadership leadership, DataReadiness readiness, CancellationToken stopToken)
    {
        for (var timeoutSeconds = 10; ; timeoutSeconds = Math.Min(2 * timeoutSeconds, 60))
        {
            await leadership.When.IsLeader().WaitAsync(stopToken).ConfigureAwait(false);
            var elected = leadership.When.Status.Current;
            var electionRound = ReadBarrier.LastStartedRound;
            var notReadyReason = await readiness.WaitUntilCurrentAsync(TimeSpan.FromSeconds(timeoutSeconds), stopToken).ConfigureAwait(false);
            var current = leadership.When.Status.Current;
            if (!elected.IsLeader || !current.IsLeader || current.Core.Term != elected.Core.Term)
                continue; // another node may have led and written in the meantime
            if (notReadyReason is null)
                return electionRound;
            HostingLog.WorkDelayed(_logger, $"The leader-only service {_name}", notReadyReason);
            await leadership.StepDownAsync(stopToken).ConfigureAwait(false);
        }
    }

    /// <summary>Runs one service instance until leadership is lost or the host stops. Returns the exception if it fails earlier.</summary>
    private async Task<Exception?> RunInstanceAsync(GroupWhen conditions, CancellationToken stopToken, CancellationToken abortToken)
    {
        using var lifetime = CancellationTokenSource.CreateLinkedTokenSource(stopToken);
        var stopRequested = conditions.IsLeader().Not().WaitAsync(lifetime.Token).AsTask();
        AsyncServiceScope? scope = null;
        IHostedService? service = null;
        Exception? failure = null;
        try
        {
            scope = provider.CreateAsyncScope();
            service = factory(scope.Value.ServiceProvider);
            await RunUntilStopRequestedAsync(service, stopRequested).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error;
        }

        lifetime.Cancel();
        await stopRequested.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // RunAsync detects a stopped group
        if (service is not null)
            await StopAsync(service, hasFailed: failure is not null, abortToken).ConfigureAwait(false);
        if (scope is { } createdScope)
            await RunStopStepAsync(() => createdScope.DisposeAsync().AsTask(), CancellationToken.None).ConfigureAwait(false);
        return failure;
    }

    private static async Task RunUntilStopRequestedAsync(IHostedService service, Task stopRequested)
    {
        // The token passed to StartAsync cancels only the startup, as in the .NET host. A running service is stopped by StopAsync.
        using (var startupCancellation = new CancellationTokenSource())
        {
            var start = StartAsync(service, startupCancellation.Token);
            if (await Task.WhenAny(start, stopRequested).ConfigureAwait(false) != start)
                startupCancellation.Cancel();
            try
            {
                await start.ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (startupCancellation.IsCancellationRequested)
            {
                return;
            }
        }

        // If the service completes normally, it is not restarted until this node loses and regains leadership.
        if (service is BackgroundService { ExecuteTask: { } work } && await Task.WhenAny(stopRequested, work).ConfigureAwait(false) == work)
            await work.ConfigureAwait(false);
        await stopRequested.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task StartAsync(IHostedService service, CancellationToken startupCancellation)
    {
        var lifecycle = service as IHostedLifecycleService;
        await (lifecycle?.StartingAsync(startupCancellation) ?? Task.CompletedTask).ConfigureAwait(false);
        await service.StartAsync(startupCancellation).ConfigureAwait(false);
        await (lifecycle?.StartedAsync(startupCancellation) ?? Task.CompletedTask).ConfigureAwait(false);
    }

    /// <summary>
    /// Stops the service in the same way as the .NET host. Every lifecycle method is called even if an earlier method fails, and the
    /// cancellation token fires after the shutdown timeout.
    /// </summary>
    private async Task StopAsync(IHostedService service, bool hasFailed, CancellationToken abortToken)
    {
        using var timeout = new CancellationTokenSource(_shutdownTimeout, _time);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, abortToken);
        var lifecycle = service as IHostedLifecycleService;
        await RunStopStepAsync(() => lifecycle?.StoppingAsync(deadline.Token), deadline.Token).ConfigureAwait(false);
        await RunStopStepAsync(() => service.StopAsync(deadline.Token), deadline.Token).ConfigureAwait(false);
        await RunStopStepAsync(() => lifecycle?.StoppedAsync(deadline.Token), deadline.Token).ConfigureAwait(false);
        if (service is BackgroundService { ExecuteTask.IsCompleted: false })
            HostingLog.LeaderServiceStillRunning(_logger, _name);
        else if (!hasFailed && service is BackgroundService { ExecuteTask.Exception: { } stopError })
            HostingLog.LeaderServiceFailedToStop(_logger, stopError.GetBaseException(), _name);
        await RunStopStepAsync(() => DisposeAsync(service), CancellationToken.None).ConfigureAwait(false);
    }

    private async Task RunStopStepAsync(Func<Task?> step, CancellationToken deadline)
    {
        try
        {
            await (step() ?? Task.CompletedTask).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            // The step was aborted, which is not a failure.
        }
        catch (Exception error)
        {
            HostingLog.LeaderServiceFailedToStop(_logger, error, _name);
        }
    }

    private static async Task DisposeAsync(IHostedService service)
    {
        if (service is IAsyncDisposable disposable)
            await disposable.DisposeAsync().ConfigureAwait(false);
        else
            (service as IDisposable)?.Dispose();
    }
}
