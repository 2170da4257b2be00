using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

// Detects duplicate nodes: other processes that use this node's id. A connection or a gossiped peer entry with that id raises the suspicion.
// The entry may only be left over from an earlier run, so the core asks its driver (through Effects) to probe the addresses.
// IdentityGuard schedules the probes, and decides from their results which process keeps the id.
internal sealed partial class DiscoveryCore
{
    private ImmutableArray<TransportAddress> _duplicateAddresses = [];

    /// <summary>Called when a process connects with this node's own id.</summary>
    public void OnDuplicateSeen(TransportAddress probeTarget, DiscoveryTime now)
    {
        using var input = BeginInput(now);
        RequestDuplicateProbe(foreignVersion: null, [probeTarget], now);
    }

    /// <summary>Handles the result of the probe that <see cref="DiscoveryEffects.DuplicateProbeAddresses"/> requested.</summary>
    /// <param name="duplicate">The process that responded, or null if none did.</param>
    /// <param name="highWaterMark">The greatest version of its peer entry that this process has signed.</param>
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
        if (!_hasLeft && _identityGuard.NextProbeAt is { } probeAt && now.Monotonic >= probeAt)
            RequestDuplicateProbe(foreignVersion: null, _duplicateAddresses, now);
    }

    // foreignVersion is the version of the received peer entry that has this node's id. It is null if the probe has another cause.
    private void RequestDuplicateProbe(PeerVersion? foreignVersion, ImmutableArray<TransportAddress> probeTarget, DiscoveryTime now)
    {
        if (_hasLeft)
            return;
        _duplicateAddresses = probeTarget;
        if (_identityGuard.TryBeginProbe(foreignVersion, now.Monotonic))
            Effects.DuplicateProbeAddresses = probeTarget;
    }
}
