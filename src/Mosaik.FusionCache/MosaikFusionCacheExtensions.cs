using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik;
using Mosaik.FusionCache;
using ZiggyCreatures.Caching.Fusion;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>FusionCache on several servers.</summary>
public static class MosaikFusionCacheExtensions
{
    /// <summary>
    /// Makes the host's node the backplane of a cache: what one server changes, all know. It needs <c>services.AddMosaik("name")</c>, before or
    /// after.
    /// </summary>
    /// <remarks>A server that may have missed messages expires all its entries within 5 s. They stay for fail-safe.</remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddFusionCache().WithMosaikBackplane();
    /// </code>
    /// </example>
    /// <param name="cache">What <c>AddFusionCache</c> returns.</param>
    /// <returns>The same builder.</returns>
    public static IFusionCacheBuilder WithMosaikBackplane(this IFusionCacheBuilder cache)
    {
        ArgumentNullException.ThrowIfNull(cache);
        var key = new object();
        cache.Services.AddKeyedSingleton(key, static (provider, _) => new MosaikBackplane(
            provider.GetService<Network>() ?? throw new InvalidOperationException(
                "WithMosaikBackplane needs a node: call services.AddMosaik(\"name of the network\"), before or after it."),
            provider.GetService<TimeProvider>() ?? TimeProvider.System,
            provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.FusionCache") ?? NullLogger.Instance));

        cache.Services.AddSingleton<IHostedService>(provider => new CacheOpening(provider.GetRequiredService<IFusionCacheProvider>(), cache.CacheName));

        // Subscribing waits for nobody. In the background, a cache could have entries before it hears of their removal.
        return cache
            .WithOptions(static options => options.WaitForInitialBackplaneSubscribe = true)
            .WithBackplane(provider => provider.GetRequiredKeyedService<MosaikBackplane>(key))
            .WithPostSetup((provider, made) => provider.GetRequiredKeyedService<MosaikBackplane>(key).Cache = made);
    }
}
