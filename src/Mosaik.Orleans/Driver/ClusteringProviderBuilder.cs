using Microsoft.Extensions.Configuration;
using Mosaik.Orleans.Driver;
using Orleans;
using Orleans.Hosting;
using Orleans.Providers;

// Orleans looks for providers only in application parts.
[assembly: ApplicationPart("Mosaik.Orleans")]
[assembly: RegisterProvider("Mosaik", "Clustering", "Silo", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("Mosaik", "Clustering", "Client", typeof(ClusteringProviderBuilder))]

namespace Mosaik.Orleans.Driver;

/// <summary>Configures clustering when the setting <c>Orleans:Clustering:ProviderType</c> is <c>Mosaik</c>.</summary>
internal sealed class ClusteringProviderBuilder : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseMosaikClustering(options => Read(configurationSection, options));

    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseMosaikClustering(options => Read(configurationSection, options));

    private static void Read(IConfigurationSection section, MosaikClusteringOptions options) =>
        (options.BaseReplicationOptions, options.Timeout, options.NodeKey) = ProviderSettings.Read(section, options.BaseReplicationOptions, options.Timeout, options.NodeKey);
}
