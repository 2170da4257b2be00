using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Orleans.Runtime;

namespace Mosaik.Orleans.Driver;

/// <summary>
/// Keeps the node of a silo that has stopped for a while, if the others need its vote. Where all stop together the slowest would otherwise have no
/// majority to write that it is dead, which Orleans tries for minutes.
/// </summary>
internal sealed partial class LastVote(TableGroup group, ILocalSiloDetails silo, ILogger<LastVote> logger) : IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>After the silo has stopped, and before the node leaves.</summary>
    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        try
        {
            await group.WaitWhileNeededAsync(silo.SiloAddress, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is TimeoutException or OperationCanceledException or MosaikException)
        {
            GivenUp(logger, error);
        }
    }

    [LoggerMessage(7901, LogLevel.Debug, "This silo leaves the table of members, although the others may still need it.")]
    private static partial void GivenUp(ILogger logger, Exception error);
}
