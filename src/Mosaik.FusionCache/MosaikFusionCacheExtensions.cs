using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik;
using Mosaik.FusionCache;
using ZiggyCreatures.Caching.Fusion;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers Mosaik as the FusionCache backplane.</summary>
public static class MosaikFusionCacheExtensions
{
    /// <summary>
    /// Uses the application's Mosaik node as the cache's backplane, so that all servers are notified of each change.
    /// This requires a call to <c>services.AddMosaik("name")</c>, in any order.
    /// </summary>
    /// <remarks>
    /// A server that may have missed messages expires all its entries within 5 s. The expired entries remain available
    /// for fail-safe.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddFusionCache().WithMosaikBackplane();
    /// </code>
    /// </example>
    /// <param name="cache">The builder that <c>AddFusionCache</c> returns.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static IFusionCacheBuilder WithMosaikBackplane(this IFusionCacheBuilder cache)
    {
        ArgumentNullException.ThrowIfNull(cache);
        var key = new object(); // a unique service key gives each cache its own backplane
        cache.Services.AddKeyedSingleton(key, static (provider, _) => new MosaikBackplane(
            provider.GetService<Network>() ?? throw new InvalidOperationException(
                "WithMosaikBackplane requires a Mosaik node. Call services.AddMosaik(\"network name\") before or "
                + "after it."),
            provider.GetService<TimeProvider>() ?? TimeProvider.System,
            provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.FusionCache") ?? NullLogger.Instance));

        // Build the cache when the host starts, so that its backplane is connected before the replica is ready.
        cache.Services.AddSingleton<IHostedService>(provider =>
            new CacheActivator(provider.GetRequiredService<IFusionCacheProvider>(), cache.CacheName));

        // Subscribing does not block, so waiting for it adds no delay. If it ran in the background, the cache could store entries before it
        // starts receiving invalidations.
        return cache
            .WithOptions(static options => options.WaitForInitialBackplaneSubscribe = true)
            .WithBackplane(provider => provider.GetRequiredKeyedService<MosaikBackplane>(key))
            .WithPostSetup((provider, builtCache) => provider.GetRequiredKeyedService<MosaikBackplane>(key).Cache = builtCache);
    }
}
