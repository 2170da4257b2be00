using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Tests which members confirm a linearizable read. A is the leader.</summary>
public sealed class RaftReadTests
{
    private readonly RaftCluster _cluster = new();

    [Theory]
    [InlineData("A B C", "A", 2)]
    [InlineData("A B C", "B", 2)]
    [InlineData("A B C", "C", 2)]
    [InlineData("A B C D E", "A", 4)]
    [InlineData("A B C D E", "E", 6)]
    public void A_read_involves_only_a_quorum(string voters, string reader, int messageCount)
    {
        var names = voters.Split(' ');
        MajorityScheduleTests.Bootstrap(_cluster, names.Length, names);
        _cluster.Execute("A", "x");
        _cluster.DeliverAll();
        var deliveredBefore = _cluster.Delivered;
        var read = _cluster.Query(reader, isStrong: true);
        _cluster.DeliverAll();
        Assert.Equal("x", _cluster.AnswerTo(reader, read));
        Assert.Equal(messageCount, _cluster.Delivered - deliveredBefore);
    }

    [Theory]
    [InlineData(null, 1)]
    [InlineData(-1, 1)]
    [InlineData(0, 0)]
    [InlineData(1, 1)]
    public void A_query_without_the_term_of_the_leader_waits_for_a_round(int? termOffset, int waitingCount)
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        Term? term = termOffset is { } offset ? new Term((ulong)((long)_cluster["A"].Core.Term.Value + offset)) : null;
        _cluster.Inject("B", "A", RaftFrames.EncodeForwardQuery([], 7, term).Payload[1..].ToArray());
        _cluster.Deliver("B", "A");
        Assert.Equal(waitingCount, _cluster["A"].Core.PendingCount);
        _cluster.DeliverAll();
        Assert.Equal(0, _cluster["A"].Core.PendingCount);
    }

    [Fact]
    public void A_forwarded_query_does_not_confirm_a_later_read_of_the_leader()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        _cluster.Query("B", isStrong: true);
        var read = _cluster.Query("A", isStrong: true);
        _cluster.Deliver("B", "A");
        Assert.Null(_cluster.AnswerTo("A", read));
    }

    [Fact]
    public void A_silent_member_of_the_fastest_quorum_delays_only_one_read()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        var first = _cluster.Query("A", isStrong: true);
        Assert.Equal((1, 0), (_cluster.InFlight("A", "B"), _cluster.InFlight("A", "C")));
        Assert.Equal(_cluster["A"].Now + QueuedReads.FastestQuorumTimeout, _cluster["A"].Core.NextDeadline);
        _cluster.Advance("A", QueuedReads.FastestQuorumTimeout);
        AssertConfirmedByC(first);
        AssertConfirmedByC(_cluster.Query("A", isStrong: true));

        void AssertConfirmedByC(ulong read)
        {
            _cluster.Deliver("A", "C");
            _cluster.Deliver("C", "A");
            Assert.Equal("", _cluster.AnswerTo("A", read));
        }
    }
}
