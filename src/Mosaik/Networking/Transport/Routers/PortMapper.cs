using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>Keeps a port of the router forwarded to this node, and gives it back at the end.</summary>
/// <remarks>It sends nothing until others have seen the node at an address that is not its own: without that there is no router to ask.</remarks>
/// <param name="options">Clock, scheduler and randomness.</param>
/// <param name="findPlace">The router and the socket on the way to an address; null if there is none.</param>
/// <param name="changed">Called when <see cref="Mapped"/> has changed.</param>
/// <param name="logger">Hears how attempts end.</param>
internal sealed class PortMapper(TransportOptions options, Func<IPAddress, MappingPlace?> findPlace, Action changed, ILogger logger)
{
    /// <summary>A node that ends waits so long for its router.</summary>
    private static readonly TimeSpan FarewellTime = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private readonly long _epoch = options.TimeProvider.GetTimestamp();
    private IPAddress? _seenAt;
    private IPEndPoint? _mapped;

    /// <summary>What the router forwards to this node; null if nothing.</summary>
    public IPEndPoint? Mapped => Volatile.Read(ref _mapped);

    private TimeSpan Now => options.TimeProvider.GetElapsedTime(_epoch);

    /// <summary>Others see the node at this address, which is not its own; null if nobody tells. On any thread.</summary>
    public void OnSeenAt(IPAddress? address)
    {
        if (!Equals(Interlocked.Exchange(ref _seenAt, address), address))
            _wake.Set();
    }

    /// <summary>This machine may have another router. On any thread.</summary>
    public void OnNetworkChanged() => _wake.Set();

    /// <summary>Runs until the node ends.</summary>
    /// <param name="stop">Ends it, after the port has been given back.</param>
    /// <param name="abort">Cuts that short.</param>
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
                    await AttemptAsync(core!, stop).ConfigureAwait(false); // something is due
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

    /// <summary>The core for where the node is now. What another router has granted runs out: this one may have its address.</summary>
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
            // The mapping runs out by itself.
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
