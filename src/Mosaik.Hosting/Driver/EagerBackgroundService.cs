using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>A background service that starts its work synchronously in <see cref="StartAsync"/>.</summary>
/// <remarks>
/// The base class only queues the work. If a later service fails to start, the queued work is canceled, and the host logs that as a second,
/// misleading failure.
/// </remarks>
internal abstract class EagerBackgroundService : BackgroundService
{
    private readonly CancellationTokenSource _stop = new();
    private Task? _work;

    /// <inheritdoc/>
    public override Task? ExecuteTask => _work;

    /// <inheritdoc/>
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        _work = ExecuteAsync(_stop.Token);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        _stop.Cancel();
        if (_work is not null)
            await _work.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // The host reports its errors.
    }

    /// <inheritdoc/>
    public override void Dispose()
    {
        // The source is not disposed, because a host may still stop its services afterwards.
        _stop.Cancel();
        base.Dispose();
    }
}
