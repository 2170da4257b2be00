using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Majority: simultaneous voter failures, and scenarios that exceed the fault tolerance.
internal sealed partial class RaftWorld
{
    private const string SecondSetPrefix = "m";

    // Several voters fail in different ways at about the same time while a standby voter is available, which tests the removal order. A
    // voter may return while its replacement is being added.
    private void RunLosses()
    {
        var lost = _plan.Voters > 3 ? 2 : 1;
        Write(_cluster.Converge(), 1 + _random.NextBelow(3));
        if (_cluster.Leaders.FirstOrDefault() is not { } leader)
            return;
        List<ClusterNode> gone = [];
        if (lost > 1 && _random.NextBelow(2) == 0)
        {
            LoseSlowly(leader);
            lost--;
        }

        // A standby voter that reconnects must respond again before it is eligible.
        var standby = _random.NextBelow(3) == 0
            ? Any(_cluster.Nodes.Where(n => n.Settings.IsVoter && !leader.Core.Voters.Contains(n.Member))) : null;
        if (standby is not null)
            _cluster.Unbond(leader.Name, standby.Name);

        // Among voters that fail in the same way at the same time, the smallest id is removed first.
        int? failureMode = _random.NextBelow(2) == 0 ? _random.NextBelow(4) : null;
        for (; lost > 0; lost--)
        {
            if (Any(_cluster.Nodes.Where(n => n != leader && leader.Core.Voters.Contains(n.Member) && _cluster.AreBonded(n, leader))) is { } next)
                Lose(next, failureMode ?? _random.NextBelow(4), gone);
            if (failureMode is null)
                _cluster.Advance(leader.Name, TimeSpan.FromMilliseconds(_random.NextBelow(400)));
            if (_random.NextBelow(2) == 0)
                _cluster.DeliverAll();
        }

        if (standby is not null)
            _cluster.Bond(leader.Name, standby.Name);
        var returns = _random.NextBelow(3) == 0;
        var vanishes = _random.NextBelow(4) == 0;
        if (leader.IsLeader)
            AdvanceWithHeartbeats(leader, _plan.Limits.AbsenceTimeout, () =>
            {
                if (leader.Core.CurrentVoters.Count <= leader.Core.Voters.Count)
                    return;
                if (returns)
                    _cluster.Mesh();
                else if (vanishes)
                    LoseSuccessors(leader);
            });
        foreach (var old in gone)
        {
            _cluster.Start(old.Name, s => old.Settings with { LocalId = s.LocalId, Incarnation = s.Incarnation }, identity: ++_identities);
            foreach (var other in _cluster.Nodes.ToArray())
                _cluster.Bond(old.Name, other.Name);
        }

        RunEvents(_random.NextBelow(150));
    }

    // Isolates a voter until just before its replacement is due. The next voter then fails for a reason that ranks higher.
    private void LoseSlowly(ClusterNode leader)
    {
        if (Any(_cluster.Nodes.Where(n => n != leader && leader.Core.Voters.Contains(n.Member))) is not { } absent)
            return;
        _cluster.Isolate(absent.Name);
        AdvanceWithHeartbeats(leader, _plan.Limits.AbsenceTimeout - leader.Settings.HeartbeatInterval);
    }

    // Isolates the restarted processes. Their predecessors must not count as having left gracefully.
    private void LoseSuccessors(ClusterNode leader)
    {
        var voterSet = leader.Core.CurrentVoters;
        foreach (var next in _cluster.Nodes.Where(n => !voterSet.Contains(n.Member) && voterSet.Any(m => m.PeerId == n.Peer)).ToArray())
            _cluster.Isolate(next.Name);
    }

    private void Lose(ClusterNode node, int failureMode, List<ClusterNode> gone)
    {
        switch (failureMode)
        {
            case 0 when MayLose(node):
                Oracle.Forget(node);
                _cluster.Crash(node.Name, departs: true);
                gone.Add(node);
                break;
            case 1:
                RestartOne(node);
                break;
            default:
                _cluster.Isolate(node.Name);
                break;
        }

        Faults.Count(FaultKind.Partition);
    }

    // The bootstrap leader restarts after its first entry has reached at most a learner. The new process asks the same voters in the same
    // term.
    private void RestartBootstrapLeader()
    {
        var bootstrapper = "n0";
        string[] voters = [.. _cluster.Nodes.Where(n => n.Settings.IsVoter && n.Name != bootstrapper).Select(n => n.Name)];
        _cluster.TimeOut(bootstrapper);
        foreach (var voter in voters)
        {
            _cluster.Deliver(bootstrapper, voter);
            _cluster.Deliver(voter, bootstrapper);
        }

        if (Any(_cluster.Nodes.Where(n => !n.Settings.IsVoter)) is { } learner)
            _cluster.Deliver(bootstrapper, learner.Name);
        Oracle.Forget(_cluster[bootstrapper]);
        _cluster.Restart(bootstrapper);
        foreach (var voter in voters)
            _cluster.Bond(bootstrapper, voter);
        Faults.Count(FaultKind.Restart);
        _cluster.TimeOut(bootstrapper);
        _cluster.DeliverAll();
        _cluster.Mesh();
    }

    // Delays the bootstrap entry for several heartbeats, then restarts a voter. Nothing was committed at those heartbeats, but an empty log
    // must not count as caught up. Returns false if the chosen node may not campaign yet.
    private bool BootstrapSlowly()
    {
        var bootstrapper = Any(_cluster.Nodes.Where(n => n.Settings.IsVoter))!;
        _cluster.TimeOut(bootstrapper.Name);
        foreach (var voter in _cluster.Nodes.Where(n => n != bootstrapper).ToArray())
        {
            _cluster.Deliver(bootstrapper.Name, voter.Name, 1);
            _cluster.Deliver(voter.Name, bootstrapper.Name, 1);
        }

        for (var i = 0; i < 3 && bootstrapper.IsLeader; i++)
            _cluster.Heartbeat(bootstrapper.Name);
        _cluster.DeliverAll();
        if (Any(_cluster.Nodes.Where(n => n != bootstrapper && bootstrapper.Core.Voters.Contains(n.Member))) is { } lost)
            RestartOne(lost);
        _cluster.Settle();
        return _cluster.Leaders.Any();
    }

    // A second set of n empty voters bootstraps the same group. When both sets connect, the losing processes must terminate instead of
    // changing their committed entries.
    private void RunTwoBootstraps()
    {
        string[] second = [.. Enumerable.Range(0, _plan.Voters).Select(i => $"{SecondSetPrefix}{i}")];
        foreach (var name in second)
            _cluster.Start(name, Configure, clock: AnyClock());
        _cluster.Mesh(second);

        // Use a later term, because entries with the same index and term are assumed to be identical.
        var bootstrapper = _cluster[second[_random.NextBelow(second.Length)]];
        var first = _cluster.Nodes.Max(n => n.Core.Term);
        while (bootstrapper.Core.Term <= first)
            _cluster.TimeOut(bootstrapper.Name);
        _cluster.DeliverAll();

        foreach (var leader in _cluster.Leaders.ToArray())
            Write(leader, _random.NextBelow(4));
        _cluster.Mesh();
        for (var i = _random.NextBelow(200); i > 0 && !IsOver; i--)
            DeliverOne();
        _slow.Clear();
        if (!IsOver && !WaitFor(HasOneBootstrapLeft, callRate: 0.05))
            throw new InvariantViolationException("TWO", $"processes of two foundings live under one leader; {_cluster}");
    }

    private bool HasOneBootstrapLeft()
    {
        foreach (var ended in _cluster.Nodes.Where(n => n.Core.State == RaftState.Terminated).ToArray())
            _cluster.Crash(ended.Name);
        _cluster.Mesh();
        ClusterNode[] leaders = [.. _cluster.Leaders];
        return (leaders.Length == 1 && _cluster.Nodes.All(n => n.Core.IsOnline)) || !_cluster.Nodes.Any(CanBeElected);
    }

    // Whether a quorum of the node's voter set is still running.
    private bool CanBeElected(ClusterNode node)
    {
        var voterSet = node.Core.CurrentVoters;
        return voterSet.Count > 0 && voterSet.Count(m => _cluster.Nodes.Any(n => n.Member == m)) >= (voterSet.Count / 2) + 1;
    }
}
