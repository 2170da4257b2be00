using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>A background service that starts its work synchronously in <see cref="StartAsync"/>.</summary>
/// <remarks>
/// <see cref="BackgroundService"/> only queues the work on the thread pool. If a later service then fails to start, the queued work is
/// canceled, and the host logs the cancellation as a second, misleading failure.
/// </remarks>
internal abstract class EagerBackgroundService : BackgroundService
{
    private readonly CancellationTokenSource _stop = new();
    private Task? _work;

    public override Task? ExecuteTask => _work;

    public override Task StartAsync(CancellationToken cancellationToken)
    {
        _work = ExecuteAsync(_stop.Token);
        return Task.CompletedTask;
    }

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        _stop.Cancel();
        if (_work is not null)
            await _work.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the host logs failures
    }

    public override void Dispose()
    {
        // Do not dispose the token source, because the host may call StopAsync after Dispose.
        _stop.Cancel();
        base.Dispose();
    }
}
