using System.Globalization;
using Microsoft.Extensions.Configuration;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver.Records;

/// <summary>Connects a host's default node to the record of the cluster id that its chart or Compose file provides.</summary>
internal static class ClusterRecords
{
    /// <summary>Holds <c>configmap/NAME</c> or the path of a file. It is no key of the Mosaik section, which a rolled-back image would reject.</summary>
    public const string Variable = "MOSAIK_CLUSTER_RECORD";

    private const string ConfigMapPrefix = "configmap/", AccountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount";

    public static NetworkOptions Apply(NetworkOptions options, IConfiguration? configuration)
    {
        if (configuration?[Variable] is not { Length: > 0 } place)
            return options;
        if (!place.StartsWith(ConfigMapPrefix, StringComparison.Ordinal))
        {
            var file = new FileClusterRecord(place);
            return options with { ClusterId = options.ClusterId ?? file.Read(), Policy = options.Policy with { ClusterRecord = file } };
        }

        if (configuration["KUBERNETES_SERVICE_HOST"] is not { Length: > 0 } host
            || !ushort.TryParse(configuration["KUBERNETES_SERVICE_PORT"], CultureInfo.InvariantCulture, out var port))
        {
            throw new MosaikConfigurationException(
                Variable, "names a ConfigMap, but this process does not run on Kubernetes. Set it to the path of a file, or remove it");
        }

        var configMap = new ConfigMapClusterRecord(place[ConfigMapPrefix.Length..], new UriBuilder(Uri.UriSchemeHttps, host, port).Uri, AccountDirectory);
        return options with { Policy = options.Policy with { ClusterRecord = configMap } };
    }
}
