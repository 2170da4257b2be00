using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>The place of a leader-only service among those of the host: it says when the service may begin, and when it has to end.</summary>
/// <param name="provider">The host's services.</param>
/// <param name="group">The group whose leader runs it.</param>
/// <param name="name">What the log calls it.</param>
/// <param name="make">Makes it in a scope.</param>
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
