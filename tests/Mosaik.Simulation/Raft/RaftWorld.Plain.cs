using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// A scenario that only plain (Rust-compatible) members can cause.
internal sealed partial class RaftWorld
{
    /// <summary>
    /// Makes two plain members lead the same term on different sides of a partition, and write the same number of entries. Their log
    /// positions are then equal, but their entries differ.
    /// </summary>
    private void ShareTerm()
    {
        ClusterNode[] leaders = [.. _cluster.Nodes.Where(n => n.IsPlain && !n.Machine.Preference.IsObserver).Take(2)];
        if (leaders.Length < 2)
            return;
        ClusterNode[] others = [.. _cluster.Nodes.Except(leaders)];
        ClusterNode[][] sides = [.. leaders.Select((leader, side) => others.Where((_, i) => i % 2 == side).Prepend(leader).ToArray())];
        foreach (var one in sides[0])
        {
            foreach (var other in sides[1])
                _cluster.Unbond(one.Name, other.Name);
        }

        var count = 1 + _extra.NextBelow(3);
        foreach (var leader in leaders)
        {
            // Revoking the tickets makes a current leader step down.
            _cluster.Authorize(leader.Name, false);
            _cluster.Authorize(leader.Name, true);
            _cluster.TimeOut(leader.Name);
            _cluster.DeliverAll();
            if (leader.IsLeader)
                _cluster.Submit(leader.Name, SubmitMode.WaitForAppend, NextCommands(count));
            _cluster.DeliverAll();
        }

        Faults.Count(FaultKind.Partition);
        _cluster.Mesh();
    }
}
