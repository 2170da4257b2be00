using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>A process that restarts with the same peer id is a new member, even if its predecessor was the leader.</summary>
public sealed class SuccessorTests
{
    private readonly RaftCluster _cluster = new();

    public SuccessorTests()
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "x1", "x2");
        _cluster.Settle();
    }

    [Fact]
    public void A_restarted_leader_in_the_term_of_its_predecessor_is_a_rival()
    {
        // The others still follow the old A, while the restarted A finds no peers and elects itself in the bootstrap term.
        _cluster.Restart("A");
        _cluster.TimeOut("A");
        Assert.Equal(_cluster["B"].Core.Term, _cluster["A"].Core.Term);
        _cluster.Mesh();
        var leader = _cluster.Converge();
        _cluster.Execute(leader.Name, "x3");
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, "x1", "x2", "x3");
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Divergences));
    }

    [Fact]
    public void Entries_from_the_old_process_are_not_acknowledged_to_the_new_one()
    {
        _cluster.Execute("A", "x3");
        var last = _cluster.DequeueEvent("A", "B");
        _cluster.Restart("A", isSilent: true);
        _cluster.TimeOut("A");
        _cluster.Bond("A", "B", last);
        Assert.Equal(["x1", "x2", "x3"], _cluster["B"].LoggedCommands);
        Assert.DoesNotContain(_cluster.Take("B", "A"), m => (RaftMessageKind)m[0] == RaftMessageKind.AppendEntriesResponse);
    }

    [Fact]
    public void A_call_from_the_old_process_is_appended_but_not_acknowledged_to_the_new_one()
    {
        _cluster.Execute("B", "x3");
        var call = _cluster.DequeueEvent("B", "A");
        _cluster.Restart("B", isSilent: true);
        _cluster.Bond("B", "A", call);
        Assert.Equal(["x1", "x2", "x3"], _cluster["A"].LoggedCommands);
        Assert.DoesNotContain(_cluster.Take("A", "B"), m => (RaftMessageKind)m[0] == RaftMessageKind.Forward);
    }

    [Fact]
    public void Calls_are_not_forwarded_to_a_restarted_leader()
    {
        _cluster.Restart("A");
        _cluster.Bond("A", "B");
        Assert.Equal(_cluster["A"].Peer, _cluster["B"].Core.Leader);
        var call = _cluster.Execute("B", "x3");
        Assert.Equal(OfflineReason.NoLeader, _cluster["B"].Commands[call].Failure?.Reason);
        var query = _cluster.Query("B", isStrong: true);
        Assert.Equal(QueryOutcome.Offline, _cluster["B"].Queries[query].Outcome);
    }
}
