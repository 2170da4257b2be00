using Mosaik.Groups;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Available: merging logs that were written on different sides of a partition.
internal sealed partial class RaftWorld
{
    // Each node may bootstrap alone before it connects. Clients may submit the same first commands, which produces identical entries at
    // identical positions in different lineages.
    private void BootstrapSeparately()
    {
        var isSame = _random.NextBelow(3) == 0;
        foreach (var node in _cluster.Nodes.ToArray())
        {
            if (_random.NextDouble() >= 0.8 || node.Machine.Preference.IsObserver)
                continue;
            _cluster.TimeOut(node.Name);
            for (var i = isSame ? _random.NextBelow(3) : 0; i > 0 && node.IsLeader; i--)
                _cluster.Feed(node.Name, $"same{node.Log.Last.Index.Value}");
            for (var i = _random.NextBelow(4); i > 0; i--)
                Call(node);
            if (_random.NextBelow(8) == 0)
                node.Machine.Preference = LeadershipPreference.Observer;
        }

        if (_random.NextBelow(3) == 0)
            MergeWithoutTickets();
        if (_random.NextBelow(2) == 0)
        {
            _cluster.Mesh();
        }
        else
        {
            for (var i = 0; i < 10; i++)
                ChangeBond(isLoss: false);
        }
    }

    // A node without valid tickets neither campaigns nor rejects a leader. It adopts another leader's lineage, possibly from the first
    // entry, and must not attribute its remaining entries to that lineage.
    private void MergeWithoutTickets()
    {
        ClusterNode[] alone = [.. _cluster.Nodes.Where(n => n.Core.Term.IsZero || n.IsLeader)];
        if (alone.Length < 2)
            return;
        var leader = Any(alone)!;   // there are at least two
        var other = Any(alone.Where(n => n != leader))!;
        foreach (var node in (ClusterNode[])[leader, other])
        {
            node.Machine.Preference = LeadershipPreference.Normal;
            if (!node.IsLeader)
                _cluster.TimeOut(node.Name);
        }

        for (var i = 1 + _random.NextBelow(3); i > 0 && other.IsLeader; i--)
            _cluster.Feed(other.Name, SharedOrUniqueCommand(other));
        _cluster.Authorize(other.Name, isAuthorized: false);
        _cluster.Bond(leader.Name, other.Name);
        for (var i = _random.NextBelow(4); i >= 0; i--)
        {
            _cluster.DeliverAll();
            if (leader.IsLeader)
                _cluster.Feed(leader.Name, SharedOrUniqueCommand(leader));
        }

        _cluster.DeliverAll();
        if (_random.NextBelow(2) == 0)
            _cluster.Authorize(other.Name, isAuthorized: true);
    }

    private string SharedOrUniqueCommand(ClusterNode node) => _random.NextBelow(2) == 0 && node.Log.Last.Index.Value < 2 && node.Core.Term == Term.One
        ? $"same{node.Log.Last.Index.Value}" : NextCommands(1)[0];

    // Two leaders have logs that diverge after a common prefix. A joining node follows one leader, but is also bonded to the other leader's
    // followers, which are online and serve their committed entries.
    private void RunSides()
    {
        foreach (var node in _cluster.Nodes)
            node.Machine.Preference = LeadershipPreference.Normal;
        var isShared = _random.NextBelow(3) > 0;
        if (isShared)
            _cluster.Mesh();
        var one = isShared ? _cluster.Converge() : Any(_cluster.Nodes)!;
        if (isShared)
            Write(one, _random.NextBelow(6));
        _cluster.Isolate(one.Name);
        string[] others = [.. _cluster.Nodes.Where(n => n != one).Select(n => n.Name)];
        _cluster.Mesh(others);
        for (var i = _random.NextBelow(2); i >= 0; i--)
        {
            var same = _random.NextBelow(3) == 0 ? $"same{i}." : null;
            _cluster.TimeOut(others[_random.NextBelow(others.Length)]);
            _cluster.DeliverAll();
            if (Any(_cluster.Leaders.Where(n => n != one)) is { } other)
                Write(other, 1 + _random.NextBelow(6), same);
            _cluster.TimeOut(one.Name);
            if (isShared && _random.NextBelow(4) > 0)
                RaiseTerm(one);
            Write(one, 1 + _random.NextBelow(6), same);
        }

        var late = _cluster.Start("late", Configure, clock: AnyClock()).Name;
        _cluster.Bond(late, one.Name);
        foreach (var name in others.Where(n => !_cluster[n].IsLeader))
            _cluster.Bond(late, name);
        for (var i = 0; i < 60; i++)
            DeliverOne();
        _cluster.Mesh();
        RunEvents(_random.NextBelow(100));
    }

    // Repeats elections until the node's term is higher than that of every other node.
    private void RaiseTerm(ClusterNode one)
    {
        while (_cluster.Nodes.Any(n => n != one && n.Core.Term >= one.Core.Term))
        {
            _cluster.Authorize(one.Name, isAuthorized: false);
            _cluster.Authorize(one.Name, isAuthorized: true);
            _cluster.TimeOut(one.Name);
        }
    }

    // Writes commands, the first of which may be identical to commands written on the other side.
    private void Write(ClusterNode leader, int commands, string? same = null)
    {
        var shared = same is null ? 0 : _random.NextBelow(commands + 1);
        for (var i = 0; i < commands && leader.IsLeader; i++)
        {
            _cluster.Feed(leader.Name, i < shared ? [$"{same}{i}"] : NextCommands(1));
            _cluster.DeliverAll();
        }

        _cluster.Settle();
    }
}
