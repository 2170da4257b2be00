using System.Collections.Immutable;
using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// This part of the driver detects duplicate nodes: other processes that use this node's identity key. The process that started later must
// stay out of all groups (MustYield) and reports IdentityTaken. The earlier process reports IdentityCopied.
// Both sign versions of the same peer entry (the record that a node gossips about itself), and peers keep only the greatest version. To
// supersede the other process's entry, this process signs a greater version. HighWaterMark is the greatest version that it has signed.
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
        ReportDuplicateProbeResult(result);

        // IsResolved: the duplicate is gone. Its leave notification makes peers reject this node's earlier entries, so sign a newer version.
        if (result.Decision is { IsResolved: true, VersionToSupersede: null })
            SignInBackground(() => Local.RenewVersion(WallMs));
        if (result.Decision.VersionToSupersede is not { } foreignVersion)
            return;
        if (result.DuplicateNode is null)
            DiscoveryLog.SupersededEarlierRun(Logger); // no process responded, so the version is from before a restart
        SignInBackground(() => Local.Supersede(foreignVersion, WallMs));
    }

    /// <summary>Updates the node's faults, log and events.</summary>
    private void ReportDuplicateProbeResult(DuplicateProbeResult result)
    {
        var decision = result.Decision;
        var address = result.DuplicateNode?.Address ?? result.ProbedAddresses;
        if (decision.IsResolved)
            Node.Faults.RemoveResolved(static fault => fault.IsIdentityFault);
        else if (result.DuplicateNode is not null || decision.ShouldReport)
            Node.Faults.Report(new ContactFault(Duplicates.MustYield ? ContactFaultKind.IdentityTaken : ContactFaultKind.IdentityCopied, address));

        if (decision.ShouldReport && result.DuplicateNode is { StartedFirst: true })
            DiscoveryLog.OlderDuplicateFound(Logger, address);
        else if (decision.ShouldReport)
            DiscoveryLog.NewerDuplicateFound(Logger, address);
        if (decision.IsResolved)
            DiscoveryLog.DuplicateGone(Logger);

        if (decision.ShouldReport || decision.IsResolved)
            Node.RecordEvent(new NodeEvent(decision.IsResolved ? NodeEventKind.IdentityFree : NodeEventKind.IdentityShared) { Text = address });
    }
}
