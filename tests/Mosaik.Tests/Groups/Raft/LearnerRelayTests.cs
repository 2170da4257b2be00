using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The learner D follows the leader A through the witness B (docs/protocol/groups.md#forwarding-for-a-learner).</summary>
public sealed class LearnerRelayTests
{
    private readonly RaftCluster _cluster = new();

    public LearnerRelayTests()
    {
        foreach (var name in VoterCluster.Names("ABC"))
            _cluster.Start(name, static settings => settings with { InitialVoterCount = 3 });
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "first");
        _cluster.Settle();
        _cluster.Start("D", static settings => settings with { InitialVoterCount = 3, IsVoter = false });
        _cluster.Bond("B", "D");
        Pass(seconds: 15);
    }

    private ClusterNode Learner => _cluster["D"];

    [Fact]
    public void The_learner_catches_up_writes_and_reads_and_names_the_real_leader()
    {
        Assert.True(Learner.Core.IsOnline);
        Assert.Equal(_cluster["A"].Peer, Learner.Core.Leader);
        Assert.Equal(_cluster["B"].Peer, Learner.Core.Status.CutLink?.Witness);
        var call = _cluster.Execute("D", "second");
        _cluster.DeliverAll();
        var query = _cluster.Query("D", isStrong: true);
        _cluster.DeliverAll();
        Assert.Null(Learner.Commands[call].Failure);
        Assert.Equal(QueryOutcome.Answered, Learner.Queries[query].Outcome);
        Assert.Equal(["first", "second"], Learner.CommittedCommands);
    }

    [Fact]
    public void The_learner_is_told_that_the_leader_has_declined_its_query()
    {
        var token = _cluster.Query("D", isStrong: true);
        _cluster.Deliver("D", "B");
        var query = Assert.IsType<ForwardMessage.Query>(ForwardMessage.Read(_cluster.Take("B", "A")[^1], supportsExtensions: true));
        var frame = RaftFrames.EncodeForwardQueryResponse(ForwardMessage.QueryResponse.ToggleDeclined(query.RequestId), [], Learner.Core.Committed.Index);
        _cluster.Inject("A", "B", RaftHostileTests.Payload(frame));
        _cluster.DeliverAll();
        Assert.Equal(QueryOutcome.Declined, Learner.Queries[token].Outcome);
    }

    [Fact]
    public void The_learner_goes_offline_when_its_witness_loses_the_leader()
    {
        _cluster.Isolate("A");
        _cluster.Unbond("B", "C");
        Pass(seconds: 6);
        Assert.Null(Learner.Core.Leader);
    }

    [Fact]
    public void The_learner_chooses_another_witness_when_the_first_one_is_gone()
    {
        _cluster.Bond("C", "D");
        _cluster.Unbond("B", "D");
        _cluster.Execute("A", "second");
        Pass(seconds: 10);
        Assert.Equal(_cluster["C"].Peer, Learner.Core.Status.CutLink?.Witness);
        Assert.Equal(["first", "second"], Learner.CommittedCommands);
    }

    [Fact]
    public void New_calls_wait_for_the_relayed_calls_when_the_link_returns()
    {
        var call = _cluster.Execute("D", "second");
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        Assert.True(Learner.Core.ShouldPauseCalls);
        Pass(seconds: 1);
        Assert.Null(Learner.Commands[call].Failure);
        Assert.Equal((true, false, false), (Learner.Core.IsOnline, Learner.Core.ShouldPauseCalls, Learner.Core.FollowsWitness));
    }

    [Fact]
    public void An_invalid_command_closes_the_bond_of_the_learner_and_not_that_of_the_witness()
    {
        _cluster.Execute("D", "malformed");
        _cluster.DeliverAll();
        Assert.Equal((Learner.Peer, CloseCode.ProtocolViolation), Assert.Single(_cluster["B"].Closes));
        Assert.Empty(_cluster["A"].Closes);
    }

    private void Pass(int seconds)
    {
        for (var i = 0; i < 10 * seconds; i++)
        {
            foreach (var node in _cluster.Nodes.ToArray())
                _cluster.Advance(node.Name, TimeSpan.FromMilliseconds(100));
            _cluster.Step(Learner, "asks for a leader", static node => node.Core.ReviewPlacement(true, false, static _ => null, node.Now, node.Effects));
            _cluster.DeliverAll();
        }
    }
}
