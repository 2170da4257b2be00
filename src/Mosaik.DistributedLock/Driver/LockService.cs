using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>
/// Joins the lock group when the host starts, because the other servers need this server's vote even if it never requests a lock.
/// </summary>
internal sealed class LockService(IServiceProvider services) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        services.GetRequiredService<MosaikLockProvider>();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
