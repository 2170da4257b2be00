using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Storage.Driver;

namespace Mosaik.Hosting.Driver;

/// <summary>Starts a node and opens its components when the host starts, and stops the host if the node fails.</summary>
internal sealed class NodeService(IServiceProvider provider, NodeRegistration registration) : EagerBackgroundService
{
    private NodeStarter Starter => field ??= provider.GetRequiredKeyedService<NodeStarter>(registration.ServiceKey);

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        // A node normally starts quickly, so ignore cancellation: throwing here on a shutdown request would crash the process. Honor
        // cancellation only if OnlineTimeout is set, because startup can then take a long time.
        var start = Starter.StartAsync();
        await start.WaitAsync(Starter.Options?.OnlineTimeout > TimeSpan.Zero ? cancellationToken : CancellationToken.None).ConfigureAwait(false);
        Starter.Development?.OnStarted();
        foreach (var component in registration.Components)
            component.Open(provider);
        Starter.WarnOfUnusedCollections();
        if (Starter is { Development: { } development, Options: { } options })
            await development.OnOpenedAsync(Starter.Network, options, cancellationToken).ConfigureAwait(false);
        provider.TestCluster?.OnOpened(Starter.Network);
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var network = await Starter.StartAsync().ConfigureAwait(false);
        try
        {
            if (network.Groups.Context.RegisteredNames is { } names)
                await names.StoreWhenReadyAsync(() => HasAcceptedRelease(network), network.WaitUntilStoppedAsync(), stoppingToken).ConfigureAwait(false);
            await network.WaitUntilStoppedAsync().WaitAsync(stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The host is stopping. The node keeps running until the other services have stopped.
        }
        catch when (network.WaitUntilStoppedAsync().IsFaulted && provider.GetService<IHostApplicationLifetime>() is { } lifetime)
        {
            // The node has logged its failure. The host would rethrow it from Run, and the process would abort instead of exiting with code 1.
            if (Environment.ExitCode == 0)
                Environment.ExitCode = 1;
            lifetime.StopApplication();
        }
    }

    // A group that does not affect readiness can still be refused.
    private static bool HasAcceptedRelease(Network network) =>
        network.CheckReadiness().IsReady && Array.TrueForAll(network.Groups.Drivers, static group => group.Status.Current.Suspension is not { Kind: SuspensionKind.DefinitionConflict });
}
