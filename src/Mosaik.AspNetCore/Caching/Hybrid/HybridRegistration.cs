using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Mosaik.Hosting.Driver;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// Replaces a registered <see cref="HybridCache"/> with Mosaik's implementation.
/// </summary>
/// <remarks>
/// <c>AddMosaik</c> is called on an <c>IHybridCacheBuilder</c>, which does not identify its cache, so the most recent registration is replaced.
/// If that is a keyed service, the builder could still belong to an unkeyed cache that was registered earlier. The unkeyed cache is then
/// replaced too, as a precaution: without Mosaik, it would miss the invalidations from other servers.
/// </remarks>
internal static class HybridRegistration
{
    private const string MethodName = "AddHybridCache().AddMosaik";

    public static void Replace(IServiceCollection services, string name)
    {
        var earlierReplacement = services
            .Select(static s => s.IsKeyedService ? null : s.ImplementationInstance).OfType<UnkeyedReplacement>().LastOrDefault();

        // Skip caches that are already replaced. A keyed cache then no longer has Microsoft's factory. The unkeyed cache stays a candidate
        // if it was only replaced as a precaution, because its own AddMosaik call may still follow.
        var isUnkeyedCandidate = earlierReplacement is null || earlierReplacement.IsPrecaution;
        var candidates = services
            .Where(s => s.ServiceType == typeof(HybridCache) && (s.IsKeyedService ? HasMicrosoftFactory(s) : isUnkeyedCandidate)).ToList();
        if (candidates is not [.., var lastRegistration])
            throw new InvalidOperationException($"{MethodName} was called twice. Call it once, directly after AddHybridCache or AddKeyedHybridCache.");
        if (lastRegistration is { IsKeyedService: true, KeyedImplementationFactory: { } originalFactory })
        {
            foreach (var registration in candidates.FindAll(s => Equals(s.ServiceKey, lastRegistration.ServiceKey)))
                services.Remove(registration);
            AddKeyed(services, name, lastRegistration.ServiceKey, originalFactory);
            var mustReplaceUnkeyed = earlierReplacement is null && candidates.Exists(static s => !s.IsKeyedService);
            if (!mustReplaceUnkeyed)
                return;
        }

        ReplaceUnkeyed(services, name, lastRegistration);
    }

    private static void AddKeyed(
        IServiceCollection services, string name, object? serviceKey, Func<IServiceProvider, object?, object> originalFactory)
    {
        services.AddKeyedSingleton<HybridCache>(serviceKey, (provider, key) => new MosaikHybridCache(
            provider, OptionsProbe.Run(provider, probe => originalFactory(probe, key)), provider.RequireNode(MethodName),
            FormattableString.Invariant($"{name}/{key}"), isKeyed: true));
        if (serviceKey != KeyedService.AnyKey)
            services.AddSingleton<IHostedService>(provider => new EagerActivator<HybridCache>(provider, serviceKey));
    }

    private static void ReplaceUnkeyed(IServiceCollection services, string name, ServiceDescriptor lastRegistration)
    {
        services.AddSingleton(new UnkeyedReplacement(IsPrecaution: lastRegistration.IsKeyedService));
        services.RemoveAll<HybridCache>().AddSingleton<HybridCache>(provider =>
        {
            if (lastRegistration.IsKeyedService)
                HybridLog.ReplacedBoth(provider.Logger, lastRegistration.ServiceKey);
            var options = provider.GetRequiredService<IOptions<HybridCacheOptions>>().Value;
            return new MosaikHybridCache(provider, options, provider.RequireNode(MethodName), name);
        });
        services.AddSingleton<IHostedService>(static provider => new EagerActivator<HybridCache>(provider));
    }

    private static bool HasMicrosoftFactory(ServiceDescriptor descriptor) =>
        descriptor.KeyedImplementationFactory?.Target?.GetType().Assembly == typeof(HybridCacheOptions).Assembly;

    /// <summary>A marker service that tells later calls that the unkeyed cache was replaced.</summary>
    private sealed record UnkeyedReplacement(bool IsPrecaution);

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

        public object? GetService(Type serviceType)
        {
            if (serviceType == typeof(IOptionsMonitor<HybridCacheOptions>))
                return this;
            return serviceType == typeof(IDistributedCache) ? null : services.GetService(serviceType);
        }

        public HybridCacheOptions Get(string? name)
        {
            _name = name;
            return new HybridCacheOptions();
        }

        public IDisposable? OnChange(Action<HybridCacheOptions, string?> listener) => null;
    }
}
