using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>A health check for the whole network, with the same result as <c>mosaik status</c>.</summary>
internal sealed class NetworkHealth(IServiceProvider provider, NodePlan plan) : IHealthCheck
{
    /// <summary>How long the first check waits for the nodes to respond. Later checks use the status that is already collected.</summary>
    private static readonly TimeSpan FirstLook = TimeSpan.FromSeconds(5);

    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var network = await provider.GetRequiredKeyedService<NodeStarter>(plan.ServiceKey).StartAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            var watcher = network.Monitor.Shared.Use();
            var verdict = (await watcher.SettleAsync(FirstLook, cancellationToken).ConfigureAwait(false)).Verdict;
            var facts = new Dictionary<string, object>(StringComparer.Ordinal) { ["problems"] = verdict.Problems.Count };
            if (verdict.Problems is [var worst, ..])
                (facts["why"], facts["means"], facts["fix"], facts["cure"]) = (worst.Why, worst.Means, worst.Cure, worst.Cure);
            var status = verdict.Level switch { Level.Well => HealthStatus.Healthy, Level.Impaired => HealthStatus.Degraded, _ => context.Registration.FailureStatus };
            return new HealthCheckResult(status, verdict.Sentence, data: facts);
        }
        catch (NetworkClosedException)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, "The node has stopped.");
        }
    }
}
