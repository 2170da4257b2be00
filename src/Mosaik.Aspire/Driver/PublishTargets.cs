using Aspire.Hosting.ApplicationModel;

namespace Mosaik.Aspire.Driver;

/// <summary>Detects deployment targets that need extra setup for Mosaik or do not support it (docs/integrations/aspire.md#publishing).</summary>
/// <remarks>Targets are recognized by type name, so that this package does not have to reference the package of every target.</remarks>
internal static class PublishTargets
{
    public static IEnumerable<string> GetWarnings(MosaikResource network, IEnumerable<IResource> resources)
    {
        var targets = resources.Select(static resource => resource.GetType().Name).ToHashSet(StringComparer.Ordinal);
        if (targets.Contains("AzureContainerAppEnvironmentResource") || targets.Contains("AzureAppServiceEnvironmentResource"))
            yield return "Azure Container Apps and App Service do not support UDP between replicas, so the replicas will not find each other. Publish to Kubernetes or Compose";
        if (targets.Contains("DockerComposeEnvironmentResource") && network.Replicas > network.Members.Count)
        {
            yield return $"the Compose publisher ignores WithReplicas, and groups need {network.Replicas} running replicas. "
                + "Set deploy.replicas with PublishAsDockerComposeService, unless you already do";
        }

        if (targets.Contains("KubernetesEnvironmentResource") && network.PublishedPeers is null)
        {
            yield return "a Kubernetes Service does not resolve to the addresses of its pods. Add a headless Service and pass its name to WithPublishedPeers. "
                + "Also add a readiness probe on /ready, or a rolling update can lose the quorum";
        }
    }
}
