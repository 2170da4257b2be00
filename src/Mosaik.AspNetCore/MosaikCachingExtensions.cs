using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.Caching;
using Mosaik.AspNetCore.Caching.Hybrid;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;
using Mosaik.Primitives;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>
/// Registers caches that work across servers. Each method requires a call to <c>services.AddMosaik("name")</c>, in any
/// order.
/// </summary>
public static class MosaikCachingExtensions
{
    /// <summary>
    /// Registers an <see cref="IDistributedCache"/> that is replicated in the memory of all servers, for session state
    /// or as the L2 cache of other caches. A write completes when all responsive servers have the value. A read is an
    /// in-process lookup that queries the other servers on a miss.
    /// </summary>
    /// <remarks>
    /// The health check <c>mosaik-cache</c>, tagged <c>ready</c>, fails until a new server has copied the existing
    /// entries.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddMosaikCache().AddSession();
    /// </code>
    /// </example>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">Changes the cache options, such as the size limit. Null keeps the defaults.</param>
    /// <param name="name">
    /// The name of the underlying <see cref="Cache{TKey, TValue}"/>. Applications in one network share entries only if
    /// they use the same name.
    /// </param>
    /// <returns>The same service collection, for chaining.</returns>
    public static IServiceCollection AddMosaikCache(
        this IServiceCollection services, Func<CacheOptions, CacheOptions>? configure = null, string name = "distributed")
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (services.Any(static s => s.ServiceType == typeof(MosaikDistributedCache)))
            throw new InvalidOperationException(
                "AddMosaikCache was called twice. An application can have only one IDistributedCache, so remove one "
                + "of the calls.");

        // The FusionCache library needs a separate cache for its tag records. It is detected by name, to avoid a package reference.
        services.AddSingleton(provider => new MosaikDistributedCache(
            provider.RequireNode(nameof(AddMosaikCache)).Collections,
            name,
            (configure?.Invoke(new CacheOptions()) ?? new CacheOptions()) with { Format = DatumFormat.Postcard },
            provider.GetService<TimeProvider>() ?? TimeProvider.System,
            usesFusionCache: services.Any(static s => s.ServiceType.Name == "IFusionCacheProvider")));
        services.RemoveAll<IDistributedCache>();
        services.AddSingleton<IDistributedCache>(static provider => provider.GetRequiredService<MosaikDistributedCache>());
        services.AddSingleton<IBufferDistributedCache>(static provider => provider.GetRequiredService<MosaikDistributedCache>());
        services.AddHostedService<EagerActivator<MosaikDistributedCache>>();
        services.AddHealthChecks().Add(NodeHealthCheck.CreateComponentCheck("mosaik-cache", "cache", name));
        return services;
    }

    /// <summary>
    /// Replaces the <c>HybridCache</c> implementation, so that invalidations apply to all servers. After a call that sets an entry, removes
    /// a key or removes a tag has completed, no connected server returns the old value. The options, serializers and L2 cache configured
    /// for <c>AddHybridCache</c> still apply.
    /// </summary>
    /// <remarks>
    /// If a key or tag is removed while the value factory runs, the value is returned to the caller but is not cached.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddHybridCache().AddMosaik();
    /// </code>
    /// </example>
    /// <param name="cache">The builder returned by the most recent call to <c>AddHybridCache</c> or <c>AddKeyedHybridCache</c>.</param>
    /// <param name="name">
    /// The channel name. Applications in one network exchange invalidations only if they use the same name.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static IHybridCacheBuilder AddMosaik(this IHybridCacheBuilder cache, string name = "default")
    {
        ArgumentNullException.ThrowIfNull(cache);
        ArgumentException.ThrowIfNullOrEmpty(name);
        HybridRegistration.Replace(cache.Services, name);
        return cache;
    }

    /// <summary>
    /// Registers output caching in which <see cref="IOutputCacheStore.EvictByTagAsync"/> evicts on all servers. Each
    /// server stores its own responses.
    /// </summary>
    /// <remarks>A response is not cached if one of its tags was evicted after its request started.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddMosaikOutputCache();
    /// app.UseOutputCache();
    /// </code>
    /// </example>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">
    /// Configures policies and limits, as in <c>AddOutputCache</c>. Null keeps the defaults.
    /// </param>
    /// <param name="name">
    /// The channel name. Applications in one network exchange evictions only if they use the same name.
    /// </param>
    /// <returns>The same service collection, for chaining.</returns>
    public static IServiceCollection AddMosaikOutputCache(
        this IServiceCollection services, Action<OutputCacheOptions>? configure = null, string name = "default")
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        services.AddOutputCache(configure ?? (static _ => { }));
        services.Decorate<IOutputCacheStore, MosaikOutputCacheStore>(nameof(AddMosaikOutputCache), (provider, inner) =>
            new MosaikOutputCacheStore(inner, new EvictionBroadcaster(provider, inner, $"output-cache/1/{name}")));

        // As a startup filter, the store adds middleware that records which evictions preceded each request.
        return services.AddSingleton<IStartupFilter>(static provider => provider.GetRequiredService<MosaikOutputCacheStore>());
    }
}
