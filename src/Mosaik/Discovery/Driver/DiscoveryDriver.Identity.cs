using System.Collections.Immutable;
using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// This part of the driver detects duplicate nodes: other processes that use this node's identity key. The process that started later must
// yield and reports IdentityTaken; the earlier process reports IdentityCopied. Both sign versions of the same peer entry, so this node may
// have to supersede a foreign version. HighWaterMark is the greatest version that this process has signed.
internal sealed partial class DiscoveryDriver
{
    public DuplicateDetector Duplicates { get; }

    /// <summary>Called when a process connects with this node's own id.</summary>
    public ValueTask OnDuplicateSeenAsync(IPEndPoint target) =>
        PostAsync(now => _core.OnDuplicateSeen(new TransportAddress.Ip(target), now));

    private void ProbeForDuplicate(ImmutableArray<TransportAddress> target) => _tasks.Start(async () =>
    {
        var duplicate = await Duplicates.FindAsync(target, Node.Termination).ConfigureAwait(false);
        await PostAsync(now => _core.OnDuplicateProbeFinished(duplicate, Local.HighWaterMark, now)).ConfigureAwait(false);
    });

    private void OnDuplicateProbeResult(DuplicateProbeResult result)
    {
        Duplicates.SetProbeResult(result.DuplicateNode);
        if (result.Decision.IsResolved)
            Node.Faults.RemoveResolved(static fault => fault.IsIdentityFault);
        else if (result.DuplicateNode is not null || result.Decision.ShouldReport)
            Node.Faults.Report(new ContactFault(Duplicates.MustYield ? ContactFaultKind.IdentityTaken : ContactFaultKind.IdentityCopied, result.DuplicateNode?.Address ?? result.ProbedAddresses));
        if (result.Decision.ShouldReport && result.DuplicateNode is { StartedFirst: true } olderDuplicate)
            DiscoveryLog.OlderDuplicateFound(Logger, olderDuplicate.Address);
        else if (result.Decision.ShouldReport)
            DiscoveryLog.NewerDuplicateFound(Logger, result.DuplicateNode?.Address ?? result.ProbedAddresses);
        if (result.Decision.IsResolved)
            DiscoveryLog.DuplicateGone(Logger);
        if (result.Decision.ShouldReport || result.Decision.IsResolved)
            Node.RecordEvent(new NodeEvent(result.Decision.IsResolved ? NodeEventKind.IdentityFree : NodeEventKind.IdentityShared) { Text = result.DuplicateNode?.Address ?? result.ProbedAddresses });

        // When the duplicate leaves, its leave notification makes peers reject this node's earlier peer entries. Sign a newer version.
        if (result.Decision is { IsResolved: true, VersionToSupersede: null })
            SignInBackground(() => Local.RenewVersion(WallMs));
        if (result.Decision.VersionToSupersede is not { } foreignVersion)
            return;
        if (result.DuplicateNode is null)
            DiscoveryLog.SupersededEarlierRun(Logger);
        SignInBackground(() => Local.Supersede(foreignVersion, WallMs));
    }
}
