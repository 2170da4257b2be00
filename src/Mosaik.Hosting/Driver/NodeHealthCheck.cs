using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// The health checks of a node. They report <see cref="Network.CheckReadiness()"/>, the relay connection, and whether the live settings
/// (configuration that is read from a replicated map) have been applied.
/// </summary>
internal sealed class NodeHealthCheck(NodeStarter starter, Func<NodeStarter, Network, (HealthStatus Status, IEnumerable<string> Reasons)> check) : IHealthCheck
{
    /// <summary>Creates the liveness check, which fails when the process needs to be restarted.</summary>
    public static HealthCheckRegistration CreateLivenessCheck(NodeRegistration registration) =>
        CreateRegistration(registration.HealthCheckName, tag: "live", registration.ServiceKey, static (_, network) =>
        {
            var result = network.CheckReadiness();
            return (result.NeedsRestart ? HealthStatus.Unhealthy : HealthStatus.Healthy, result.RestartReasons);
        });

    /// <summary>Creates the readiness check, which fails while the replica must not receive requests.</summary>
    public static HealthCheckRegistration CreateReadinessCheck(NodeRegistration registration) =>
        CreateRegistration(registration.HealthCheckName + "-ready", tag: "ready", registration.ServiceKey, (starter, network) =>
        {
            var result = network.CheckReadiness();
            if (starter.Services.GetService<IHostApplicationLifetime>() is { ApplicationStopping.IsCancellationRequested: true } && !network.Completion.IsCompleted)
                return (HealthStatus.Unhealthy, [.. result.Reasons, "The host is stopping."]);
            var liveSettings = registration.Key is null ? LiveSettings.FindAll(starter.Services) : []; // only the default node has any
            string[] pendingReasons =
                [.. liveSettings.Where(static s => s.IsPending()).Select(static s => $"The live settings \"{s.Name}\" have not been applied yet.")];

            // A disconnected relay is reported but does not fail the check, because replicas may still reach each other directly.
            var lacksRelay = starter.Options?.Relay != RelayMode.Disabled && !network.Local.Address.Relays.Any();
            string[] relayReasons = lacksRelay ? ["No relay is connected."] : [];
            var status = pendingReasons.Length == 0 ? GetHealthStatus(result) : HealthStatus.Unhealthy;
            return (status, [.. result.Reasons, .. pendingReasons, .. relayReasons]);
        });

    /// <summary>Creates an additional readiness check for a single component (such as a collection) of the default node.</summary>
    /// <remarks><see cref="CreateReadinessCheck"/> also covers that component.</remarks>
    public static HealthCheckRegistration CreateComponentCheck(string checkName, string kind, string name) =>
        CreateRegistration(checkName, tag: "ready", MosaikBuilder.RootSection, (_, network) =>
        {
            var result = network.CheckReadiness(component => component.Kind == kind && component.Name == name);
            return (GetHealthStatus(result), result.Reasons);
        });

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var network = await starter.StartAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        var (status, reasons) = check(starter, network);
        var data = new Dictionary<string, object>(StringComparer.Ordinal)
        {
            ["node"] = network.Local.Id.ToString(null, null),
            ["peers"] = network.Discovery.Catalog.PeersCount,
        };
        var description = string.Join(' ', reasons) is { Length: > 0 } text ? text : null;
        return new HealthCheckResult(status == HealthStatus.Unhealthy ? context.Registration.FailureStatus : status, description, data: data);
    }

    /// <summary>
    /// Converts readiness to a health status. A replica is only degraded by an outage that all replicas share. Removing every replica from
    /// the load balancer would also stop local reads and the requests that do not use Mosaik.
    /// </summary>
    private static HealthStatus GetHealthStatus(NodeReadiness readiness)
    {
        if (readiness.IsReady)
            return HealthStatus.Healthy;
        return readiness.IsOutageShared ? HealthStatus.Degraded : HealthStatus.Unhealthy;
    }

    private static HealthCheckRegistration CreateRegistration(
        string name, string tag, string serviceKey, Func<NodeStarter, Network, (HealthStatus, IEnumerable<string>)> check) =>
        new(name, provider => new NodeHealthCheck(provider.GetRequiredKeyedService<NodeStarter>(serviceKey), check), null, [tag, "mosaik"]);
}
