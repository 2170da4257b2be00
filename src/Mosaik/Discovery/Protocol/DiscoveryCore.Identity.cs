using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// This part of the core detects duplicate nodes: other processes that use this node's id.
internal sealed partial class DiscoveryCore
{
    private ImmutableArray<TransportAddress> _duplicateAddresses = [];

    /// <summary>Called when a process connects with this node's own id.</summary>
    public void OnDuplicateSeen(TransportAddress probeTarget, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        RequestDuplicateProbe(null, [probeTarget], now);
    }

    /// <summary>Handles the result of the probe that <see cref="DiscoveryEffects.DuplicateProbeAddresses"/> requested.</summary>
    /// <param name="duplicate">The process that responded, or null if none did.</param>
    /// <param name="highWaterMark">The greatest version that this process has signed.</param>
    /// <param name="now">The current time.</param>
    public void OnDuplicateProbeFinished(DuplicateNode? duplicate, PeerVersion highWaterMark, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        var decision = _identityGuard.OnProbeFinished(duplicate, highWaterMark, now.Monotonic);
        Effects.DuplicateNode = new DuplicateProbeResult(duplicate, decision, string.Join(", ", _duplicateAddresses));
    }

    private void OnEntryWithLocalId(SignedPeerEntry entry, DiscoveryTime now) =>
        RequestDuplicateProbe(entry.Version, entry.Entry.Address.Addresses, now);

    /// <summary>
    /// Repeats the probe if it is due. A repeat is needed if another process has published a newer entry under this node's id, or to check
    /// whether a known duplicate is still running.
    /// </summary>
    private void ProbeForDuplicateIfDue(DiscoveryTime now)
    {
        if (!_hasLeft && now.Monotonic >= _identityGuard.NextProbeAt)
            RequestDuplicateProbe(null, _duplicateAddresses, now);
    }

    private void RequestDuplicateProbe(PeerVersion? foreignVersion, ImmutableArray<TransportAddress> probeTarget, DiscoveryTime now)
    {
        if (_hasLeft)
            return;
        _duplicateAddresses = probeTarget;
        if (_identityGuard.TryBeginProbe(foreignVersion, now.Monotonic))
            Effects.DuplicateProbeAddresses = probeTarget;
    }
}
