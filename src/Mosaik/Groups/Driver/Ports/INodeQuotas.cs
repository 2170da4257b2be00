using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>What consensus needs from a node's memory and disk quotas. The <c>Quotas</c> module implements it. Thread-safe.</summary>
internal interface INodeQuotas
{
    /// <summary>Starts to account for a group. Only a built-in <paramref name="machine"/> may report its size.</summary>
    IGroupQuota CreateGroupQuota(GroupContext group, IRaftMachine machine);

    /// <summary>Measures the usage again soon, because a group has started and may load a large state.</summary>
    void OnGroupStarted();

    /// <summary>Measures and reports the usage until the node stops.</summary>
    Task MonitorAsync(NetworkGroups groups, CancellationToken stopToken);
}
