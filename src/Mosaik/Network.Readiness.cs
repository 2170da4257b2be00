using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Networking;

namespace Mosaik;

/// <content>Checks whether the node can serve requests.</content>
public sealed partial class Network
{
    /// <summary>The maximum number of components to list. A node may have thousands of groups, which usually fail at the same time.</summary>
    private const int MaxReasons = 16;

    /// <summary>Checks whether every open group, collection, cache and broadcast of this node can serve calls. Does not block.</summary>
    /// <remarks>
    /// A node is not ready until it has loaded its data and any pending promotion to voter has completed. It is also not ready while a
    /// group has lost its quorum, or while this replica lags too far behind to answer current reads, unless most replicas do.
    /// A new group that is still waiting for enough replicas to bootstrap does not affect readiness, so that a
    /// rolling deployment can complete. To exclude a component from the check, set <c>AffectsReadiness</c> to false in its options. The
    /// health checks that <c>AddMosaik</c> registers call this method.
    /// </remarks>
    /// <returns>The node's current readiness.</returns>
    public NodeReadiness CheckReadiness() => CheckReadiness(static _ => true);

    internal NodeReadiness CheckReadiness(Func<IReadinessComponent, bool> isIncluded)
    {
        if (Local.Termination.IsCancellationRequested)
            return new NodeReadiness(isReady: false, ["The node has stopped."], ["The node has stopped."]);
        var registry = Discovery.Driver.Readiness;
        var context = registry.GetContext();

        // Collect one finding for each component (group, collection, cache or broadcast) that is not fully ready, the most severe first.
        var findings = (
            from component in registry.Components
            where component.AffectsReadiness && isIncluded(component)
            let verdict = component.CheckReadiness(context)
            where verdict.State != ComponentState.Ready
            orderby verdict.State descending
            let text = component.Describe(verdict)
            select (verdict.State, verdict.IsWaitingForPeers, verdict.AffectsAllReplicas, Text: text)).ToList();
        if (!Local.IsOnline)
            findings.Insert(0, (ComponentState.NotReady, IsWaitingForPeers: false, AffectsAllReplicas: false, LocalNode.NoAddressReason));

        // The states below NotReady mean that a new component is still starting. They are listed, but the node stays ready.
        var isReady = findings.TrueForAll(static finding => finding.State < ComponentState.NotReady);
        List<string> reasons = [.. findings.Take(MaxReasons).Select(static finding => finding.Text)];
        if (findings.Count > MaxReasons)
            reasons.Add($"{findings.Count - MaxReasons} more components are affected.");
        if (!isReady)
            reasons.AddRange(Discovery.Driver.GetLikelyCauses(context, findings.Exists(static finding => finding.IsWaitingForPeers)));
        var restartReasons = findings.Where(static f => f.State == ComponentState.NeedsRestart).Take(MaxReasons).Select(static f => f.Text);
        return new NodeReadiness(isReady, reasons, [.. restartReasons])
        {
            IsOutageShared = !isReady && findings.TrueForAll(static finding => finding.State < ComponentState.NotReady || finding.AffectsAllReplicas),
        };
    }
}
