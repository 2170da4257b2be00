using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Adapts a leader-only service to <see cref="IHostedService"/>, so that the host starts and stops it in registration order with the other
/// hosted services.
/// </summary>
/// <param name="provider">The host's services.</param>
/// <param name="group">The group whose leader runs the service.</param>
/// <param name="serviceType">The service's class.</param>
/// <param name="factory">Creates the service in a scope.</param>
internal sealed class LeaderOnlyService(IServiceProvider provider, NodeComponent group, Type serviceType, Func<IServiceProvider, IHostedService> factory)
    : IHostedService
{
    private LeaderServiceSupervisor? _supervisor;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (provider.IsDesignTime)
            return Task.CompletedTask;
        _supervisor = provider.GetRequiredKeyedService<LeaderServiceSupervisor>(group);
        _supervisor.Start(new LeaderServiceRunner(provider, serviceType, factory));
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => _supervisor?.StopAsync(cancellationToken) ?? Task.CompletedTask;
}
