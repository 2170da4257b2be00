using System.Collections.Immutable;
using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// This part of the driver detects duplicate nodes: other processes that use this node's identity key.
internal sealed partial class DiscoveryDriver
{
    public DuplicateDetector Duplicates { get; }

    /// <summary>Called when a process connects with this node's own id.</summary>
    public ValueTask OnDuplicateSeenAsync(IPEndPoint at) =>
        PostAsync(now => _core.OnDuplicateSeen(new TransportAddress.Ip(at), now));

    private void ProbeForDuplicate(ImmutableArray<TransportAddress> at) => _tasks.Start(async () =>
    {
        var duplicate = await Duplicates.FindAsync(at, Node.Termination).ConfigureAwait(false);
        await PostAsync(now => _core.OnDuplicateProbeFinished(duplicate, Local.HighWater, now)).ConfigureAwait(false);
    });

    private void OnDuplicateProbeResult(DuplicateProbeResult result)
    {
        Duplicates.Publish(result.DuplicateNode);
        if (result.Decision.IsResolved)
            Node.Faults.Clear(static fault => fault.IsIdentityFault);
        else if (result.DuplicateNode is not null || result.Decision.Report)
            Node.Faults.Report(new ContactFault(Duplicates.MustYield ? ContactFaultKind.IdentityTaken : ContactFaultKind.IdentityCopied, result.DuplicateNode?.Address ?? result.ProbedAt));
        if (result.Decision.Report && result.DuplicateNode is { WasFirst: true } first)
            DiscoveryLog.IdentityTaken(Logger, first.Address);
        else if (result.Decision.Report)
            DiscoveryLog.IdentityShared(Logger, result.DuplicateNode?.Address ?? result.ProbedAt);
        if (result.Decision.IsResolved)
            DiscoveryLog.DuplicateGone(Logger);
        if (result.Decision.Report || result.Decision.IsResolved)
            Node.RecordEvent(new NodeEvent(result.Decision.IsResolved ? NodeEventKind.IdentityFree : NodeEventKind.IdentityShared) { Text = result.DuplicateNode?.Address ?? result.ProbedAt });

        // When the duplicate leaves, its leave notification makes peers reject this node's earlier peer entries. Sign a newer version.
        if (result.Decision is { IsResolved: true, Supersede: null })
            SignInBackground(() => Local.RenewVersion(WallMs));
        if (result.Decision.Supersede is not { } found)
            return;
        if (result.DuplicateNode is null)
            DiscoveryLog.SupersededEarlierRun(Logger);
        SignInBackground(() => Local.Supersede(found, WallMs));
    }
}
