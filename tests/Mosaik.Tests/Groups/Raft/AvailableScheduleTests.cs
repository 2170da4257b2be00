using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Schedules in Available mode under which simpler rules would lose or fork a log.</summary>
public sealed class AvailableScheduleTests
{
    private readonly RaftCluster _cluster = new();

    [Fact]
    public void A_crash_loses_nothing_acknowledged()
    {
        _cluster.Start("A");
        _cluster.TimeOut("A");
        _cluster.Start("B");
        _cluster.Bond("A", "B");
        _cluster.Feed("A", "w0");
        _cluster.DeliverAll();
        var w1 = _cluster.Execute("A", "w1");
        Assert.False(_cluster["A"].Commands.ContainsKey(w1));
        Assert.Equal(1UL, _cluster["A"].Core.Committed.Index.Value);

        _cluster.Crash("A");
        _cluster.TimeOut("B");
        var z = _cluster.Execute("B", "z");
        Assert.True(_cluster["B"].Commands[z].IsSuccess);
        AssertAll("w0", "z");
    }

    [Fact]
    public void A_stuck_member_delays_a_takeover_by_one_election_timeout()
    {
        foreach (var name in (string[])["A", "B", "C", "Stuck"])
            _cluster.Start(name);
        _cluster.Mesh();
        Elect("A");
        _cluster.Execute("A", "x");
        _cluster.Deliver("A", "B");
        _cluster.Deliver("A", "C");
        _cluster.Crash("A");

        // The stuck member keeps its bonds, and receives nothing.
        var leader = _cluster["B"];
        _cluster.TimeOut("B");
        for (var i = 0; i < 3; i++)
        {
            _cluster.Deliver("B", "C");
            _cluster.Deliver("C", "B");
        }

        Assert.True(leader.IsLeader);
        _cluster.Advance("B", leader.Settings.ElectionTimeout / 2);
        Assert.True(leader.Core.Committed.Index.IsZero);
        _cluster.Advance("B", (leader.Settings.ElectionTimeout / 2) + leader.Settings.HeartbeatInterval);
        Assert.Equal(1UL, leader.Core.Committed.Index.Value);
        _cluster.Converge();
        AssertAll("x");
    }

    [Theory]
    [InlineData(0), InlineData(2)]
    public void An_observer_rolls_back_entries_that_its_leader_has_lost(int newWrites)
    {
        RestartLeaderAlone(LeadershipPreference.Observer, newWrites);
        _cluster.TimeOut("O");
        _cluster.Settle();
        Assert.True(_cluster["O"].Core.IsOnline);
        AssertAll([.. Enumerable.Range(0, newWrites).Select(static i => $"y{i}")]);
        Assert.Single(_cluster["O"].Divergences);
    }

    [Fact]
    public void An_observer_does_not_keep_the_only_other_member_from_leading()
    {
        foreach (var name in (string[])["A", "O"])
            _cluster.Start(name);
        _cluster["O"].Machine.Preference = LeadershipPreference.Observer;
        _cluster.Mesh();
        Elect("A");
        _cluster.Execute("A", "x");
        _cluster.Settle();
        _cluster.Crash("A");
        _cluster.Start("A");
        _cluster.Mesh();
        Assert.Equal("A", _cluster.Converge().Name);
        _cluster.Execute("A", "y");
        _cluster.Settle();
        AssertAll("y");
    }

    [Fact]
    public void A_stand_in_does_not_follow_a_leader_that_has_lost_its_log()
    {
        RestartLeaderAlone(LeadershipPreference.LastResort, newWrites: 0);
        var leader = _cluster.Converge();
        Assert.Equal("O", leader.Name);
        AssertAll("x0", "x1", "x2");
        Assert.Empty(leader.Divergences);
    }

    [Fact]
    public void The_bond_is_lost_before_the_write()
    {
        _cluster.Start("A");
        _cluster.TimeOut("A");
        _cluster.Start("B");
        _cluster.Bond("A", "B");
        _cluster.Feed("A", "w0");
        _cluster.DeliverAll();
        _cluster.Unbond("A", "B");
        var w1 = _cluster.Execute("A", "w1");
        Assert.True(_cluster["A"].Commands[w1].IsSuccess);
    }

    [Theory]
    [InlineData(1), InlineData(3)]
    public void Slow_discovery_at_boot(int own)
    {
        foreach (var name in (string[])["n0", "n1", "n2"])
        {
            _cluster.Start(name);
            _cluster.TimeOut(name);
        }

        _cluster.Execute("n0", "inc3");
        _cluster.Execute("n0", "inc2");
        _cluster.Execute("n0", "inc1");
        for (var i = 0; i < own; i++)
        {
            var token = _cluster.Execute("n1", $"own{i}");
            Assert.True(_cluster["n1"].Commands[token].IsSuccess);
        }

        _cluster.Mesh();
        var leader = _cluster.Converge();
        if (own == 1)
        {
            Assert.Equal("n0", leader.Name);
            var divergence = Assert.Single(_cluster["n1"].Divergences);
            Assert.Equal(1UL, divergence.From.Index.Value);
            Assert.Equal(LogCursor.Zero, divergence.To);
            Assert.Equal("own0", JournalMachine.Decode(Assert.Single(divergence.RolledBackEntries).Bytes.Span));
            Assert.Empty(_cluster["n0"].Divergences);
        }
        else
        {
            string[] losers = leader.Name == "n0" ? ["n1"] : ["n0"];
            Assert.All(losers, l => Assert.Single(_cluster[l].Divergences));
            Assert.Empty(leader.Divergences);
        }

        _cluster.Execute(leader.Name, "after");
        _cluster.Settle();
        AssertAll([.. leader.LoggedCommands]);
    }

    [Fact]
    public void Partition_and_heal()
    {
        Trio();
        _cluster.Isolate("A");
        var a2 = _cluster.Execute("A", "A2");
        Assert.True(_cluster["A"].Commands[a2].IsSuccess);
        Elect("B");
        _cluster.Execute("B", "B2");
        _cluster.Execute("B", "B3");
        _cluster.DeliverAll();
        _cluster.Mesh();
        _cluster.Settle();
        _cluster.Feed("B", "B4");
        _cluster.Settle();
        AssertAll("x1", "B2", "B3", "B4");
        var divergence = Assert.Single(_cluster["A"].Divergences);
        Assert.Equal((2UL, 1UL), (divergence.From.Index.Value, divergence.To.Index.Value));
        Assert.Equal(_cluster["B"].Peer, divergence.Leader);
        Assert.All("BC", n => Assert.Empty(_cluster[n.ToString()].Divergences));
    }

    [Fact]
    public void A_longer_log_of_an_earlier_term_is_rolled_back()
    {
        Trio();
        _cluster.Isolate("A");
        foreach (var own in (string[])["A2", "A3", "A4"])
            _cluster.Feed("A", own);
        Elect("B");
        _cluster.Execute("B", "B2");
        _cluster.DeliverAll();
        _cluster.Mesh();
        _cluster.Settle();
        foreach (var other in (string[])["B3", "B4", "B5"])
            _cluster.Feed("B", other);
        _cluster.Settle();
        AssertAll("x1", "B2", "B3", "B4", "B5");
        var divergence = Assert.Single(_cluster["A"].Divergences);
        Assert.Equal((4UL, 1UL), (divergence.From.Index.Value, divergence.To.Index.Value));
        Assert.Equal(["A2", "A3", "A4"], divergence.RolledBackEntries.Select(e => JournalMachine.Decode(e.Bytes.Span)));
    }

    [Fact]
    public void Late_joiners_in_a_partial_mesh()
    {
        foreach (var name in (string[])["O", "A", "B"])
            _cluster.Start(name);
        _cluster.Bond("O", "A");
        _cluster.Bond("O", "B");
        Elect("O");
        _cluster.Execute("O", "x1");
        _cluster.Execute("O", "x2");
        _cluster.Settle();
        _cluster.Crash("O");
        foreach (var name in (string[])["C", "D", "E"])
        {
            _cluster.Start(name);
            _cluster.Bond("A", name);
            _cluster.Bond("B", name);
        }

        _cluster.Mesh("C", "D", "E");
        _cluster.TimeOut("A");
        _cluster.TimeOut("B");
        _cluster.DeliverAll();
        Assert.Equal(_cluster.Leaders.Count(), _cluster.Leaders.Select(l => l.Core.Term).Distinct().Count());
        foreach (var leader in _cluster.Leaders.ToArray())
            _cluster.Feed(leader.Name, $"by{leader.Name}");
        _cluster.DeliverAll();
        Assert.True(_cluster.Leaders.Count() <= 1, _cluster.ToString());
        _cluster.Bond("A", "B");
        var last = _cluster.Converge();
        AssertAll([.. last.LoggedCommands]);
        Assert.Equal(["x1", "x2"], last.LoggedCommands.Take(2));
    }

    [Fact]
    public void A_minority_of_nine_commits_nothing()
    {
        Mesh(9);
        Elect("n0");
        var w1 = _cluster.Execute("n0", "w1");
        foreach (var holder in (string[])["n1", "n2"])
        {
            _cluster.Deliver("n0", holder);
            _cluster.Deliver(holder, "n0");
        }

        Assert.True(_cluster["n0"].Core.Committed.IsZero);
        Assert.False(_cluster["n0"].Commands.ContainsKey(w1));
        foreach (var lost in (string[])["n0", "n1", "n2"])
            _cluster.Crash(lost);
        Elect("n3");
        var z = _cluster.Execute("n3", "z");
        _cluster.Settle();
        Assert.Equal(LogRange.FromBounds(1, 1), _cluster["n3"].Commands[z].AssignedRange);
        AssertAll("z");
    }

    [Fact]
    public void A_restart_without_state_can_lose_a_write_and_the_rollback_is_reported()
    {
        _cluster.Start("A");
        _cluster.Start("B");
        _cluster.Start("C");
        _cluster.Mesh();
        Elect("A");
        _cluster.Settle();
        _cluster.Cut("A", "C");
        var w1 = _cluster.Execute("A", "w1");
        _cluster.DeliverAll();
        Assert.True(_cluster["A"].Commands[w1].IsSuccess);

        _cluster.Restart("B", isYoung: true);
        _cluster.Isolate("A");
        _cluster.Bond("B", "C");
        _cluster.TimeOut("C");
        _cluster.DeliverAll();
        Assert.True(_cluster["C"].IsLeader);
        var z = _cluster.Execute("C", "z");
        _cluster.Settle();
        Assert.True(_cluster["C"].Commands[z].IsSuccess);

        _cluster.Mesh();
        _cluster.Converge();
        AssertAll("z");
        Assert.Equal(1UL, Assert.Single(_cluster["A"].Divergences).From.Index.Value);
    }

    [Fact]
    public void A_restarted_member_does_not_vote_again_within_the_bootstrap_delay()
    {
        DoubleVote(isYoung: true);
        Assert.False(_cluster["C"].IsLeader);
        _cluster.Uncut("A", "C");
        _cluster.Mesh();
        _cluster.Converge();
    }

    [Fact]
    public void A_double_vote_after_the_bootstrap_delay_creates_two_lineages_that_merge()
    {
        DoubleVote(isYoung: false);
        Assert.True(_cluster["C"].IsLeader);
        Assert.Equal(_cluster["A"].Core.Term, _cluster["C"].Core.Term);
        Assert.NotEqual(_cluster["A"].Core.BootstrapLineage, _cluster["C"].Core.BootstrapLineage);
        _cluster.Feed("A", "a");
        _cluster.Feed("C", "c");
        _cluster.DeliverAll();
        _cluster.Uncut("A", "C");
        _cluster.Mesh();
        AssertAll([.. _cluster.Converge().LoggedCommands]);
    }

    [Theory]
    [InlineData(false, "w1,w2"), InlineData(true, null)]
    public void A_strong_read_after_a_failover_waits_while_the_old_leader_counts(bool isSilent, string? state)
    {
        CleanFailover(_cluster, isSilent: isSilent);
        var read = _cluster.Query("B", isStrong: true);
        Assert.Equal(state, _cluster.AnswerTo("B", read));
        _cluster.Execute("B", "w3");
        _cluster.DeliverAll();
        Assert.Equal(state ?? "w1,w2,w3", _cluster.AnswerTo("B", read));
        Assert.Equal("w1,w2,w3", _cluster.AnswerTo("B", _cluster.Query("B", isStrong: true)));
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void No_success_for_a_lost_command(bool bondsTimeOut)
    {
        Trio(isEmpty: true);
        _cluster.Cut("A", "B");
        _cluster.Cut("A", "C");
        var mine = _cluster.Execute("A", "mine");
        _cluster.TimeOut("B");
        _cluster.DeliverAll();
        _cluster.Execute("B", "other");
        _cluster.DeliverAll();
        if (bondsTimeOut)
        {
            _cluster.Isolate("A");
            Assert.True(_cluster["A"].Commands[mine].IsSuccess);
            _cluster.Mesh();
        }
        else
        {
            _cluster.Uncut("A", "B");
            _cluster.Uncut("A", "C");
        }

        _cluster.Converge();
        AssertAll("other");
        if (bondsTimeOut)
        {
            var divergence = Assert.Single(_cluster["A"].Divergences);
            Assert.Equal((1UL, 0UL), (divergence.From.Index.Value, divergence.To.Index.Value));
        }
        else
        {
            var done = _cluster["A"].Commands[mine];
            Assert.Equal(new CommandFailure(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), done.Failure);
            Assert.Empty(_cluster["A"].Divergences);
        }
    }

    [Fact]
    public void A_joining_member_receives_uncommitted_entries()
    {
        Trio();
        _cluster.Cut("A", "B");
        _cluster.Cut("A", "C");
        _cluster.Feed("A", "w2");
        _cluster.Start("D");
        _cluster.Mesh();
        _cluster.Settle();
        Assert.True(_cluster["D"].Core.IsOnline, _cluster.ToString());
        Assert.Equal(2UL, _cluster["D"].Core.LogPosition.Index.Value);
        _cluster.Uncut("A", "B");
        _cluster.Uncut("A", "C");
        _cluster.Settle();
        AssertAll("x1", "w2");
        Assert.All(_cluster.Nodes, n => Assert.Equal(2UL, n.Core.Committed.Index.Value));
    }

    [Fact]
    public void One_clean_crash_in_a_full_mesh()
    {
        foreach (var name in (string[])["O", "A", "B", "C", "D", "E"])
            _cluster.Start(name);
        _cluster.Mesh();
        Elect("O");
        _cluster.Settle();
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
        var leader = _cluster.Converge();

        // Entries of earlier terms are committed together with one of the leader's own.
        _cluster.Feed(leader.Name, "y");
        _cluster.Settle();
        AssertAll([.. leader.LoggedCommands]);
    }

    [Fact]
    public void A_premature_timeout_loses_no_acknowledged_write()
    {
        PrematureTimeOut(_cluster, out var w);
        Assert.True(_cluster["D"].IsLeader);
        _cluster.Feed("D", "other");
        _cluster.Converge();
        Assert.False(_cluster["L"].Commands[w].IsSuccess);
        AssertAll("other");
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Divergences));
    }

    [Theory, Slow]
    [InlineData(0), InlineData(3)]
    public void A_joining_member_never_overrides_an_established_group(int own)
    {
        for (ulong seed = 1; seed <= 200; seed++)
        {
            var cluster = new RaftCluster(seed);
            foreach (var name in (string[])["A", "B", "C"])
                cluster.Start(name);
            cluster.Mesh();
            Elect(cluster, "A");
            string[] ten = [.. Enumerable.Range(0, 10).Select(i => $"x{i}")];
            foreach (var command in ten)
                cluster.Execute("A", command);
            cluster.Settle();
            cluster.Start("D");
            cluster.TimeOut("D");
            for (var i = 0; i < own; i++)
                cluster.Execute("D", $"own{i}");
            foreach (var name in (string[])["A", "B", "C"])
                cluster.Bond("D", name);
            var leader = cluster.Converge();
            Assert.NotEqual("D", leader.Name);
            AssertAll(cluster, ten);
            Assert.Equal(own == 0 ? 0 : 1, cluster["D"].Divergences.Count);
            Assert.All("ABC", n => Assert.Empty(cluster[n.ToString()].Divergences));
        }
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_flapping_node(bool writes)
    {
        for (ulong seed = 1; seed <= 200; seed++)
        {
            var cluster = new RaftCluster(seed);
            foreach (var name in (string[])["A", "B", "C"])
                cluster.Start(name);
            cluster.Mesh();
            Elect(cluster, "A");
            cluster.Settle();
            cluster.Isolate("C");
            cluster.TimeOut("C");
            Assert.True(cluster["C"].IsLeader);
            string[] five = [.. Enumerable.Range(0, 5).Select(i => $"x{i}")];
            foreach (var command in five)
                cluster.Execute("A", command);
            cluster.Settle();
            if (writes)
                cluster.Execute("C", "alone");
            cluster.Mesh();
            var leader = cluster.Converge();
            if (!writes)
            {
                AssertAll(cluster, five);
                Assert.All(cluster.Nodes, n => Assert.Empty(n.Divergences));
                continue;
            }

            Assert.Equal(["alone"], leader.LoggedCommands);
            AssertAll(cluster, "alone");
            Assert.Single(cluster["A"].Divergences);
            Assert.Single(cluster["B"].Divergences);
        }
    }

    [Fact]
    public void A_deposed_leader_in_a_partial_mesh_steps_down()
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.Bond("A", "B");
        Elect("A");
        _cluster.Bond("B", "C");
        _cluster.TimeOut("C");
        _cluster.Deliver("C", "B");
        _cluster.Deliver("B", "C");
        if (!_cluster["C"].IsLeader)
        {
            // C's first candidacy uses the bootstrap term, in which B has already voted.
            _cluster.TimeOut("C");
            _cluster.Deliver("C", "B");
            _cluster.Deliver("B", "C");
        }

        Assert.True(_cluster["C"].IsLeader, _cluster.ToString());
        Assert.True(_cluster["A"].IsLeader);
        _cluster.Heartbeat("A");
        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "A");
        Assert.False(_cluster["A"].IsLeader);
        Assert.Null(_cluster["A"].Core.Leader);
        Assert.False(_cluster["A"].Core.IsOnline);
    }

    [Fact]
    public void Entries_of_earlier_terms_are_not_committed_by_counting()
    {
        var cluster = new RaftCluster(7);
        foreach (var name in (string[])["A", "B", "C", "D", "E"])
            cluster.Start(name);
        cluster.Mesh();
        Elect(cluster, "A");
        cluster.Settle();
        cluster.Feed("A", "x");
        cluster.Deliver("A", "B");
        foreach (var other in (string[])["B", "C", "D", "E"])
            cluster.Cut("A", other);
        cluster.Cut("B", "E");
        cluster.TimeOut("E");
        cluster.DeliverAll();
        Assert.True(cluster["E"].IsLeader, cluster.ToString());
        foreach (var other in (string[])["C", "D"])
            cluster.Cut("E", other);
        foreach (var other in (string[])["B", "C", "D"])
            cluster.Uncut("A", other);
        cluster.DeliverAll();
        cluster.TimeOut("A");
        for (var i = 0; i < 5 && !cluster["A"].IsLeader; i++)
        {
            cluster.DeliverAll();
            if (!cluster["A"].IsLeader)
                cluster.TimeOut("A");
        }

        Assert.True(cluster["A"].IsLeader, cluster.ToString());

        // E counts until A has led for an election timeout.
        var (interval, timeout) = (cluster["A"].Settings.HeartbeatInterval, cluster["A"].Settings.ElectionTimeout);
        for (var elapsed = interval; elapsed < timeout; elapsed += interval)
        {
            cluster.Heartbeat("A");
            cluster.DeliverAll();
        }

        Assert.True(cluster["C"].Core.LogPosition.Index.Value == 1, cluster.ToString());
        Assert.Equal(0UL, cluster["A"].Core.Committed.Index.Value);
        cluster.Feed("A", "y");
        cluster.Settle();
        Assert.Equal(2UL, cluster["A"].Core.Committed.Index.Value);
    }

    [Fact]
    public void Two_separately_bootstrapped_pairs_merge()
    {
        for (ulong seed = 1; seed <= 100; seed++)
        {
            var cluster = new RaftCluster(seed);
            foreach (var name in (string[])["n0", "f0", "n1", "f1"])
                cluster.Start(name);
            cluster.Bond("n0", "f0");
            cluster.Bond("n1", "f1");
            Elect(cluster, "n0");
            Elect(cluster, "n1");
            cluster.Execute("n0", "a0");
            cluster.Execute("n0", "a1");
            cluster.Execute("n1", "b0");
            if (seed % 2 == 0)
                cluster.Execute("n1", "b1");
            cluster.Settle();
            cluster.Mesh();
            var leader = cluster.Converge();
            AssertAll(cluster, [.. leader.LoggedCommands]);
            var won0 = leader.LoggedCommands[0] == "a0";
            string[] losers = won0 ? ["n1", "f1"] : ["n0", "f0"];
            Assert.All(losers, l => Assert.Single(cluster[l].Divergences));
        }
    }

    [Fact]
    public void A_quick_restart_replaces_the_bond()
    {
        Trio();
        var old = _cluster["C"];
        _cluster.Restart("C");
        _cluster.Mesh();
        _cluster.Settle();
        Assert.NotEqual(old.Member, _cluster["C"].Member);
        Assert.True(_cluster["C"].Core.IsOnline);
        var w = _cluster.Execute("A", "w2");
        _cluster.DeliverAll();
        Assert.True(_cluster["A"].Commands[w].IsSuccess);
        _cluster.Settle();
        AssertAll("x1", "w2");
    }

    [Fact]
    public void Two_leaders_in_one_term_with_one_follower()
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.TimeOut("A");
        _cluster.TimeOut("B");
        Assert.Equal(2, _cluster.Leaders.Count());
        _cluster.Bond("A", "C");
        _cluster.DeliverAll();
        Assert.Equal(_cluster["A"].Peer, _cluster["C"].Core.Leader);
        _cluster["C"].Now = TimeSpan.FromSeconds(60);
        _cluster.Bond("B", "C");
        _cluster.DeliverAll();
        var leader = _cluster.Converge();
        Assert.True(leader.Core.Term > Term.One);
        Assert.Single(_cluster.Leaders);
    }

    internal static void Elect(RaftCluster cluster, string name)
    {
        cluster.TimeOut(name);
        cluster.DeliverAll();
        Assert.True(cluster[name].IsLeader, cluster.ToString());
    }

    internal static void AssertAll(RaftCluster cluster, params string[] log)
    {
        Assert.All(cluster.Nodes, n => Assert.Equal(log, n.LoggedCommands));
        Assert.All(cluster.Nodes, n => Assert.Equal(log, n.Machine.State));
        Assert.All(cluster.Nodes, n => Assert.True(n.Core.IsOnline, n.ToString()));
        Assert.All(cluster.Nodes, n => Assert.Null(n.Termination));
        Assert.All(cluster.Nodes, n => Assert.Empty(n.Closes));
    }

    internal static void CleanFailover(
        RaftCluster cluster, Func<RaftSettings, RaftSettings>? configure = null, bool isSilent = false)
    {
        foreach (var name in (string[])["L", "B", "C"])
            cluster.Start(name, configure);
        cluster.Mesh();
        Elect(cluster, "L");
        cluster.Execute("L", "w1");
        cluster.Settle();
        var w2 = cluster.Execute("L", "w2");
        cluster.Deliver("L", "B");
        cluster.Deliver("L", "C");
        cluster.Deliver("B", "L");
        cluster.Deliver("C", "L");
        Assert.True(cluster["L"].Commands[w2].IsSuccess);
        if (isSilent)
        {
            cluster.Cut("L", "B");
            cluster.Cut("L", "C");
        }
        else
        {
            cluster.Crash("L");
        }

        cluster.TimeOut("B");
        cluster.Deliver("B", "C");
        cluster.Deliver("C", "B", 1);
        Assert.True(cluster["B"].IsLeader, cluster.ToString());
    }

    internal static void PrematureTimeOut(RaftCluster cluster, out ulong w, Func<RaftSettings, RaftSettings>? configure = null)
    {
        foreach (var name in (string[])["L", "B", "C", "D", "E"])
            cluster.Start(name, configure);
        cluster.Mesh();
        cluster.TimeOut("L");
        foreach (var voter in (string[])["B", "C", "D", "E"])
            cluster.Deliver("L", voter);
        cluster.Deliver("B", "L");
        cluster.Deliver("C", "L");
        Assert.True(cluster["L"].IsLeader);
        cluster.Deliver("D", "L");
        cluster.Deliver("E", "L");
        w = cluster.Execute("L", "w");
        cluster.Deliver("L", "B");
        cluster.Deliver("B", "L");
        Assert.False(cluster["L"].Commands.ContainsKey(w));
        cluster.TimeOut("D");
        foreach (var voter in (string[])["C", "E"])
        {
            cluster.Deliver("D", voter);
            cluster.Deliver(voter, "D");
        }
    }

    private void DoubleVote(bool isYoung)
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.Mesh();
        _cluster.Cut("A", "C");
        _cluster.TimeOut("A");
        _cluster.DeliverAll();
        Assert.True(_cluster["A"].IsLeader);
        _cluster.Cut("B", "C");
        _cluster.Restart("B", isYoung);
        _cluster.Bond("B", "C");
        _cluster.TimeOut("C");
        _cluster.DeliverAll();
    }

    private void Trio(bool isEmpty = false)
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.Mesh();
        Elect("A");
        if (!isEmpty)
            _cluster.Execute("A", "x1");
        _cluster.Settle();
    }

    private void Mesh(int count)
    {
        for (var i = 0; i < count; i++)
            _cluster.Start($"n{i}");
        _cluster.Mesh();
    }

    private void Elect(string name) => Elect(_cluster, name);

    // The leader restarts without its state and elects itself before it reconnects to the only other member.
    private void RestartLeaderAlone(LeadershipPreference other, int newWrites)
    {
        foreach (var name in (string[])["A", "O"])
            _cluster.Start(name);
        _cluster["O"].Machine.Preference = other;
        _cluster.Mesh();
        Elect("A");
        for (var i = 0; i < 3; i++)
            _cluster.Execute("A", $"x{i}");
        _cluster.Settle();
        _cluster.Crash("A");
        _cluster.Start("A");
        Elect("A");
        for (var i = 0; i < newWrites; i++)
            _cluster.Execute("A", $"y{i}");
        _cluster.Mesh();
    }

    private void AssertAll(params string[] log) => AssertAll(_cluster, log);
}
