using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Runs whose steps are events, in any order.
internal sealed partial class RaftWorld
{
    private void RunEvents(int steps)
    {
        for (var step = 0; step < steps && !IsOver; step++)
            TakeStep();
    }

    private void TakeStep()
    {
        IsolateDuringConfigChange();
        var u = _random.NextDouble();
        if (u < 0.72)
            DeliverOne();
        else if (u < 0.76)
            TimeOutOne();
        else if (u < 0.86)
            Call(Any(_random.NextBelow(4) == 0 || !_cluster.Leaders.Any() ? _cluster.Nodes : _cluster.Leaders)!);
        else if (u < 0.91)
            HeartbeatOne();
        else if (u < 0.92)
            AdvanceOneClock();
        else if (u < 0.925)
            ChangeNode();
        else if (u < 0.94)
            InjectUnusualMessage();
        else if (u < 0.985 && _plan.Faults != RaftFaults.None)
            ChangeBond(isLoss: u < 0.957);
        else if (u >= 0.985 && _plan.Faults == RaftFaults.Restarts)
            RestartOne(Any(_cluster.Nodes)!);
    }

    // Occasionally isolates a leader that has an uncommitted voter set change.
    private void IsolateDuringConfigChange()
    {
        if (!_plan.IsMajority || _plan.Faults == RaftFaults.None)
            return;
        foreach (var leader in _cluster.Leaders)
        {
            if (leader.Core.CurrentVoters.Count == leader.Core.Voters.Count || leader.Core.Voters.Count == 0 || _random.NextBelow(8) > 0)
                continue;
            _cluster.Isolate(leader.Name);
            Faults.Count(FaultKind.Partition);
            return;
        }
    }

    private void DeliverOne()
    {
        var pending = _cluster.PendingLinks;
        if (pending.Count == 0)
            return;
        (var from, var to) = pending[_random.NextBelow(pending.Count)];
        if (_cluster[to].Core.IsCatchingUp && _random.NextBelow(4) == 0)
            _cluster.DeliverPartial(from, to);
        if (_random.NextBelow(6) == 0)
            TakeTurn(_cluster[to], pending);
        else
            _cluster.Deliver(from, to, 1);
    }

    // Batches several inputs (messages and calls) into one turn, before the node sends anything.
    private void TakeTurn(ClusterNode node, IReadOnlyList<(string From, string To)> pending)
    {
        List<ClusterEvent> events = [];
        string[] sources = [.. pending.Where(l => l.To == node.Name).Select(l => l.From)];
        for (var i = 2 + _random.NextBelow(4); i > 0; i--)
        {
            if (_random.NextBelow(6) == 0 && _plan.Style != RaftStyle.Newcomer)
                events.Add(_cluster.SubmitEvent(node.Name, SubmitMode.WaitForCommit, NextCommands(1)));
            else if (_cluster.DequeueEvent(sources[_random.NextBelow(sources.Length)], node.Name) is { } message)
                events.Add(message);
        }

        if (events.Count > 0)
            _cluster.Turn(node, [.. events]);
    }

    // Expires or renews a node's tickets, changes its leadership preference, or toggles congestion on a bond.
    private void ChangeNode()
    {
        if (_plan.Faults == RaftFaults.None)
            return;
        var node = Any(_cluster.Nodes)!;
        switch (_random.NextBelow(3))
        {
            case 0:
                _cluster.Authorize(node.Name, _random.NextBelow(2) == 0);
                break;
            case 1:
                node.Machine.Preference = _random.NextBelow(4) switch
                {
                    0 when !_plan.IsMajority => LeadershipPreference.Observer,
                    1 => LeadershipPreference.Reluctant(),
                    _ => LeadershipPreference.Normal,
                };
                break;
            default:
                var bond = ((Any(_cluster.Leaders) ?? node).Name, node.Name);
                if (!_slow.Remove(bond))
                    _slow.Add(bond);
                break;
        }
    }

    private void TimeOutOne()
    {
        if (Any(_cluster.Nodes.Where(n => !n.IsLeader && n.Core.ElectionDeadline < TimeSpan.MaxValue)) is { } node)
            _cluster.TimeOut(node.Name);
    }

    private void HeartbeatOne()
    {
        if (Any(_cluster.Leaders) is { } leader)
            _cluster.Heartbeat(leader.Name);
    }

    // Advances one clock, so that requests expire, catch-ups retry, and lost voters are replaced.
    private void AdvanceOneClock()
    {
        var node = Any(_cluster.Nodes)!;
        var time = _random.NextBelow(4) == 0
            ? _plan.Limits.AbsenceTimeout : TimeSpan.FromMilliseconds(_random.NextBelow(1500));
        if (time < _plan.Limits.AbsenceTimeout)
            _cluster.Advance(node.Name, time);
        else if (node.IsLeader && _plan.IsMajority)
            AdvanceWithHeartbeats(node);
    }

    // Lets the leader's replacement delay elapse while its bonded followers keep responding.
    private void AdvanceWithHeartbeats(ClusterNode leader, TimeSpan? time = null, Action? meanwhile = null)
    {
        var left = time ?? _plan.Limits.AbsenceTimeout;
        while (left > TimeSpan.Zero && leader.IsLeader && !IsOver)
        {
            _cluster.Heartbeat(leader.Name);
            left -= leader.Settings.HeartbeatInterval;
            meanwhile?.Invoke();
            foreach (var other in _cluster.Nodes.Where(n => n != leader && _cluster.AreBonded(n, leader)).ToArray())
            {
                _cluster.Deliver(leader.Name, other.Name);
                _cluster.Deliver(other.Name, leader.Name);
            }
        }
    }

    private void ChangeBond(bool isLoss)
    {
        var a = Any(_cluster.Nodes)!;
        var b = Any(_cluster.Nodes)!;
        if (a == b)
            return;
        if (!isLoss)
        {
            _cluster.Bond(a.Name, b.Name);
        }
        else if (_cluster.AreBonded(a, b))
        {
            _cluster.Unbond(a.Name, b.Name);
            Faults.Count(FaultKind.Partition);
        }
    }

    private void RunMeshes()
    {
        for (var episode = 0; episode < 30 && !IsOver; episode++)
        {
            if (_plan.Faults != RaftFaults.None)
                DrawMesh();
            if (_plan.Faults == RaftFaults.Restarts && _random.NextBelow(4) == 0)
                RestartOne(Any(_cluster.Nodes)!);
            if (_random.NextBelow(6) == 0 && Any(_cluster.Leaders) is { } leader && _plan.IsMajority)
                AdvanceWithHeartbeats(leader);
            int[] lengths = [5, 15, 40];
            var length = lengths[_random.NextBelow(lengths.Length)];
            for (var i = 0; i < length && !IsOver; i++)
                TakeMeshStep();
        }
    }

    private void DrawMesh()
    {
        var density = 0.45 + (0.55 * _random.NextDouble());
        string[] names = [.. _cluster.Nodes.Select(n => n.Name)];
        for (var i = 0; i < names.Length; i++)
        {
            for (var k = 0; k < i; k++)
            {
                var isBonded = _cluster.AreBonded(_cluster[names[i]], _cluster[names[k]]);
                var wanted = _random.NextDouble() < density;
                if (wanted && !isBonded)
                    _cluster.Bond(names[i], names[k]);
                else if (!wanted && isBonded)
                    _cluster.Unbond(names[i], names[k]);
            }
        }

        Faults.Count(FaultKind.Partition);
    }

    private void TakeMeshStep()
    {
        IsolateDuringConfigChange();
        var u = _random.NextDouble();
        if (u < 0.64)
            DeliverOne();
        else if (u < 0.66)
            InjectUnusualMessage();
        else if (u < 0.70)
            TimeOutOne();
        else if (u < 0.76)
            _cluster.DeliverAll();
        else if (u < 0.88)
            Call(Any(_random.NextBelow(4) == 0 || !_cluster.Leaders.Any() ? _cluster.Nodes : _cluster.Leaders)!);
        else if (u < 0.97)
            HeartbeatOne();
        else
            AdvanceOneClock();
    }

    // An established group's commits must survive a joining node, and the return of an isolated member that wrote nothing.
    private void RunLateJoin()
    {
        foreach (var node in _cluster.Nodes)
            node.Machine.Preference = LeadershipPreference.Normal;
        _cluster.Converge();
        List<string> established = [];
        void Commit(int count)
        {
            for (var i = 0; i < count; i++)
            {
                var command = NextCommands(1)[0];
                established.Add(command);
                _cluster.Execute(_cluster.Leaders.First(l => l.Core.IsOnline && _cluster.Nodes.Any(n => _cluster.AreBonded(l, n))).Name, command);
                _cluster.Settle();
            }
        }

        Commit(1 + _random.NextBelow(5));
        if (_random.NextBelow(4) == 0)
        {
            RestartLeaderAlone(established);
            return;
        }

        var isMember = _plan.Nodes >= 3 && _random.NextBelow(2) == 0;
        ClusterNode joiner;
        if (isMember)
        {
            joiner = Any(_cluster.Nodes.Where(n => !n.IsLeader))!;
            _cluster.Isolate(joiner.Name);
        }
        else
        {
            joiner = _cluster.Start("late", Configure);
        }

        _cluster.TimeOut(joiner.Name);
        for (var i = isMember ? 0 : _random.NextBelow(4); i > 0; i--)
        {
            _cluster.Feed(joiner.Name, NextCommands(1));
        }

        if (isMember && joiner.Core.Term > Term.One)
            Commit(1 + _random.NextBelow(4));
        _cluster.Mesh();
        for (var i = 0; i < 200; i++)
            DeliverOne();
        var leader = _cluster.Converge();
        var isShorter = !isMember && established.Count > 3;
        if ((isMember || isShorter) && !established.All(leader.LoggedCommands.Contains))
            throw new InvariantViolationException("established", $"entries of the established members are gone; {_cluster}");
    }

    // The leader restarts and elects itself before it reconnects, in the term in which the others still follow its previous process. The
    // new process lacks their committed entries.
    private void RestartLeaderAlone(List<string> established)
    {
        if (Any(_cluster.Leaders) is not { IsPlain: false } leader || _plan.Plain > 0 || _plan.Nodes < 3)
            return;
        Oracle.Forget(leader);
        _cluster.Restart(leader.Name);
        Faults.Count(FaultKind.Restart);
        _cluster.TimeOut(leader.Name);
        _cluster.Mesh();
        for (var i = 0; i < 100; i++)
            DeliverOne();
        if (!established.All(_cluster.Converge().LoggedCommands.Contains))
            throw new InvariantViolationException("established", $"what was established is gone with its leader; {_cluster}");
    }
}
