using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>Keeps the <see cref="LiveSettings"/> of a host in sync with their maps.</summary>
internal sealed partial class LiveSettingsService(IServiceProvider provider) : EagerBackgroundService
{
    private (LiveSettings Settings, Map<string, string> Map)[] _sources = [];

    /// <summary>Opens the maps during startup, so that invalid options prevent the host from starting.</summary>
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        var starter = provider.GetRequiredKeyedService<NodeStarter>(MosaikBuilder.RootSection);
        _sources = [.. LiveSettings.FindAll(provider).Select(settings => (settings, settings.Open(starter)))];
        return base.StartAsync(cancellationToken);
    }

    /// <summary>
    /// Watches the maps for changes. This service does not close the maps. They are closed when the node leaves the network, which also
    /// transfers leadership of each map to another node.
    /// </summary>
    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        Task.WhenAll(_sources.Select(source => WatchAsync(source.Settings, source.Map, stoppingToken)));

    private async Task WatchAsync(LiveSettings settings, Map<string, string> map, CancellationToken stoppingToken)
    {
        try
        {
            await foreach (var update in map.WatchAsync(stoppingToken).ConfigureAwait(false))
            {
                // The first update is available synchronously, and the application's change listeners must not block the start of the host.
                await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
                try
                {
                    settings.Apply(update.Snapshot);
                }
                catch (AggregateException e)
                {
                    LogApplyFailed(provider.Logger, e, settings.Name);
                }
            }
        }
        catch (Exception e) when (e is NetworkClosedException || (e is OperationCanceledException && stoppingToken.IsCancellationRequested))
        {
            // The host is stopping, or the map has failed and logged the failure. The settings keep their last values.
        }
    }

    [LoggerMessage(7210, LogLevel.Error,
        "Failed to apply changed settings from the map \"{Map}\": code that reads them threw an exception. "
        + "Correct the values in the map.", EventName = "Refused")]
    private static partial void LogApplyFailed(ILogger logger, Exception error, string map);
}
