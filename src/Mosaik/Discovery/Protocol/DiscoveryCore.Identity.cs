using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Handles signs of a duplicate: another process that uses this node's id.
internal sealed partial class DiscoveryCore
{
    private ImmutableArray<TransportAddress> _twinAt = [];

    /// <summary>Called when a process connects with this node's own id.</summary>
    public void OnTwinSeen(TransportAddress at, DiscoveryTime now)
    {
        using var input = Begin(now);
        Suspect(null, [at], now);
    }

    /// <summary>Handles the result of the probe that <see cref="DiscoveryEffects.TwinAt"/> requested.</summary>
    /// <param name="twin">The process that responded, or null if none did.</param>
    /// <param name="highWater">The greatest version that this process has signed.</param>
    /// <param name="now">The current time.</param>
    public void OnLookedForTwin(Twin? twin, PeerVersion highWater, DiscoveryTime now)
    {
        using var input = Begin(now);
        var verdict = _identity.OnLooked(twin, highWater, now.Monotonic);
        Effects.Twin = new TwinNews(twin, verdict, string.Join(", ", _twinAt));
    }

    private void OnOwnEntry(SignedPeerEntry entry, DiscoveryTime now) =>
        Suspect(entry.Version, entry.Entry.Address.Addresses, now);

    /// <summary>Repeats the probe when due, to check newer entries or to see whether a known duplicate is still running.</summary>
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
