using System.Globalization;
using Microsoft.Extensions.Configuration;
using Mosaik.Networking;
using Mosaik.Orleans.Driver;
using Mosaik.Primitives;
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

    private static void Read(IConfigurationSection section, MosaikClusteringOptions options)
    {
        foreach (var setting in section.GetChildren())
        {
            switch (setting.Key.ToUpperInvariant())
            {
                case "PROVIDERTYPE" or "SERVICEKEY" or "CONNECTIONNAME": // Aspire writes the last two for every provider
                    break;
                case "NODEKEY":
                    options.NodeKey = string.IsNullOrEmpty(setting.Value) ? null : setting.Value;
                    break;
                case "AFFECTSREADINESS":
                    options.AffectsReadiness = bool.TryParse(setting.Value, out var affects) ? affects : throw Invalid(setting, "must be true or false");
                    break;
                case "TIMEOUT":
                    options.Timeout = TimeSpan.TryParseExact(setting.Value, @"hh\:mm\:ss", CultureInfo.InvariantCulture, out var timeout)
                        ? timeout
                        : throw Invalid(setting, "must be a duration such as 00:00:10");
                    break;
                default:
                    throw Invalid(setting, "is not a setting of Mosaik clustering. The settings are Timeout, AffectsReadiness and NodeKey");
            }
        }
    }

    private static MosaikConfigurationException Invalid(IConfigurationSection setting, string problem) => new(SettingText.Visible(setting.Path), problem);
}
