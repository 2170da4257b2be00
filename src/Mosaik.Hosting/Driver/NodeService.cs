using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Hosting.Driver;

/// <summary>Starts a node and opens its parts with the host, and ends the host when the node fails.</summary>
internal sealed class NodeService(IServiceProvider provider, NodePlan plan) : EagerBackgroundService
{
    private NodeStarter? _starter;

    /// <summary>Resolved when the service starts.</summary>
    private NodeStarter Starter => _starter ??= provider.GetRequiredKeyedService<NodeStarter>(plan.ServiceKey);

    /// <inheritdoc/>
    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        // A start that throws because the host was told to end crashes the program. So only one is given up that the program has made wait.
        var start = Starter.StartAsync();
        await start.WaitAsync(Starter.Options?.OnlineTimeout > TimeSpan.Zero ? cancellationToken : CancellationToken.None).ConfigureAwait(false);
        foreach (var part in plan.Parts)
            part.Open(provider);
        Starter.WarnOfUnusedCollections();
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var network = await Starter.StartAsync().ConfigureAwait(false);
        try
        {
            await network.Completion.WaitAsync(stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The host stops; the node stays until its other services have.
        }
        catch
        {
            // The host ends when this throws, but as if all were well: what restarts programs looks at the exit code.
            if (Environment.ExitCode == 0)
                Environment.ExitCode = 1;
            throw;
        }
    }
}
