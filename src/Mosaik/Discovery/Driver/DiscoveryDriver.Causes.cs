using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Readiness;

namespace Mosaik.Discovery.Driver;

/// <content>Explains why the node lacks peers. The readiness check and all waits give the same causes.</content>
internal sealed partial class DiscoveryDriver
{
    /// <summary>
    /// Returns the configuration faults that may explain why a component does not work. Rejected incoming connections are excluded, because
    /// they could come from anyone and do not indicate a local problem.
    /// </summary>
    public IEnumerable<string> GetLikelyCauses(ReadinessContext context, bool isWaitingForPeers)
    {
        var faults = Node.Faults.Current
            .Where(static fault => fault.Kind is not (ContactFaultKind.CallerRefused or ContactFaultKind.IdentityCopied or ContactFaultKind.NoAnswer))
            .DistinctBy(static fault => fault.Kind)
            .Select(static fault => fault.Describe());
        if (ClockSkew.DescribeRecentSkew() is { } skew)
            faults = faults.Append(skew);

        // Without a fault, explain why some replicas were not reached (CoverageProblem), unless a quorum proves that this node is connected.
        return isWaitingForPeers && context is { HasMultiVoterQuorum: false, CoverageProblem: { } problem } ? faults.DefaultIfEmpty(problem) : faults;
    }

    /// <summary>Returns the likely causes for a wait that needs another node.</summary>
    public IEnumerable<string> GetLikelyCauses()
    {
        if (Node.Termination.IsCancellationRequested)
            return ["The node has stopped."];

        // A seed node has no peers to look for. If it has rejected a caller for its clock, that clock is the cause.
        return IsolationCause is { } cause ? [ClockSkew.DescribeRecentSkew() ?? cause] : GetLikelyCauses(Readiness.GetContext(), isWaitingForPeers: true);
    }
}
