using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// This part of the core detects duplicate nodes: other processes that use this node's id.
internal sealed partial class DiscoveryCore
{
    private ImmutableArray<TransportAddress> _duplicateAt = [];

    /// <summary>Called when a process connects with this node's own id.</summary>
    public void OnDuplicateSeen(TransportAddress at, DiscoveryTime now)
    {
        using var input = Begin(now);
        RequestDuplicateProbe(null, [at], now);
    }

    /// <summary>Handles the result of the probe that <see cref="DiscoveryEffects.ProbeDuplicateAt"/> requested.</summary>
    /// <param name="duplicate">The process that responded, or null if none did.</param>
    /// <param name="highWater">The greatest version that this process has signed.</param>
    /// <param name="now">The current time.</param>
    public void OnDuplicateProbeFinished(DuplicateNode? duplicate, PeerVersion highWater, DiscoveryTime now)
    {
        using var input = Begin(now);
        var decision = _identity.OnProbeFinished(duplicate, highWater, now.Monotonic);
        Effects.DuplicateNode = new DuplicateProbeResult(duplicate, decision, string.Join(", ", _duplicateAt));
    }

    private void OnEntryWithLocalId(SignedPeerEntry entry, DiscoveryTime now) =>
        RequestDuplicateProbe(entry.Version, entry.Entry.Address.Addresses, now);

    /// <summary>
    /// Repeats the probe if it is due. A repeat is needed if another process has published a newer entry under this node's id, or to check
    /// whether a known duplicate is still running.
    /// </summary>
    private void ProbeForDuplicate(DiscoveryTime now)
    {
        if (!_hasLeft && now.Monotonic >= _identity.NextProbe)
            RequestDuplicateProbe(null, _duplicateAt, now);
    }

    private void RequestDuplicateProbe(PeerVersion? found, ImmutableArray<TransportAddress> at, DiscoveryTime now)
    {
        if (_hasLeft)
            return;
        _duplicateAt = at;
        if (_identity.TryBeginProbe(found, now.Monotonic))
            Effects.ProbeDuplicateAt = at;
    }
}
