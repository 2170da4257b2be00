using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>Schedules path probes: hole-punching rounds while no direct path works, and probes for requested migrations.</summary>
/// <remarks>
/// A client starts a round as soon as it lacks a direct path or an address changes, and repeats at intervals that double from
/// <see cref="InitialInterval"/> to <see cref="MaxInterval"/>. A server probes only at the client's request.
/// </remarks>
internal sealed class PathProbeScheduler(AddressExchange addresses, PathProber prober, Func<IPEndPoint, PathAddress> selectPath)
{
    public static readonly TimeSpan InitialInterval = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan MaxInterval = TimeSpan.FromMinutes(1);

    /// <summary>The minimum time between rounds, even if addresses change.</summary>
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The delay before probing the public address of a peer behind the same NAT (hairpinning). The first address that responds is used, so
    /// the delay favors the peer's LAN address.
    /// </summary>
    private static readonly TimeSpan HairpinDelay = TimeSpan.FromMilliseconds(100);

    private TimeSpan? _lastRoundAt;
    private TimeSpan _interval;
    private bool _lacksDirectPath;
    private bool _isMigrationOnlyProbe;     // whether the target is probed only for the migration, not for hole punching

    public AddressExchange Addresses => addresses;

    public PathProber Prober => prober;

    /// <summary>The address that the application asked to migrate to, or null.</summary>
    public PathAddress? MigrationTarget { get; private set; }

    /// <summary>When the next round is due; null if none is needed.</summary>
    public TimeSpan? NextRoundAt => _lacksDirectPath ? _lastRoundAt + _interval : null;

    /// <summary>Schedules the next round as early as possible, for example after an address change.</summary>
    public void ResetBackoff() => _interval = MinInterval;

    /// <summary>On a client: begins a round if one is due.</summary>
    public void StartRoundIfDue(TimeSpan now, bool lacksDirectPath)
    {
        if (lacksDirectPath && !_lacksDirectPath)
            ResetBackoff();
        _lacksDirectPath = lacksDirectPath;
        var isTooEarly = NextRoundAt is { } dueAt && now < dueAt; // the first round is due immediately
        if (!_lacksDirectPath || isTooEarly)
            return;
        _lastRoundAt = now;
        var doubledInterval = 2 * _interval < MaxInterval ? 2 * _interval : MaxInterval;
        _interval = _interval < InitialInterval ? InitialInterval : doubledInterval;
        addresses.BeginRound();
        foreach (var address in addresses.PeerAddresses)
        {
            if (address.Equals(MigrationTarget?.Remote))
                _isMigrationOnlyProbe = false;
            Probe(now, address);
        }
    }

    /// <summary>Probes an address that the peer has advertised.</summary>
    public void Probe(TimeSpan now, IPEndPoint address) => prober.Start(addresses.IsBehindSameNat(address) ? now + HairpinDelay : now, selectPath(address));

    public void BeginMigration(TimeSpan now, in PathAddress to)
    {
        MigrationTarget = to;
        _isMigrationOnlyProbe = !prober.IsProbing(to);
        prober.Start(now, to);
    }

    public void EndMigration()
    {
        if (MigrationTarget is { } to && _isMigrationOnlyProbe)
            prober.Stop(to);
        MigrationTarget = null;
    }
}
