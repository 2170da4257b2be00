using Microsoft.Extensions.Hosting;
using ZiggyCreatures.Caching.Fusion;

namespace Mosaik.FusionCache;

/// <summary>Builds a cache when the host starts, so that its backplane is connected before the replica is ready.</summary>
internal sealed class CacheActivator(IFusionCacheProvider caches, string name) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        caches.GetCache(name);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
