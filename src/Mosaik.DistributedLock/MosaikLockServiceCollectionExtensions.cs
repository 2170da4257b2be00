using Medallion.Threading;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.DistributedLock;
using Mosaik.Hosting;
using Mosaik.Hosting.Driver;
using Mosaik.Hosting.Driver.Presets;
using Mosaik.Hosting.Settings;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers distributed locks for dependency injection.</summary>
public static class MosaikLockServiceCollectionExtensions
{
    /// <summary>
    /// Registers an <see cref="IDistributedLockProvider"/> whose locks are stored by the application's own replicas. Also registers an
    /// <see cref="IDistributedSemaphoreProvider"/> and an <see cref="IDistributedReaderWriterLockProvider"/>, unless these services are
    /// already registered. Requires the setting <c>Mosaik:Replicas</c> and a call to <c>services.AddMosaik("name")</c> before or after this
    /// call.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">Changes the lock options. Null keeps the defaults.</param>
    /// <returns>The same service collection, for chaining.</returns>
    public static IServiceCollection AddMosaikLocks(this IServiceCollection services, Action<MosaikLockOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        var optionsBuilder = services.AddOptions<MosaikLockOptions>();
        if (configure is not null)
            optionsBuilder.Configure(configure);
        services.TryAddSingleton(static provider =>
        {
            var options = provider.GetRequiredService<IOptions<MosaikLockOptions>>().Value;
            var rootSection = new SettingsSection(provider.GetService<IConfiguration>(), MosaikBuilder.RootSection);
            var lockSection = rootSection.GetSection(options.NodeKey is { } key ? $"Networks:{key}:Locks" : "Locks");
            options.BaseReplicationOptions = lockSection.Bind(options.BaseReplicationOptions);
            var network = provider.RequireNode("AddMosaikLocks()", options.NodeKey);
            return new MosaikLockProvider(network, options, provider.GetService<ILogger<MosaikLockProvider>>());
        });

        // The provider joins its group only after the node has started. This marker lets AddMosaikCluster check the settings beforehand.
        services.AddSingleton(static provider => new GroupInUse(provider.GetRequiredService<IOptions<MosaikLockOptions>>().Value.NodeKey));
        services.AddSingleton<IDistributedLockProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());

        // Keep existing registrations, because the application may use another backend for semaphores and reader-writer locks.
        services.TryAddSingleton<IDistributedSemaphoreProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());
        services.TryAddSingleton<IDistributedReaderWriterLockProvider>(static provider => provider.GetRequiredService<MosaikLockProvider>());

        // Create the provider at startup. The lock group needs this server for its quorum, even if this server never requests a lock.
        return services.AddHostedService<EagerActivator<MosaikLockProvider>>();
    }
}
