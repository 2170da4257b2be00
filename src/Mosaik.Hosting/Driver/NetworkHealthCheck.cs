using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>A health check for the whole network, with the same result as <c>mosaik status</c>.</summary>
internal sealed class NetworkHealthCheck(IServiceProvider provider, NodeRegistration registration) : IHealthCheck
{
    /// <summary>How long the first check waits for the nodes to respond. Later checks use the status that is already collected.</summary>
    private static readonly TimeSpan FirstCheckTimeout = TimeSpan.FromSeconds(5);

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var starter = provider.GetRequiredKeyedService<NodeStarter>(registration.ServiceKey);
        var network = await starter.StartAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            var watcher = network.Monitor.SharedWatcher.GetOrStart();
            var health = (await watcher.WaitUntilSettledAsync(FirstCheckTimeout, cancellationToken).ConfigureAwait(false)).Health;
            var data = new Dictionary<string, object>(StringComparer.Ordinal) { ["problems"] = health.Problems.Count };
            if (health.Problems is [var worstProblem, ..])
            {
                data["code"] = worstProblem.Code;
                data["cause"] = worstProblem.Cause;
                data["impact"] = worstProblem.Impact;
                data["fix"] = worstProblem.Fix;
            }

            var status = health.Level switch
            {
                Level.Healthy => HealthStatus.Healthy,
                Level.Degraded => HealthStatus.Degraded,
                _ => context.Registration.FailureStatus,
            };
            return new HealthCheckResult(status, health.Headline, data: data);
        }
        catch (NetworkClosedException)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, "The node has stopped.");
        }
    }
}
