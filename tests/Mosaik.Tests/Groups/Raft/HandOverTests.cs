using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>A leaving leader first transfers leadership, without waiting for an election timeout.</summary>
public sealed class HandOverTests
{
    private readonly RaftCluster _cluster = new();

    [Theory]
    [InlineData(0), InlineData(3)]
    public void A_member_that_has_everything_takes_over_at_once(int voters)
    {
        Start(voters);
        _cluster.Execute("A", "x1");
        var last = _cluster.Execute("A", "x2");
        Assert.True(HandOver());

        // The transfer waits until the followers have the earlier writes.
        Assert.Equal("A", _cluster.Leaders.Single().Name);
        _cluster.DeliverAll();
        var leader = _cluster.Leaders.Single();
        Assert.NotEqual("A", leader.Name);
        Assert.True(_cluster["A"].Commands[last].IsSuccess);
        Assert.Equal(leader.Peer, _cluster["A"].Core.Leader);
        _cluster.Execute(leader.Name, "x3");
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Equal(["x1", "x2", "x3"], n.Machine.State));
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void Commands_submitted_during_a_transfer_are_not_appended(int voters)
    {
        Start(voters);
        Assert.True(HandOver());
        var late = _cluster.Execute("A", "late");
        _cluster.DeliverAll();
        Assert.Equal(CommandFailure.Redirected, _cluster["A"].Commands[late].Failure);
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Machine.State));
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void Followers_learn_the_committed_index_before_the_transfer(int voters)
    {
        Start(voters);
        ulong[] calls = [_cluster.Execute("B", "x1"), _cluster.Execute("C", "x2")];
        _cluster.Deliver("B", "A");
        _cluster.Deliver("C", "A");
        Assert.True(HandOver());
        _cluster.DeliverAll();
        Assert.True(_cluster["B"].Commands[calls[0]].IsSuccess);
        Assert.True(_cluster["C"].Commands[calls[1]].IsSuccess);
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void Forwarded_calls_that_were_not_appended_are_redirected(int voters)
    {
        Start(voters);
        var (command, query) = (_cluster.Execute("C", "late"), _cluster.Query("C", isStrong: true));
        Assert.True(HandOver());
        _cluster.Cut("A", "C");
        _cluster.DeliverAll();

        // The successor leads, but C cannot know yet whether A has appended the call.
        Assert.Equal(QueryOutcome.Redirected, _cluster["C"].Queries[query].Outcome);
        Assert.DoesNotContain(command, _cluster["C"].Commands.Keys);
        Assert.True(_cluster["C"].Core.ShouldPauseCalls);
        _cluster.Uncut("A", "C");
        _cluster.DeliverAll();
        Assert.Equal(CommandFailure.Redirected, _cluster["C"].Commands[command].Failure);
        Assert.False(_cluster["C"].Core.ShouldPauseCalls);
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.LoggedCommands));
    }

    [Fact]
    public void An_appended_call_completes_although_the_successor_overtakes_its_acknowledgement()
    {
        Start(3);
        var call = _cluster.Execute("C", "x1");
        _cluster.Deliver("C", "A");
        _cluster.Cut("A", "C");
        Assert.True(HandOver());
        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "A");
        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "C");
        Assert.Equal(_cluster["B"].Core.Term, _cluster["C"].Core.Term);
        _cluster.Uncut("A", "C");
        _cluster.Settle();
        Assert.True(_cluster["C"].Commands[call].IsSuccess);
    }

    [Fact]
    public void A_call_that_a_leader_appends_after_a_failed_handover_is_not_redirected()
    {
        Start(3);
        _cluster["B"].Machine.Preference = LeadershipPreference.Observer;
        Assert.True(HandOver());
        var call = _cluster.Execute("C", "x1");
        _cluster.DeliverAll();
        _cluster.Cut("A", "C");
        _cluster["B"].Machine.Preference = LeadershipPreference.Normal;
        _cluster.Step(_cluster["A"], "keeps the lead", n => n.Core.CancelTransfer());
        Assert.True(HandOver());
        _cluster.DeliverAll();
        Assert.Equal(["x1"], _cluster["C"].Machine.State);
        _cluster.Advance("C", _cluster["C"].Settings.ForwardTimeout);
        Assert.Equal(OfflineOutcome.Unknown, _cluster["C"].Commands[call].Failure?.Outcome);
    }

    [Fact]
    public void An_observer_does_not_accept_leadership()
    {
        Start(0);
        _cluster["B"].Machine.Preference = _cluster["C"].Machine.Preference = LeadershipPreference.Observer;
        HandOver();
        _cluster.DeliverAll();
        Assert.Equal("A", _cluster.Leaders.Single().Name);
    }

    [Fact]
    public void A_sole_member_does_not_start_a_transfer()
    {
        _cluster.Start("A");
        AvailableScheduleTests.Elect(_cluster, "A");
        Assert.False(HandOver());
    }

    private void Start(int voters)
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name, s => s with { InitialVoterCount = voters });
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Settle();
    }

    private bool HandOver()
    {
        var isBegun = false;
        _cluster.Step(_cluster["A"], "hands over", n => isBegun = n.Core.TransferLeadership(n.Now, n.Effects));
        return isBegun;
    }
}
