using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>
/// Schedules in Majority mode under which simpler rules would lose or fork a log. The cluster itself checks Election Safety, and that no
/// two different entries are committed at one index.
/// </summary>
public sealed class MajorityScheduleTests
{
    private readonly RaftCluster _cluster = new();

    [Fact]
    public void Nobody_is_elected_alone_and_nothing_is_lost()
    {
        Start(2, "A");
        _cluster.TimeOut("A");
        Assert.Equal(RaftRole.Follower, _cluster["A"].Core.Role);
        Start(2, "B");
        _cluster.Bond("A", "B");
        Elect("A");
        _cluster.Feed("A", "w0");
        _cluster.Settle();
        var w1 = _cluster.Execute("A", "w1");
        Assert.False(_cluster["A"].Commands.ContainsKey(w1));
        _cluster.Crash("A");
        _cluster.TimeOut("B");
        Assert.Equal(RaftRole.Candidate, _cluster["B"].Core.Role);
        var z = _cluster.Execute("B", "z");
        Assert.Equal(new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.Candidate), FailureOf("B", z));
        Assert.Contains(_cluster["B"].Events, e => e is RaftEvent.NoQuorum { PresentCount: 1, QuorumSize: 2 });
    }

    [Fact]
    public void The_group_bootstraps_once_after_discovery()
    {
        Start(3, "n0", "n1", "n2");
        foreach (var name in (string[])["n0", "n1", "n2"])
        {
            _cluster.TimeOut(name);
            Assert.Equal(new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.NoLeader), FailureOf(name, _cluster.Execute(name, "x")));
        }

        _cluster.Mesh();
        var leader = _cluster.Converge();
        _cluster.Execute(leader.Name, "first");
        _cluster.Settle();
        AssertAll("first");
        Assert.All(_cluster.Nodes, n => Assert.Equal(3, n.Core.Voters.Count));
        Assert.All(_cluster.Nodes, n => Assert.True(n.Core.IsVoterSetComplete));
    }

    [Fact]
    public void An_observer_leads_if_no_other_voter_has_the_committed_entries()
    {
        Bootstrap(3, "A", "B", "C");
        _cluster["C"].Machine.Preference = LeadershipPreference.Observer;
        _cluster.Isolate("B");
        var x = _cluster.Execute("A", "x");
        _cluster.Settle();
        Assert.Null(FailureOf("A", x));
        _cluster.Crash("A");
        _cluster.Mesh();
        Assert.Equal("C", _cluster.Converge().Name);
        AssertAll("x");
    }

    [Fact]
    public void An_empty_voter_stops_campaigning_once_it_learns_of_an_existing_log()
    {
        Bootstrap(3, "A", "B", "C");
        _cluster.Execute("A", "x");
        _cluster.Settle();
        _cluster.Crash("C");
        Start(3, "C");
        _cluster.Isolate("A");
        _cluster.Bond("C", "A");
        _cluster.Bond("C", "B");
        var again = _cluster["C"].Core;
        _cluster.TimeOut("C");
        Assert.Equal(RaftRole.Candidate, again.Role); // C has seen no log yet, so it tries to bootstrap
        _cluster.TimeOut("B");
        while (_cluster.PendingLinks.Contains(("B", "C")))
            _cluster.Deliver("B", "C", 1);
        var heard = again.Term;
        _cluster.TimeOut("C");
        Assert.Equal((RaftRole.Follower, heard), (again.Role, again.Term));
        _cluster.Mesh();
        _cluster.Converge();
        Assert.All(_cluster.Nodes, n => Assert.Contains("x", n.LoggedCommands));
    }

    [Theory]
    [InlineData(1, 1), InlineData(3, 3)]
    public void Partition_and_heal(int byA, int byB)
    {
        Bootstrap(3, "A", "B", "C");
        _cluster.Execute("A", "x1");
        _cluster.Settle();
        _cluster.Isolate("A");
        ulong[] lost = [.. Enumerable.Range(2, byA).Select(i => _cluster.Execute("A", $"A{i}"))];
        Assert.True(_cluster["A"].Core.IsOnline);
        _cluster.Advance("A", TimeSpan.FromSeconds(2));
        Assert.False(_cluster["A"].IsLeader);
        Assert.False(_cluster["A"].Core.IsOnline);
        Assert.All(lost, t => Assert.Equal(new CommandFailure(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), FailureOf("A", t)));
        Elect("B");
        string[] kept = [.. Enumerable.Range(2, byB).Select(i => $"B{i}")];
        foreach (var command in kept)
            _cluster.Execute("B", command);
        _cluster.DeliverAll();
        _cluster.Mesh();
        _cluster.Settle();
        _cluster.Feed("B", "last");
        _cluster.Settle();
        AssertAll(["x1", .. kept, "last"]);
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Divergences));
    }

    [Fact]
    public void Learners_elect_nobody()
    {
        Start(3, "O", "A", "B");
        _cluster.Mesh();
        Elect("O");
        _cluster.Settle();
        _cluster.Unbond("A", "B");
        _cluster.Execute("O", "x1");
        _cluster.Execute("O", "x2");
        _cluster.Settle();
        _cluster.Crash("O");
        foreach (var name in (string[])["C", "D", "E"])
        {
            _cluster.Start(name, s => s with { InitialVoterCount = 3, IsVoter = false });
            _cluster.Bond("A", name);
            _cluster.Bond("B", name);
        }

        _cluster.Mesh("C", "D", "E");
        _cluster.TimeOut("A");
        _cluster.TimeOut("B");
        _cluster.Settle();
        Assert.Empty(_cluster.Leaders);
        _cluster.Bond("A", "B");
        var leader = _cluster.Converge();
        _cluster.Feed(leader.Name, "x3");
        _cluster.Settle();
        AssertAll("x1", "x2", "x3");
    }

    [Fact]
    public void A_minority_of_nine_commits_nothing()
    {
        string[] names = [.. Enumerable.Range(0, 9).Select(i => $"n{i}")];
        Bootstrap(9, names);
        var w1 = _cluster.Execute("n0", "w1");
        foreach (var holder in (string[])["n1", "n2"])
        {
            _cluster.Deliver("n0", holder);
            _cluster.Deliver(holder, "n0");
        }

        Assert.False(_cluster["n0"].Commands.ContainsKey(w1));
        foreach (var lost in names.Take(3))
            _cluster.Crash(lost);
        Elect("n3");
        var z = _cluster.Execute("n3", "z");
        _cluster.Settle();
        Assert.Null(FailureOf("n3", z));
        AssertAll("z");
    }

    [Fact]
    public void A_restarted_voter_does_not_count_and_the_write_survives()
    {
        Bootstrap(3, "A", "B", "C");
        _cluster.Cut("A", "C");
        var w1 = _cluster.Execute("A", "w1");
        _cluster.DeliverAll();
        Assert.Null(FailureOf("A", w1));
        var old = _cluster["B"].Member;
        _cluster.Restart("B");
        _cluster.Isolate("A");
        _cluster.Bond("B", "C");
        for (var i = 0; i < 3; i++)
        {
            _cluster.TimeOut("C");
            _cluster.DeliverAll();
            Assert.False(_cluster["C"].IsLeader);
        }

        Assert.Contains(_cluster["C"].Events, e => e is RaftEvent.NoQuorum);
        _cluster.Advance("A", TimeSpan.FromSeconds(2));
        Assert.False(_cluster["A"].IsLeader);

        _cluster.Mesh();
        _cluster.Converge();
        _cluster.Settle();
        AssertAll("w1");
        Assert.All(_cluster.Nodes, n => Assert.Contains(_cluster["B"].Member, n.Core.Voters));
        Assert.All(_cluster.Nodes, n => Assert.DoesNotContain(old, n.Core.Voters));
        Assert.All(_cluster.Nodes, n => Assert.Equal(3, n.Core.Voters.Count));
    }

    [Fact]
    public void A_second_vote_of_a_restarted_voter_does_not_count()
    {
        Bootstrap(3, "C", "A", "B");
        _cluster.Cut("A", "C");
        _cluster.Cut("B", "C");
        _cluster.Advance("C", TimeSpan.FromSeconds(2));
        ExpireLeader("B");
        Elect("A");
        var term = _cluster["A"].Core.Term;
        _cluster.Restart("B");
        _cluster.Bond("B", "C");
        _cluster.TimeOut("C");
        _cluster.DeliverAll();
        Assert.Equal(term, _cluster["C"].Core.Term);
        Assert.False(_cluster["C"].IsLeader);
        _cluster.Uncut("A", "C");
        _cluster.Mesh();
        _cluster.Converge();
    }

    [Fact]
    public void A_strong_read_after_a_failover_sees_everything_acknowledged()
    {
        AvailableScheduleTests.CleanFailover(_cluster, s => s with { InitialVoterCount = 3 });
        var read = _cluster.Query("B", isStrong: true);
        var forwarded = _cluster.Query("C", isStrong: true);
        Assert.Null(_cluster.AnswerTo("B", read));
        _cluster.Settle();
        Assert.Equal("w1,w2", _cluster.AnswerTo("B", read));
        Assert.False(_cluster["C"].Queries.TryGetValue(forwarded, out var early) && early.Outcome == QueryOutcome.Answered
            && _cluster.AnswerTo("C", forwarded) != "w1,w2");
        var later = _cluster.Query("C", isStrong: true);
        _cluster.DeliverAll();
        Assert.Equal("w1,w2", _cluster.AnswerTo("C", later));
    }

    [Fact]
    public void No_success_for_a_lost_command()
    {
        Bootstrap(3, "A", "B", "C");
        _cluster.Cut("A", "B");
        _cluster.Cut("A", "C");
        var mine = _cluster.Execute("A", "mine");
        ExpireLeader("C");
        _cluster.TimeOut("B");
        _cluster.DeliverAll();
        Assert.True(_cluster["B"].IsLeader);
        _cluster.Execute("B", "other");
        _cluster.DeliverAll();
        _cluster.Uncut("A", "B");
        _cluster.Uncut("A", "C");
        _cluster.Converge();
        Assert.Equal(new CommandFailure(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), FailureOf("A", mine));
        AssertAll("other");
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Divergences));
    }

    [Fact]
    public void A_learner_receives_uncommitted_entries()
    {
        Bootstrap(3, "A", "B", "C");
        _cluster.Execute("A", "w1");
        _cluster.Settle();
        _cluster.Cut("A", "B");
        _cluster.Cut("A", "C");
        _cluster.Feed("A", "w2");
        _cluster.Start("D", s => s with { InitialVoterCount = 3, IsVoter = false });
        _cluster.Mesh();
        _cluster.DeliverAll();
        Assert.True(_cluster["D"].Core.IsOnline, _cluster.ToString());
        Assert.Equal(["w1", "w2"], _cluster["D"].LoggedCommands);
        Assert.Equal(["w1"], _cluster["D"].Machine.State);
        _cluster.Uncut("A", "B");
        _cluster.Uncut("A", "C");
        _cluster.Settle();
        AssertAll("w1", "w2");
        Assert.False(_cluster["D"].Core.IsCommittedVoter);
    }

    [Fact]
    public void One_clean_crash_in_a_full_mesh()
    {
        Bootstrap(6, "O", "A", "B", "C", "D", "E");
        _cluster.Feed("O", "x");
        _cluster.Deliver("O", "A");
        _cluster.Deliver("O", "D");
        _cluster.Crash("O");
        _cluster.TimeOut("A");
        _cluster.TimeOut("B");
        foreach (var voter in (string[])["C", "E", "D"])
        {
            _cluster.Deliver("A", voter);
            _cluster.Deliver("B", voter);
        }

        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "A");
        _cluster.DeliverAll();
        Assert.True(_cluster["A"].IsLeader, _cluster.ToString());
        _cluster.Settle();
        AssertAll("x");
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_voter_with_a_live_leader_ignores_vote_requests(bool isSticky)
    {
        Bootstrap(5, "L", "B", "C", "D", "E");
        var w = _cluster.Execute("L", "w");
        _cluster.Deliver("L", "B");
        _cluster.Deliver("B", "L");
        if (!isSticky)
        {
            ExpireLeader("C");
            ExpireLeader("E");
        }

        _cluster.TimeOut("D");
        foreach (var voter in (string[])["C", "E"])
        {
            _cluster.Deliver("D", voter);
            _cluster.Deliver(voter, "D");
        }

        Assert.Equal(!isSticky, _cluster["D"].IsLeader);
        if (!isSticky)
            _cluster.Feed("D", "other");
        var last = _cluster.Converge();
        _cluster.Feed(last.Name, "end");
        _cluster.Settle();
        AssertAll([.. last.LoggedCommands]);
        if (!isSticky)
            Assert.Equal(OfflineOutcome.Unknown, FailureOf("L", w)?.Outcome);
        Assert.Contains(isSticky ? "w" : "other", last.LoggedCommands);
    }

    private CommandFailure? FailureOf(string name, ulong token)
    {
        Assert.True(_cluster[name].Commands.TryGetValue(token, out var done), $"{token} on {_cluster[name]}");
        return done.Failure;
    }

    private void Start(int voters, params string[] names)
    {
        foreach (var name in names)
            _cluster.Start(name, s => s with { InitialVoterCount = voters });
    }

    private void Bootstrap(int voters, params string[] names) => Bootstrap(_cluster, voters, names);

    internal static void Bootstrap(RaftCluster cluster, int voters, params string[] names)
    {
        foreach (var name in names)
            cluster.Start(name, s => s with { InitialVoterCount = voters });
        cluster.Mesh();
        AvailableScheduleTests.Elect(cluster, names[0]);
        cluster.Settle();
    }

    // Advances a node's clock until it no longer considers its leader alive, and may vote for another.
    private void ExpireLeader(string name) => _cluster[name].Now += TimeSpan.FromSeconds(2);

    private void Elect(string name) => AvailableScheduleTests.Elect(_cluster, name);

    private void AssertAll(params string[] log) => AvailableScheduleTests.AssertAll(_cluster, log);
}
