using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Entries with our own id that this process has not signed.
internal sealed partial class DiscoveryCore
{
    private ImmutableArray<TransportAddress> _twinAt = [];

    /// <summary>A process has contacted us under our own identity.</summary>
    public void OnTwinSeen(TransportAddress at, DiscoveryTime now)
    {
        using var input = Begin(now);
        Suspect(null, [at], now);
    }

    /// <summary>The owner has looked who signs with our key, as <see cref="DiscoveryEffects.TwinAt"/> asked for.</summary>
    /// <param name="twin">Who has answered; null for nobody.</param>
    /// <param name="highWater">The greatest version of our own.</param>
    /// <param name="now">Both clocks.</param>
    public void OnLookedForTwin(Twin? twin, PeerVersion highWater, DiscoveryTime now)
    {
        using var input = Begin(now);
        var verdict = _identity.OnLooked(twin, highWater, now.Monotonic);
        Effects.Twin = new TwinNews(twin, verdict, string.Join(", ", _twinAt));
    }

    private void OnOwnEntry(SignedPeerEntry entry, DiscoveryTime now) =>
        Suspect(entry.Version, entry.Entry.Address.Addresses, now);

    /// <summary>Looks again, for what was found meanwhile, or whether a process that was there still is.</summary>
    private void LookForTwin(DiscoveryTime now)
    {
        if (!_left && now.Monotonic >= _identity.NextLook)
            Suspect(null, _twinAt, now);
    }

    private void Suspect(PeerVersion? found, ImmutableArray<TransportAddress> at, DiscoveryTime now)
    {
        if (_left)
            return;
        _twinAt = at;
        if (_identity.TryBeginLook(found, now.Monotonic))
            Effects.TwinAt = at;
    }
}
