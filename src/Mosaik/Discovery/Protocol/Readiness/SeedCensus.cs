namespace Mosaik.Discovery.Protocol.Readiness;

/// <summary>What a node knows about the addresses of its configured peers.</summary>
/// <param name="SilentNames">The peers that may be running but have not responded, for operators. Null if there are none.</param>
/// <param name="RunningCount">The number of addresses that belong to a running node, which may be this node.</param>
/// <param name="ClosedCount">The number of addresses whose host reports the port as closed.</param>
/// <param name="ClosedNames">The addresses with a closed port, for operators.</param>
internal readonly record struct SeedCensus(string? SilentNames, int RunningCount = 0, int ClosedCount = 0, string ClosedNames = "")
{
    /// <summary>
    /// Whether the closed ports may hide the larger part of the cluster. A firewall that rejects packets looks like a closed port, so such a
    /// port counts as an answer only if most of the addresses are running nodes.
    /// </summary>
    public bool LacksMajority => ClosedCount > 0 && RunningCount <= ClosedCount;
}
