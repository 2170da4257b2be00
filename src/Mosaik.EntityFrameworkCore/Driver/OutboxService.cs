using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Waiting;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Runs the forwarder of one <c>DbContext</c> type, which moves committed jobs from the outbox table to their work queues. Also adds the
/// <see cref="OutboxWriter"/> to the options of those contexts.
/// </summary>
internal sealed class OutboxService<TContext> : EagerBackgroundService, IHostedLifecycleService, IDbContextOptionsConfiguration<TContext>
    where TContext : DbContext
{
    private readonly IServiceProvider _provider;
    private readonly Lazy<(SqlOutboxStore Store, OutboxForwarder Forwarder, ILogger Logger)> _outbox;
    private readonly OutboxWriter _writer;

    public OutboxService(IServiceProvider provider, NodeRegistration registration)
    {
        // The node is resolved lazily, so that a context that only applies migrations does not start the node.
        _outbox = new(() =>
        {
            var services = registration.ResolveNetwork(provider).Services;
            var store = new SqlOutboxStore(provider, typeof(TContext), services.Groups.Context);
            NodeOutboxes.Of(services.Groups.Context).Add(store); // job control continues after the forwarder has stopped
            return (store, new OutboxForwarder(store, services, provider.Logger), provider.Logger);
        });
        (_provider, _writer) = (provider, new OutboxWriter(_outbox));
    }

    public void Configure(IServiceProvider serviceProvider, DbContextOptionsBuilder optionsBuilder) =>
        ((IDbContextOptionsBuilderInfrastructure)optionsBuilder.AddInterceptors(_writer)).AddOrUpdateExtension(new OutboxOptionsExtension());

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Starts forwarding after all hosted services have started, because one of those services may create the tables.</summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        // A design-time tool runs a temporary node. Jobs forwarded to that node from a real database would be lost.
        if (_provider.IsDesignTime)
            return;
        await _outbox.Value.Store.ValidateAsync().ConfigureAwait(false);
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        _outbox.Value.Store.GroupsContext.Scheduler.StartApplicationCode(() => _outbox.Value.Forwarder.RunAsync(stoppingToken));
}
