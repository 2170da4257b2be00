using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Functions;
using Mosaik.Functions.Driver;

namespace Mosaik.Hosting.Driver;

/// <summary>Serves the functions of one node.</summary>
/// <remarks>The handlers accept local calls until all hosted services have stopped, because draining requests and jobs may call them.</remarks>
internal sealed class FunctionService(IServiceProvider provider, NodeRegistration node) : EagerBackgroundService, IHostedLifecycleService
{
    // A host can be stopped twice concurrently, and the first caller may already have disposed the provider.
    private readonly DrainPhase _drain = provider.GetRequiredService<DrainPhase>();
    private readonly TimeProvider _clock = provider.Clock;

    private readonly List<HandlerDriver> _handlers = [];
    private readonly CancellationTokenSource _stopped = new();
    private Task _ordinaryCalls = Task.CompletedTask;
    private Task _drainLimit = Task.CompletedTask;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Starts after all hosted services, on which the handlers may depend. A missing dependency fails the startup instead of every call.</summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (provider.IsDesignTime)
            return;
        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            foreach (var function in provider.GetKeyedServices<HostedFunction>(node))
                _drain.OnHandlerResolved(scope.ServiceProvider.GetRequiredService(function.HandlerType));
        }

        _drain.Add(token => _ordinaryCalls = DrainAsync(isLeaderOnly: false, token));
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(CancellationToken.None).ConfigureAwait(false); // the list of handlers is then final

        // Other services may delay the drain phase.
        foreach (var handler in _handlers.Where(static handler => handler.Options.GetLeadershipToken is null))
            handler.RefuseOtherNodes();
        if (_drain.Limit != Timeout.InfiniteTimeSpan)
            _drainLimit = LimitDrainAsync(_drain.Limit);
    }

    public override Task StopAsync(CancellationToken cancellationToken) => Task.WhenAll(_ordinaryCalls, _drain.LeaderOnlyCalls);

    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        await HandlerDriver.StopAllAsync(_handlers, cancellationToken).ConfigureAwait(false);
        _stopped.Cancel();
        await _drainLimit.ConfigureAwait(false);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            while (await new DataReadiness(provider, node).WaitAsync(TimeSpan.FromMinutes(1), stoppingToken).ConfigureAwait(false) is { } reason)
                HostingLog.WorkDelayed(provider.Logger, "The function handlers", reason);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            return;
        }

        foreach (var function in provider.GetKeyedServices<HostedFunction>(node))
            _handlers.Add(function.Serve(provider).Driver);
        if (_handlers.Exists(static handler => handler.Options.GetLeadershipToken is not null))
            _drain.Add(token => DrainAsync(isLeaderOnly: true, token), isLast: true); // their calls cannot fail over while this node leads
    }

    private async Task DrainAsync(bool isLeaderOnly, CancellationToken cancellationToken)
    {
        await base.StopAsync(CancellationToken.None).ConfigureAwait(false); // a host may run all StoppingAsync methods concurrently
        var handlers = _handlers.Where(handler => isLeaderOnly == (handler.Options.GetLeadershipToken is not null));
        await Task.WhenAll(handlers.Select(handler => handler.FinishRunningCallsAsync(cancellationToken))).ConfigureAwait(false);
    }

    private async Task LimitDrainAsync(TimeSpan limit)
    {
        await Task.Delay(limit / 2, _clock, _stopped.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _handlers.ForEach(static handler => handler.RefuseOtherNodes());
        await Task.Delay(limit / 2, _clock, _stopped.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await HandlerDriver.StopAllAsync(_handlers, new CancellationToken(canceled: true)).ConfigureAwait(false);
    }
}

/// <summary>A handler that has been added to a node.</summary>
internal sealed record HostedFunction(Type HandlerType, Func<IServiceProvider, FunctionHandler> Serve);
