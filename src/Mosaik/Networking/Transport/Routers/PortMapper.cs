using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>Maintains a port mapping on the router, and releases it at shutdown.</summary>
/// <remarks>Nothing is sent until the node is observed at a translated address, because otherwise there is no NAT to configure.</remarks>
/// <param name="options">Provides the clock, the scheduler and randomness.</param>
/// <param name="findTarget">Returns the gateway and the local socket on the route to an address, or null.</param>
/// <param name="onMappingChanged">Called when <see cref="MappedAddress"/> has changed.</param>
/// <param name="logger">Logs the outcome of each attempt.</param>
internal sealed class PortMapper(TransportOptions options, Func<IPAddress, MappingTarget?> findTarget, Action onMappingChanged, ILogger logger)
{
    /// <summary>The maximum time that a stopping node waits for the router.</summary>
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private readonly long _startTimestamp = options.TimeProvider.GetTimestamp();
    private IPAddress? _observedAddress;
    private IPEndPoint? _mappedAddress;

    /// <summary>The external address that the router forwards to this node, or null.</summary>
    public IPEndPoint? MappedAddress => Volatile.Read(ref _mappedAddress);

    private TimeSpan Now => options.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>Sets the translated address at which the node is observed, or null if none was reported. Thread-safe.</summary>
    public void OnAddressObserved(IPAddress? address)
    {
        if (!Equals(Interlocked.Exchange(ref _observedAddress, address), address))
            _wake.Set();
    }

    /// <summary>Called when the host's gateway may have changed. Thread-safe.</summary>
    public void OnNetworkChanged() => _wake.Set();

    /// <summary>Runs until the node stops.</summary>
    /// <param name="stopToken">Releases the mapping and stops the loop.</param>
    /// <param name="abortToken">Skips or cancels the release.</param>
    public async Task RunAsync(CancellationToken stopToken, CancellationToken abortToken)
    {
        PortMappingCore? core = null;
        try
        {
            while (true)
            {
                core = UpdateCore(core);
                PublishMappedAddress(core);
                var delay = core is null ? Timeout.InfiniteTimeSpan : core.NextAttemptAt - Now;
                if (core is not null && delay <= TimeSpan.Zero)
                    await AttemptAsync(core, stopToken).ConfigureAwait(false);
                else
                    await _wake.WaitAsync(delay, stopToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            if (core is not null && !abortToken.IsCancellationRequested)
                await ReleaseAsync(core, abortToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the mapping state machine for the node's current network. After a network change, the old mapping is left to expire, because
    /// a release request could reach a new router that has the old router's address.
    /// </summary>
    private PortMappingCore? UpdateCore(PortMappingCore? core)
    {
        var observed = Volatile.Read(ref _observedAddress);
        var address = observed ?? core?.Target.ObservedAddress; // an existing mapping is kept while no observer responds
        if (address is null || findTarget(address) is not { } target)
            return null;
        if (core is null || !target.Router.Equals(core.Target.Router) || !target.InternalEndPoint.Equals(core.Target.InternalEndPoint))
            return observed is null ? null : new PortMappingCore(target, options.Random);
        core.OnAddressObserved(address);
        return core;
    }

    private async Task AttemptAsync(PortMappingCore core, CancellationToken stopToken)
    {
        await ExchangeAsync(core, stopToken).ConfigureAwait(false);
        if (core.MappedAddress is null)
            RouterLog.PortMappingFailed(logger, core.Target.Router, core.OutcomeDescription);
        else if (!core.MappedAddress.Equals(MappedAddress))
            RouterLog.PortMapped(logger, core.Target.Router, core.MappedAddress, core.OutcomeDescription);
    }

    private async Task ReleaseAsync(PortMappingCore core, CancellationToken abortToken)
    {
        using var timeout = new CancellationTokenSource(ReleaseTimeout, options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, abortToken);
        core.BeginShutdown();
        try
        {
            await ExchangeAsync(core, linked.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The mapping will expire on its own.
        }
    }

    private async Task ExchangeAsync(PortMappingCore core, CancellationToken stopToken)
    {
        using var client = new RouterClient(core, options.TimeProvider, () => Now);
        await client.ExchangeAsync(stopToken).ConfigureAwait(false);
    }

    private void PublishMappedAddress(PortMappingCore? core)
    {
        if (!Equals(Interlocked.Exchange(ref _mappedAddress, core?.MappedAddress), core?.MappedAddress))
            onMappingChanged();
    }
}
