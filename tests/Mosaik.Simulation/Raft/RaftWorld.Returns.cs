using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Majority: a leader that removes itself.
internal sealed partial class RaftWorld
{
    // A voter is absent for too long, and a replacement is added. The voter returns before the change commits, and the replacement becomes
    // leader. Once all voters are present, that leader must remove itself and stop counting toward the quorum.
    private void RunReturns()
    {
        Write(_cluster.Converge(), 1 + _random.NextBelow(3));
        if (_cluster.Leaders.FirstOrDefault() is not { } leader
            || Any(_cluster.Nodes.Where(n => n != leader && leader.Core.Voters.Contains(n.Member))) is not { } away)
            return;
        if (_random.NextBelow(3) == 0 && MayLose(away))
        {
            LetSuccessorLead(leader, away);
            RunEvents(_random.NextBelow(150));
            return;
        }

        _cluster.Isolate(away.Name);
        var isAdding = false;
        AdvanceWithHeartbeats(leader, _plan.Limits.AbsenceTimeout + leader.Settings.HeartbeatInterval, () =>
        {
            if (isAdding || leader.Core.CurrentVoters.Count == leader.Core.Voters.Count)
                return;
            isAdding = true;
            HandOver(leader, away);
        });
        if (!isAdding)
            RunEvents(_random.NextBelow(100));
        else if (_cluster.Nodes.FirstOrDefault(IsRemoved) is { } removed)
            RunRemovedLeader(removed);
        RunEvents(_random.NextBelow(150));
    }

    private void LetSuccessorLead()
    {
        var leader = _cluster.Converge();
        ClusterNode[] others = [.. _cluster.Nodes.Where(n => n != leader && leader.Core.Voters.Contains(n.Member) && MayLose(n))];
        if (others.Length > 0)
            LetSuccessorLead(leader, others[_extra.NextBelow(others.Length)]);
    }

    // A restarted voter becomes leader after it was added but before its previous incarnation is removed, so it must do the removal. The
    // set of n + 1 voters needs every running voter, so the old leader steps down but stays connected.
    private void LetSuccessorLead(ClusterNode leader, ClusterNode lost)
    {
        if (!RestartUntilAdded(leader, lost))
            return;
        foreach (var other in _cluster.Nodes.Where(n => n != leader).ToArray())
            _cluster.Deliver(leader.Name, other.Name);
        _cluster.Isolate(leader.Name);
        _cluster.Authorize(leader.Name, isAuthorized: false);
        _cluster.Authorize(leader.Name, isAuthorized: true);
        _cluster.Mesh();
        _cluster.TimeOut(lost.Name);
        _cluster.DeliverAll();
    }

    // Restarts a voter. Returns whether the leader has proposed a voter addition that is not yet committed.
    private bool RestartUntilAdded(ClusterNode leader, ClusterNode lost)
    {
        Oracle.Forget(lost);
        _cluster.Restart(lost.Name);
        Faults.Count(FaultKind.Restart);
        foreach (var other in _cluster.Nodes.ToArray())
            _cluster.Bond(lost.Name, other.Name);
        for (var i = 0; i < 8 && leader.Core.CurrentVoters.Count == leader.Core.Voters.Count; i++)
        {
            _cluster.Deliver(leader.Name, lost.Name);
            _cluster.Deliver(lost.Name, leader.Name);
        }

        return leader.IsLeader && leader.Core.CurrentVoters.Count > leader.Core.Voters.Count;
    }

    // Replicates the change to all members. The added voter then campaigns before the leader receives their acknowledgements.
    private void HandOver(ClusterNode leader, ClusterNode away)
    {
        var added = leader.Core.CurrentVoters.First(m => !leader.Core.Voters.Contains(m));
        var next = _cluster.Nodes.First(n => n.Member == added);
        _cluster.Mesh();
        for (var i = 0; i < 6; i++)
        {
            foreach (var other in _cluster.Nodes.ToArray())
                _cluster.Deliver(leader.Name, other.Name);
            _cluster.Deliver(away.Name, leader.Name);
        }

        _cluster.Isolate(leader.Name);
        Faults.Count(FaultKind.Partition);
        _cluster.TimeOut(next.Name);
        _cluster.DeliverAll();
        if (_random.NextBelow(4) > 0)
            _cluster.Bond(leader.Name, next.Name);
    }

    private static bool IsRemoved(ClusterNode node) => node.IsLeader && node.Core.CurrentVoters.Count > 0
        && !node.Core.CurrentVoters.Contains(node.Member);

    // Only some members respond to the removed leader. Without a quorum it must not confirm reads, commit, or stay leader.
    private void RunRemovedLeader(ClusterNode leader)
    {
        ClusterNode[] others = [.. _cluster.Nodes.Where(n => n != leader && _cluster.AreBonded(n, leader))];
        var answering = _random.NextBelow((_plan.Voters / 2) + 2);
        ClusterNode[] responders = [.. others.OrderBy(_ => _random.NextBelow(1000)).Take(answering)];
        for (var i = _random.NextBelow(8); i >= 0 && leader.IsLeader && !IsOver; i--)
        {
            if (_random.NextBelow(2) == 0)
                _cluster.Query(_random.NextBelow(2) == 0 ? leader.Name : Any(others)!.Name, isStrong: true);
            else if (_random.NextBelow(3) == 0)
                Call(leader);
            foreach (var other in responders)
            {
                _cluster.Deliver(other.Name, leader.Name);
                _cluster.Deliver(leader.Name, other.Name);
                _cluster.Deliver(other.Name, leader.Name);
            }

            if (leader.IsLeader && _random.NextBelow(3) > 0)
                _cluster.Heartbeat(leader.Name);
        }
    }
}
