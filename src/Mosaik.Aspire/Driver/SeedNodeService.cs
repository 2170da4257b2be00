using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Aspire.Driver;

/// <summary>Runs the seed node of a network for the lifetime of the AppHost, and shows it in the Aspire dashboard.</summary>
internal sealed partial class SeedNodeService(MosaikResource resource, ResourceNotificationService notifications, ResourceLoggerService loggers)
    : BackgroundService
{
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        await resource.SeedNode.DisposeAsync().ConfigureAwait(false);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            var address = await resource.SeedNode.GetAddressAsync(stoppingToken).ConfigureAwait(false);
            LogStarted(loggers.GetLogger(resource), resource.Key.Name, resource.Name, address);
            await notifications.PublishUpdateAsync(
                resource,
                state => state with { State = KnownResourceStates.Running, Properties = [new(CustomResourceKnownProperties.Source, address)] })
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or global::Aspire.Hosting.DistributedApplicationException)
        {
            LogFailed(loggers.GetLogger(resource), error.Message);
            await notifications.PublishUpdateAsync(resource, static state => state with { State = KnownResourceStates.FailedToStart }).ConfigureAwait(false);
        }
    }

    [LoggerMessage(7701, LogLevel.Information,
        "To inspect the network, set MOSAIK_KEY to the value of the parameter {Key} and run: "
        + "mosaik ui -n {Network} -p {Address}")]
    private static partial void LogStarted(ILogger logger, string key, string network, string address);

    [LoggerMessage(7702, LogLevel.Error, "The seed node of the network failed to start: {Problem}")]
    private static partial void LogFailed(ILogger logger, string problem);
}
