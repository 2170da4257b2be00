using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik;
using Mosaik.DistributedLock;
using Mosaik.DistributedLock.Driver;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Adds locks to a host.</summary>
public static class MosaikLockServiceCollectionExtensions
{
    /// <summary>
    /// Adds an <see cref="IDistributedLockProvider"/> whose locks the replicas keep among themselves. It needs <c>services.AddMosaik("name")</c>,
    /// before or after, and the setting <c>Mosaik:Replicas</c>.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="configure">Changes the options; null = nothing.</param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddMosaikLocks(this IServiceCollection services, Action<MosaikLockOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        var settings = services.AddOptions<MosaikLockOptions>();
        if (configure is not null)
            settings.Configure(configure);
        services.TryAddSingleton(static provider =>
        {
            var options = provider.GetRequiredService<IOptions<MosaikLockOptions>>().Value;
            var network = (options.NodeKey is { } key ? provider.GetKeyedService<Network>(key) : provider.GetService<Network>())
                ?? throw new InvalidOperationException(options.NodeKey is null
                    ? "AddMosaikLocks() needs a node: add services.AddMosaik(\"name of the network\")."
                    : $"MosaikLockOptions.NodeKey names no node: add services.AddKeyedMosaik(\"{options.NodeKey}\").");
            return new MosaikLockProvider(network, options, provider.GetService<ILogger<MosaikLockProvider>>());
        });
        services.AddSingleton<IDistributedLockProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());
        return services.AddHostedService<LockService>();
    }
}
