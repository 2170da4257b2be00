using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>Maintains a port mapping on the router, and releases it at shutdown.</summary>
/// <remarks>Nothing is sent until the node is observed at a translated address, because otherwise there is no NAT to configure.</remarks>
/// <param name="options">Provides the clock, the scheduler and randomness.</param>
/// <param name="findPlace">Returns the gateway and the local socket on the route to an address, or null.</param>
/// <param name="changed">Called when <see cref="Mapped"/> has changed.</param>
/// <param name="logger">Logs the outcome of each attempt.</param>
internal sealed class PortMapper(TransportOptions options, Func<IPAddress, MappingPlace?> findPlace, Action changed, ILogger logger)
{
    /// <summary>The maximum time that a stopping node waits for the router.</summary>
    private static readonly TimeSpan FarewellTime = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private readonly long _epoch = options.TimeProvider.GetTimestamp();
    private IPAddress? _seenAt;
    private IPEndPoint? _mapped;

    /// <summary>The external address that the router forwards to this node, or null.</summary>
    public IPEndPoint? Mapped => Volatile.Read(ref _mapped);

    private TimeSpan Now => options.TimeProvider.GetElapsedTime(_epoch);

    /// <summary>Sets the translated address at which the node is observed, or null if none was reported. Thread-safe.</summary>
    public void OnSeenAt(IPAddress? address)
    {
        if (!Equals(Interlocked.Exchange(ref _seenAt, address), address))
            _wake.Set();
    }

    /// <summary>Called when the host's gateway may have changed. Thread-safe.</summary>
    public void OnNetworkChanged() => _wake.Set();

    /// <summary>Runs until the node stops.</summary>
    /// <param name="stop">Releases the mapping and stops the loop.</param>
    /// <param name="abort">Skips or cancels the release.</param>
    public async Task RunAsync(CancellationToken stop, CancellationToken abort)
    {
        PortMappingCore? core = null;
        try
        {
            while (true)
            {
                core = Follow(core);
                Publish(core);
                var rest = core?.NextAttempt - Now;
                if (rest <= TimeSpan.Zero)
                    await AttemptAsync(core!, stop).ConfigureAwait(false); // a non-null delay implies a core
                else
                    await _wake.WaitAsync(rest ?? Timeout.InfiniteTimeSpan, stop).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            if (core is not null && !abort.IsCancellationRequested)
                await LeaveAsync(core, abort).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the core for the node's current network. A previous router's mapping is left to expire, because the new router may have the
    /// same address.
    /// </summary>
    private PortMappingCore? Follow(PortMappingCore? core)
    {
        var seenAt = Volatile.Read(ref _seenAt);
        if ((seenAt ?? core?.Place.SeenAt) is not { } address || findPlace(address) is not { } place)
            return null;
        if (core is null || place != core.Place with { SeenAt = address })
            return seenAt is null ? null : new PortMappingCore(place, options.Random);
        core.OnSeenAt(address);
        return core;
    }

    private async Task AttemptAsync(PortMappingCore core, CancellationToken stop)
    {
        await ExchangeAsync(core, stop).ConfigureAwait(false);
        if (core.Mapped is null)
            RouterLog.NotMapped(logger, core.Place.Router, core.Outcome);
        else if (!core.Mapped.Equals(Mapped))
            RouterLog.Mapped(logger, core.Place.Router, core.Mapped, core.Outcome);
    }

    private async Task LeaveAsync(PortMappingCore core, CancellationToken abort)
    {
        using var time = new CancellationTokenSource(FarewellTime, options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(time.Token, abort);
        core.Leave();
        try
        {
            await ExchangeAsync(core, either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The mapping will expire on its own.
        }
    }

    private async Task ExchangeAsync(PortMappingCore core, CancellationToken stop)
    {
        using var client = new RouterClient(core, options.TimeProvider, () => Now);
        await client.ExchangeAsync(stop).ConfigureAwait(false);
    }

    private void Publish(PortMappingCore? core)
    {
        if (!Equals(Interlocked.Exchange(ref _mapped, core?.Mapped), core?.Mapped))
            changed();
    }
}
