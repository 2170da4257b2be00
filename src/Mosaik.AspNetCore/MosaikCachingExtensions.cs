using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.Caching;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;
using Mosaik.Primitives;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>The caches of .NET on several servers. Each method needs <c>services.AddMosaik("name")</c>, before or after.</summary>
public static class MosaikCachingExtensions
{
    /// <summary>
    /// Adds an <see cref="IDistributedCache"/> in the memory of all servers, for sessions and as the second level of other caches. A write
    /// returns when the servers that answer have it; a read is a lookup in this process, and asks the others where that finds nothing.
    /// </summary>
    /// <remarks>The health check <c>mosaik-cache</c>, with the tag <c>ready</c>, fails until a new server has copied what the others have.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddMosaikCache().AddSession();
    /// </code>
    /// </example>
    /// <param name="services">The services.</param>
    /// <param name="configure">Changes the options, such as the bound in bytes; null = nothing.</param>
    /// <param name="name">The name of the <see cref="Cache{TKey, TValue}"/> of strings and bytes; services of one network that differ in it share nothing.</param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddMosaikCache(
        this IServiceCollection services, Func<CacheOptions, CacheOptions>? configure = null, string name = "distributed")
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (services.Any(static s => s.ServiceType == typeof(MosaikDistributedCache)))
            throw new InvalidOperationException("AddMosaikCache was called twice. A host has one IDistributedCache.");
        services.AddSingleton(provider => new MosaikDistributedCache(
            provider.RequireNode(nameof(AddMosaikCache)).Collections.Cache<string, byte[]>(
                name, (configure?.Invoke(new CacheOptions()) ?? new CacheOptions()) with { Format = DatumFormat.Postcard }),
            provider.GetService<TimeProvider>() ?? TimeProvider.System));
        services.RemoveAll<IDistributedCache>();
        services.AddSingleton<IDistributedCache>(static provider => provider.GetRequiredService<MosaikDistributedCache>());
        services.AddSingleton<IBufferDistributedCache>(static provider => provider.GetRequiredService<MosaikDistributedCache>());
        services.AddHostedService<Opening<MosaikDistributedCache>>();
        services.AddHealthChecks().Add(NodeHealth.OfPart("mosaik-cache", "cache", name));
        return services;
    }

    /// <summary>What one server sets or removes, by key or by tag, all others forget. Only keys and tags travel.</summary>
    /// <remarks>A value whose key or tag is removed while it is being made is returned to its caller, and not kept.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddHybridCache().AddMosaik();
    /// </code>
    /// </example>
    /// <param name="cache">What <c>AddHybridCache</c> returns.</param>
    /// <param name="name">Services of one network that differ in it do not hear each other.</param>
    /// <returns>The same builder.</returns>
    public static IHybridCacheBuilder AddMosaik(this IHybridCacheBuilder cache, string name = "default")
    {
        const string Method = "AddHybridCache().AddMosaik";
        ArgumentNullException.ThrowIfNull(cache);
        ArgumentException.ThrowIfNullOrEmpty(name);
        cache.Services.Decorate<HybridCache, MosaikHybridCache>(
            Method,
            (provider, inner) => new MosaikHybridCache(inner, provider.GetRequiredService<IMemoryCache>(), new Removals(provider, Method, $"hybrid-cache/1/{name}")),
            GuardedSecondLevel.Among);
        cache.Services.AddHostedService<Opening<MosaikHybridCache>>();
        return cache;
    }

    /// <summary>Adds output caching in which <see cref="IOutputCacheStore.EvictByTagAsync"/> evicts on all servers. Each keeps its own responses.</summary>
    /// <remarks>A response is not kept if one of its tags was evicted since its request began.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddMosaikOutputCache();
    /// app.UseOutputCache();
    /// </code>
    /// </example>
    /// <param name="services">The services.</param>
    /// <param name="configure">Policies and limits, as for <c>AddOutputCache</c>; null = none.</param>
    /// <param name="name">Services of one network that differ in it do not hear each other.</param>
    /// <returns>The same services.</returns>
    public static IServiceCollection AddMosaikOutputCache(
        this IServiceCollection services, Action<OutputCacheOptions>? configure = null, string name = "default")
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        services.AddOutputCache(configure ?? (static _ => { }));
        services.Decorate<IOutputCacheStore, MosaikOutputCacheStore>(nameof(AddMosaikOutputCache), (provider, inner) =>
            new MosaikOutputCacheStore(inner, new Removals(provider, nameof(AddMosaikOutputCache), $"output-cache/1/{name}")));
        return services.AddSingleton<IStartupFilter>(static provider => provider.GetRequiredService<MosaikOutputCacheStore>());
    }
}
