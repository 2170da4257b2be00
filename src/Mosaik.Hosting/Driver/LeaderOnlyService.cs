using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>The hosted service that starts and stops a leader-only service in the host's service order.</summary>
/// <param name="provider">The host's services.</param>
/// <param name="group">The group whose leader runs the service.</param>
/// <param name="name">The service's name in logs.</param>
/// <param name="make">Creates the service in a scope.</param>
internal sealed class LeaderOnlyService(IServiceProvider provider, NodePart group, string name, Func<IServiceProvider, IHostedService> make)
    : IHostedService
{
    private LeaderDuty? _duty;

    /// <inheritdoc/>
    public Task StartAsync(CancellationToken cancellationToken)
    {
        _duty = provider.GetRequiredKeyedService<LeaderDuty>(group);
        _duty.Begin(new LeaderJob(provider, name, make));
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => _duty?.StopAsync(cancellationToken) ?? Task.CompletedTask;
}
