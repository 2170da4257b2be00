using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>Runs a service while this node leads a group. Each run creates a new instance in a new scope.</summary>
/// <remarks>
/// A failure of the service never reaches the host. Every new leader runs the same service, so one bad entry would otherwise stop all
/// replicas and lose their data.
/// </remarks>
internal sealed class LeaderJob(IServiceProvider provider, string name, Func<IServiceProvider, IHostedService> make)
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1), LongestPause = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time = provider.Clock;
    private readonly ILogger _logger = provider.Logger;
    private readonly TimeSpan _timeToStop = provider.ShutdownTimeout;

    /// <summary>Runs until <paramref name="stop"/> is canceled or the group stops. Never throws.</summary>
    /// <param name="when">The group's conditions.</param>
    /// <param name="stop">Requests a graceful stop of the service.</param>
    /// <param name="hurry">Signals that the time for a graceful stop has elapsed.</param>
    public async Task RunAsync(GroupWhen when, CancellationToken stop, CancellationToken hurry)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding); // host startup must not wait for the service
        var pause = FirstPause;
        try
        {
            while (!stop.IsCancellationRequested)
            {
                await when.IsLeader().WaitAsync(stop).ConfigureAwait(false);
                var began = _time.GetTimestamp();
                var failure = await LeadAsync(when, stop, hurry).ConfigureAwait(false);
                if (failure is null || _time.GetElapsedTime(began) >= LongestPause)
                    pause = FirstPause;
                if (failure is null)
                    continue;
                var paused = Task.Delay(pause, _time, stop); // starts at the failure, however long logging takes
                HostingLog.JobFailed(_logger, failure, name, DurationText.Of(pause));
                await paused.ConfigureAwait(false);
                pause = pause * 2 < LongestPause ? pause * 2 : LongestPause;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException)
        {
            if (!stop.IsCancellationRequested)
                HostingLog.JobHasNoGroup(_logger, name, error.Message);
        }
    }

    /// <summary>
    /// Runs one service instance until leadership is lost or the host stops. Returns the exception if the instance fails earlier.
    /// </summary>
    private async Task<Exception?> LeadAsync(GroupWhen when, CancellationToken stop, CancellationToken hurry)
    {
        using var life = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var end = when.IsLeader().Not().WaitAsync(life.Token).AsTask();
        AsyncServiceScope? scope = null;
        IHostedService? service = null;
        Exception? failure = null;
        try
        {
            scope = provider.CreateAsyncScope();
            service = make(scope.Value.ServiceProvider);
            await ServeAsync(service, end).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error;
        }

        life.Cancel();
        await end.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the next wait reports a stopped group
        if (service is not null)
            await StopAsync(service, hasFailed: failure is not null, hurry).ConfigureAwait(false);
        if (scope is { } used)
            await StepAsync(() => used.DisposeAsync().AsTask(), CancellationToken.None).ConfigureAwait(false);
        return failure;
    }

    private static async Task ServeAsync(IHostedService service, Task end)
    {
        // As in a host, the startup token cancels only the startup. A running service is stopped by StopAsync.
        using (var tooLate = new CancellationTokenSource())
        {
            var start = StartAsync(service, tooLate.Token);
            if (await Task.WhenAny(start, end).ConfigureAwait(false) != start)
                tooLate.Cancel();
            try
            {
                await start.ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (tooLate.IsCancellationRequested)
            {
                return;
            }
        }

        // A service that has finished its work is not restarted before the next term.
        if (service is BackgroundService { ExecuteTask: { } work } && await Task.WhenAny(end, work).ConfigureAwait(false) == work)
            await work.ConfigureAwait(false);
        await end.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task StartAsync(IHostedService service, CancellationToken tooLate)
    {
        var lifecycle = service as IHostedLifecycleService;
        await (lifecycle?.StartingAsync(tooLate) ?? Task.CompletedTask).ConfigureAwait(false);
        await service.StartAsync(tooLate).ConfigureAwait(false);
        await (lifecycle?.StartedAsync(tooLate) ?? Task.CompletedTask).ConfigureAwait(false);
    }

    /// <summary>
    /// Stops the service as a host does: runs every step even if one fails, with a token that is canceled after the shutdown timeout.
    /// </summary>
    private async Task StopAsync(IHostedService service, bool hasFailed, CancellationToken hurry)
    {
        using var timeout = new CancellationTokenSource(_timeToStop, _time);
        using var over = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, hurry);
        var lifecycle = service as IHostedLifecycleService;
        await StepAsync(() => lifecycle?.StoppingAsync(over.Token), over.Token).ConfigureAwait(false);
        await StepAsync(() => service.StopAsync(over.Token), over.Token).ConfigureAwait(false);
        await StepAsync(() => lifecycle?.StoppedAsync(over.Token), over.Token).ConfigureAwait(false);
        if (service is BackgroundService { ExecuteTask.IsCompleted: false })
            HostingLog.JobOutlives(_logger, name);
        else if (!hasFailed && service is BackgroundService { ExecuteTask.Exception: { } late })
            HostingLog.JobFailedToStop(_logger, late.GetBaseException(), name);
        await StepAsync(() => DisposeAsync(service), CancellationToken.None).ConfigureAwait(false);
    }

    private async Task StepAsync(Func<Task?> step, CancellationToken over)
    {
        try
        {
            await (step() ?? Task.CompletedTask).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (over.IsCancellationRequested)
        {
            // The step was aborted, which is not a failure.
        }
        catch (Exception error)
        {
            HostingLog.JobFailedToStop(_logger, error, name);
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
