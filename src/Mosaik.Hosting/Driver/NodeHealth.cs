using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Live: the node runs. Ready: it can be reached, and all groups and collections have a leader and a state that is up to date, so that
/// requests are answered rather than refused.
/// </summary>
internal sealed class NodeHealth(IServiceProvider provider, NodePlan plan, bool isReadiness) : IHealthCheck
{
    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var starter = provider.GetRequiredKeyedService<NodeStarter>(plan.ServiceKey);
        var network = await starter.StartAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        if (network.Local.Termination.IsCancellationRequested)
            return new HealthCheckResult(context.Registration.FailureStatus, "The node has stopped.");
        string[] obstacles = isReadiness ? [.. ObstaclesOf(network)] : [];

        // Replicas that reach each other directly serve without their relay.
        var lacksRelay = starter.Options?.Relay != RelayMode.Disabled && !network.Local.Address.Relays.Any();
        string[] remarks = isReadiness && lacksRelay ? ["No relay is connected."] : [];
        var description = string.Join(' ', [.. obstacles, .. remarks]) is { Length: > 0 } text ? text : null;
        var facts = new Dictionary<string, object>(StringComparer.Ordinal)
        {
            ["node"] = network.Local.Id.ToString(null, null),
            ["peers"] = network.Discovery.Catalog.PeersCount,
        };
        return new HealthCheckResult(obstacles.Length == 0 ? HealthStatus.Healthy : context.Registration.FailureStatus, description, data: facts);
    }

    private IEnumerable<string> ObstaclesOf(Network network)
    {
        if (!network.Local.IsOnline)
            yield return "The node has no address at which others reach it.";
        foreach (var part in plan.Parts)
        {
            if (part.Obstacle(provider) is { } obstacle)
                yield return $"The {part} {obstacle}.";
        }
    }
}
