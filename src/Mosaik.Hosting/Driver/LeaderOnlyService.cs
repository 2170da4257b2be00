using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>The hosted service that starts and stops a leader-only service in the host's service order.</summary>
/// <param name="provider">The host's services.</param>
/// <param name="group">The group whose leader runs the service.</param>
/// <param name="name">The service's name in logs.</param>
/// <param name="factory">Creates the service in a scope.</param>
internal sealed class LeaderOnlyService(IServiceProvider provider, NodeComponent group, string name, Func<IServiceProvider, IHostedService> factory)
    : IHostedService
{
    private LeaderJobSupervisor? _supervisor;

    /// <inheritdoc/>
    public Task StartAsync(CancellationToken cancellationToken)
    {
        _supervisor = provider.GetRequiredKeyedService<LeaderJobSupervisor>(group);
        _supervisor.Start(new LeaderJob(provider, name, factory));
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => _supervisor?.StopAsync(cancellationToken) ?? Task.CompletedTask;
}
