using System.Collections.Immutable;
using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// Detects duplicates: other processes that use this node's identity key.
internal sealed partial class DiscoveryDriver
{
    public TwinWatch Twins { get; }

    /// <summary>Called when a process connects with this node's own id.</summary>
    public ValueTask OnTwinSeenAsync(IPEndPoint at) =>
        TellAsync(now => _core.OnTwinSeen(new TransportAddress.Ip(at), now));

    private void LookForTwin(ImmutableArray<TransportAddress> at) => _tasks.Start(async () =>
    {
        var twin = await Twins.FindAsync(at, Node.Termination).ConfigureAwait(false);
        await TellAsync(now => _core.OnLookedForTwin(twin, Local.HighWater, now)).ConfigureAwait(false);
    });

    private void OnTwinNews(TwinNews news)
    {
        Twins.Publish(news.Twin);
        if (news.Verdict.IsOver)
            Node.Faults.Clear(static fault => fault.IsIdentityFault);
        else if (news.Twin is not null || news.Verdict.Report)
            Node.Faults.Report(new ContactFault(Twins.MustYield ? ContactFaultKind.IdentityTaken : ContactFaultKind.IdentityCopied, news.Twin?.Where ?? news.LookedAt));
        if (news.Verdict.Report && news.Twin is { WasFirst: true } first)
            DiscoveryLog.IdentityTaken(Logger, first.Where);
        else if (news.Verdict.Report)
            DiscoveryLog.IdentityShared(Logger, news.Twin?.Where ?? news.LookedAt);
        if (news.Verdict.IsOver)
            DiscoveryLog.IdentityFree(Logger);
        if (news.Verdict.Report || news.Verdict.IsOver)
            Node.Note(new NodeEvent(news.Verdict.IsOver ? NodeEventKind.IdentityFree : NodeEventKind.IdentityShared) { Text = news.Twin?.Where ?? news.LookedAt });

        // The duplicate's departure invalidates all versions that this process signed earlier, so sign a new one.
        if (news.Verdict is { IsOver: true, Overtake: null })
            SignBeside(() => Local.Restamp(WallMs));
        if (news.Verdict.Overtake is not { } found)
            return;
        if (news.Twin is null)
            DiscoveryLog.Overtaken(Logger);
        SignBeside(() => Local.Overtake(found, WallMs));
    }
}
