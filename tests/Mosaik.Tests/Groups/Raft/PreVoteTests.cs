using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Pre-vote and closed ports, message by message. A leads B and C; 0 voters means Available.</summary>
public sealed class PreVoteTests
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(50);

    private readonly RaftCluster _cluster = new();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_voter_that_times_out_before_it_has_bonds_deposes_the_leader_only_without_pre_vote(bool usesPreVote)
    {
        Start(3, usesPreVote);
        _cluster.Isolate("C");
        _cluster.TimeOut("C");
        _cluster.TimeOut("C");
        _cluster.Mesh();
        _cluster.DeliverAll();
        Assert.Equal(usesPreVote, _cluster["A"].IsLeader);
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(0, true)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    public void A_false_alarm_of_one_follower_changes_no_term_and_fails_no_call(int voters, bool isPortClosed)
    {
        Start(voters);
        var term = _cluster["A"].Core.Term;
        var call = _cluster.Execute("C", "x");
        if (isPortClosed)
            ReportClosedPort("C");
        _cluster.TimeOut("C");
        _cluster.Deliver("C", "B");
        _cluster.Deliver("B", "C");
        _cluster.Settle();
        Assert.All(_cluster.Nodes, node => Assert.Equal(term, node.Core.Term));
        Assert.True(_cluster["C"].Commands[call].IsSuccess);
    }

    [Theory]
    [InlineData(0, null, "B")]
    [InlineData(0, "C", "C")]
    [InlineData(3, null, "B")]
    [InlineData(3, "C", "C")]
    public void Followers_that_time_out_together_do_not_split_the_vote(int voters, string? ahead, string winner)
    {
        Start(voters);
        CrashLeader(ahead);
        _cluster.TimeOut("B");
        _cluster.TimeOut("C");
        _cluster.DeliverAll();
        Assert.Equal(winner, Assert.Single(_cluster.Leaders).Name);
    }

    [Theory]
    [InlineData(0, null, "C")]
    [InlineData(0, "B", "B")]
    [InlineData(3, null, "C")]
    [InlineData(3, "B", "B")]
    public void A_leader_is_elected_as_soon_as_a_quorum_has_found_the_port_closed(int voters, string? ahead, string winner)
    {
        Start(voters);
        CrashLeader(ahead);
        ReportClosedPort("C");
        _cluster.Advance("C", Moment);
        _cluster.DeliverAll();
        Assert.Empty(_cluster.Leaders);
        ReportClosedPort("B");
        _cluster.DeliverAll();
        Assert.Equal(winner, Assert.Single(_cluster.Leaders).Name);
    }

    [Fact]
    public void A_Rust_member_keeps_the_group_on_the_longer_timeout()
    {
        Start(voters: 0, rustMember: "C");
        ReportClosedPort("B");
        Assert.True(_cluster["B"].Core.ElectionDeadline - _cluster["B"].Now >= TimeSpan.FromSeconds(2));
        _cluster.TimeOut("B");
        Assert.Equal(RaftRole.Candidate, _cluster["B"].Core.Role);
        _cluster.DeliverAll();
        Assert.Empty(_cluster["C"].Closes);
    }

    [Theory]
    [InlineData("43")]
    [InlineData("440101")]
    [InlineData("43010202")]
    public void A_malformed_message_closes_the_bond(string hex)
    {
        Start(3);
        _cluster.Inject("B", "C", Convert.FromHexString(hex));
        _cluster.DeliverAll();
        Assert.Equal((_cluster["B"].Peer, CloseCode.ProtocolViolation), Assert.Single(_cluster["C"].Closes));
    }

    private void Start(int voters, bool usesPreVote = true, string? rustMember = null)
    {
        foreach (var name in (string[])["A", "B", "C"])
        {
            _cluster.Start(name, settings => settings with
            {
                InitialVoterCount = voters,
                UsesPreVote = usesPreVote && name != rustMember,
                ElectionTimeout = TimeSpan.FromSeconds(1),
                FallbackElectionTimeout = TimeSpan.FromSeconds(2),
                MayStartEarly = true,
            }, isPlain: name == rustMember);
        }

        _cluster.Mesh();
        _cluster.TimeOut("A");
        _cluster.Settle();
        _cluster.Execute("A", "first");
        _cluster.Settle();
    }

    private void CrashLeader(string? ahead)
    {
        _cluster.Execute("A", "last");
        if (ahead is not null)
            _cluster.Deliver("A", ahead);
        _cluster.Crash("A", isSilent: true);
    }

    private void ReportClosedPort(string name) => _cluster.Step(
        _cluster[name], "port closed", static node => node.Core.OnPortClosed(node.Core.Leader.GetValueOrDefault(), node.Now, node.Effects));
}
