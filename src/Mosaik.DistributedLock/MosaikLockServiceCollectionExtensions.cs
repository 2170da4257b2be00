using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik;
using Mosaik.DistributedLock;
using Mosaik.DistributedLock.Driver;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers distributed locks for dependency injection.</summary>
public static class MosaikLockServiceCollectionExtensions
{
    /// <summary>
    /// Registers an <see cref="IDistributedLockProvider"/> whose locks are stored by the replicas themselves, and an
    /// <see cref="IDistributedSemaphoreProvider"/> and <see cref="IDistributedReaderWriterLockProvider"/> unless others are registered. This
    /// requires the setting <c>Mosaik:Replicas</c> and a call to <c>services.AddMosaik("name")</c>, in any order.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">Changes the lock options. Null keeps the defaults.</param>
    /// <returns>The same service collection, for chaining.</returns>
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
                    ? "AddMosaikLocks() requires a Mosaik node. Call services.AddMosaik(\"network name\")."
                    : "MosaikLockOptions.NodeKey does not match a registered node. "
                        + $"Call services.AddKeyedMosaik(\"{options.NodeKey}\").");
            return new MosaikLockProvider(network, options, provider.GetService<ILogger<MosaikLockProvider>>());
        });
        services.AddSingleton<IDistributedLockProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());

        // An application may get these from another store.
        services.TryAddSingleton<IDistributedSemaphoreProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());
        services.TryAddSingleton<IDistributedReaderWriterLockProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());
        return services.AddHostedService<LockService>();
    }
}
