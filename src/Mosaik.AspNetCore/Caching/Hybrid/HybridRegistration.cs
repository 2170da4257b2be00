using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Mosaik.Hosting.Driver;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// Replaces a registered <see cref="HybridCache"/> with Mosaik's implementation. An <c>IHybridCacheBuilder</c> does not identify its cache,
/// so the most recent registration is replaced.
/// </summary>
internal static class HybridRegistration
{
    private const string Method = "AddHybridCache().AddMosaik";

    public static void Replace(IServiceCollection services, string name)
    {
        var replaced = services.Select(static s => s.IsKeyedService ? null : s.ImplementationInstance).OfType<Unkeyed>().LastOrDefault();
        var candidates = services
            .Where(s => s.ServiceType == typeof(HybridCache) && (s.IsKeyedService ? IsBuiltIn(s) : replaced is not { IsCertain: true })).ToList();
        if (candidates is not [.., var last])
            throw new InvalidOperationException($"{Method} was called twice. Call it once, directly after AddHybridCache or AddKeyedHybridCache.");
        if (last is { IsKeyedService: true, KeyedImplementationFactory: { } original })
        {
            candidates.FindAll(s => Equals(s.ServiceKey, last.ServiceKey)).ForEach(s => services.Remove(s));
            services.AddKeyedSingleton<HybridCache>(last.ServiceKey, (provider, key) => new MosaikHybridCache(
                provider, OptionsProbe.Run(provider, probe => original(probe, key)), provider.RequireNode(Method), FormattableString.Invariant($"{name}/{key}"), isKeyed: true));
            if (last.ServiceKey != KeyedService.AnyKey)
                services.AddSingleton<IHostedService>(provider => new EagerActivator<HybridCache>(provider, last.ServiceKey));

            // The builder could also belong to an unkeyed cache that was registered earlier. Replace that cache too, because it would
            // otherwise serve stale values.
            if (replaced is not null || candidates.TrueForAll(static s => s.IsKeyedService))
                return;
        }

        services.AddSingleton(new Unkeyed(IsCertain: !last.IsKeyedService));
        services.RemoveAll<HybridCache>().AddSingleton<HybridCache>(provider =>
        {
            if (last.IsKeyedService)
                HybridLog.ReplacedBoth(provider.Logger, last.ServiceKey);
            return new MosaikHybridCache(provider, provider.GetRequiredService<IOptions<HybridCacheOptions>>().Value, provider.RequireNode(Method), name);
        });
        services.AddSingleton<IHostedService>(static provider => new EagerActivator<HybridCache>(provider));
    }

    private static bool IsBuiltIn(ServiceDescriptor keyed) => keyed.KeyedImplementationFactory?.Target?.GetType().Assembly == typeof(HybridCacheOptions).Assembly;

    /// <summary>Records that the unkeyed cache was replaced, and whether the call unambiguously referred to that cache.</summary>
    private sealed record Unkeyed(bool IsCertain);

    /// <summary>
    /// Finds the named options of a keyed cache. Only the cache's service factory knows the options name, so the probe runs that factory
    /// without an L2 cache and records which name it requests.
    /// </summary>
    private sealed class OptionsProbe(IServiceProvider services) : IServiceProvider, IOptionsMonitor<HybridCacheOptions>
    {
        private string? _name;

        public HybridCacheOptions CurrentValue => Get(Options.DefaultName);

        public static HybridCacheOptions Run(IServiceProvider services, Action<IServiceProvider> factory)
        {
            var probe = new OptionsProbe(services);
            factory(probe);
            return services.GetRequiredService<IOptionsMonitor<HybridCacheOptions>>().Get(probe._name ?? throw new NotSupportedException(
                "AddMosaik cannot find the options of a keyed cache with this version of Microsoft.Extensions.Caching.Hybrid. Update MosaikNet.AspNetCore."));
        }

        public object? GetService(Type serviceType) =>
            serviceType == typeof(IOptionsMonitor<HybridCacheOptions>) ? this : serviceType == typeof(IDistributedCache) ? null : services.GetService(serviceType);

        public HybridCacheOptions Get(string? name)
        {
            _name = name;
            return new HybridCacheOptions();
        }

        public IDisposable? OnChange(Action<HybridCacheOptions, string?> listener) => null;
    }
}
