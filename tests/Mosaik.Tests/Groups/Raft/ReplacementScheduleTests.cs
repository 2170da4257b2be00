using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Restarts and replacements of voters in Majority.</summary>
public sealed class ReplacementScheduleTests
{
    private readonly RaftCluster _cluster = new();

    [Fact]
    public void A_vote_belongs_to_an_incarnation()
    {
        foreach (var name in (string[])["V0", "V1", "V2"])
            _cluster.Start(name, s => s with { InitialVoterCount = 3 });
        _cluster.Start("L1", s => s with { InitialVoterCount = 3, IsVoter = false });
        _cluster.Mesh();
        _cluster.TimeOut("V0");
        foreach (var voter in (string[])["V1", "V2"])
        {
            _cluster.Deliver("V0", voter);
            _cluster.Deliver(voter, "V0");
        }

        Assert.True(_cluster["V0"].IsLeader);
        _cluster.Deliver("V0", "L1");
        Assert.Equal(1UL, _cluster["L1"].Core.LogPosition.Index.Value);
        _cluster.Restart("V0");
        _cluster.Mesh();
        _cluster.TimeOut("V0");
        _cluster.DeliverAll();
        Assert.Equal(Term.One, _cluster["V0"].Core.Term);
        Assert.False(_cluster["V0"].IsLeader);
        _cluster.TimeOut("V0");
        _cluster.DeliverAll();
        Assert.True(_cluster["V0"].IsLeader);
        Assert.Equal(new Term(2), _cluster["V0"].Core.Term);
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.True(n.Core.IsOnline, n.ToString()));
        Assert.Null(_cluster["L1"].Termination);
    }

    [Fact]
    public void Empty_voters_do_not_bootstrap_a_second_time()
    {
        foreach (var name in (string[])["V0", "V1", "V2"])
            _cluster.Start(name, s => s with { InitialVoterCount = 3 });
        _cluster.Mesh();
        _cluster.TimeOut("V0");
        foreach (var voter in (string[])["V1", "V2"])
        {
            _cluster.Deliver("V0", voter);
            _cluster.Deliver(voter, "V0");
        }

        _cluster.Deliver("V0", "V1");
        _cluster.Deliver("V1", "V0");
        Assert.Equal(0UL, _cluster["V0"].Core.Committed.Index.Value); // the first roster needs all three voters
        _cluster.Unbond("V0", "V2");
        _cluster.Restart("V1");
        _cluster.Bond("V1", "V2");
        for (var i = 0; i < 3; i++)
        {
            _cluster.TimeOut("V1");
            _cluster.TimeOut("V2");
            _cluster.DeliverAll();
        }

        Assert.DoesNotContain(_cluster.Leaders, l => l.Name != "V0");

        // Once V0 reconnects, the original group resumes and adds the restarted V1.
        _cluster.Advance("V0", TimeSpan.FromSeconds(3));
        _cluster.Mesh();
        _cluster.Converge();
        _cluster.Settle();
        var bootstrapped = _cluster["V0"].Core.Voters.Count > 0 ? 1UL : 0;
        Assert.Equal(1UL, bootstrapped);
        Assert.All(_cluster.Nodes, n => Assert.Contains(_cluster["V1"].Member, n.Core.Voters));
        Assert.All(_cluster.Nodes, n => Assert.Null(n.Termination));
    }

    [Fact]
    public void Too_many_voters_prevent_the_bootstrap()
    {
        string[] names = ["V0", "V1", "V2", "V3", "V4", "V5"];
        foreach (var name in names)
            _cluster.Start(name, s => s with { InitialVoterCount = 3 });
        _cluster.Mesh();
        for (var i = 0; i < 3; i++)
        {
            foreach (var name in names)
                _cluster.TimeOut(name);
            _cluster.DeliverAll();
        }

        Assert.Empty(_cluster.Leaders);
        Assert.Contains(_cluster["V0"].Events, e => e is RaftEvent.TooManyVoters { Count: 6, Limit: 5 });
    }

    [Theory]
    [InlineData(3, false), InlineData(3, true), InlineData(5, false), InlineData(5, true)]
    public void Rolling_restart(int voters, bool withNewIdentities)
    {
        string[] names = [.. Enumerable.Range(0, voters).Select(i => $"V{i}")];
        MajorityScheduleTests.Bootstrap(_cluster, voters, names);
        GroupMember[] first = [.. _cluster.Nodes.Select(n => n.Member)];
        var acknowledged = new List<string>();
        foreach (var name in names)
        {
            Write($"before {name}");
            if (withNewIdentities)
            {
                _cluster.Crash(name, departs: true);
                _cluster.Start(name, s => s with { InitialVoterCount = voters }, identity: 1);
            }
            else
            {
                _cluster.Restart(name);
            }

            _cluster.Mesh();
            for (var i = 0; i < 10 && !_cluster[name].Core.IsVoterSetComplete; i++)
                _cluster.Converge();
            Assert.True(_cluster[name].Core.IsVoterSetComplete, _cluster.ToString());
            Write($"after {name}");
        }

        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, [.. acknowledged]);
        Assert.All(_cluster.Nodes, n => Assert.Equal(_cluster.Nodes.Select(o => o.Member).Order(), n.Core.Voters));
        Assert.Empty(first.Intersect(_cluster["V0"].Core.Voters));
        Assert.Equal((voters, voters), Changes(_cluster[names[0]]));

        void Write(string command)
        {
            var leader = _cluster.Converge();
            var token = _cluster.Execute(leader.Name, command);
            _cluster.DeliverAll();
            Assert.True(leader.Commands[token].IsSuccess);
            acknowledged.Add(command);
        }
    }

    [Fact]
    public void A_leader_forgets_voters_that_were_replaced()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        for (var i = 0; i < 5; i++)
        {
            _cluster.Restart("C");
            _cluster.Mesh();
            for (var round = 0; round < 10 && !_cluster["C"].Core.IsVoterSetComplete; round++)
                _cluster.Settle();
            Assert.True(_cluster["C"].Core.IsVoterSetComplete, _cluster.ToString());
        }

        Assert.True(_cluster["A"].IsLeader);
        Assert.Equal(2, _cluster["A"].Core.TrackedCount);
    }

    [Fact]
    public void A_new_leader_commits_in_its_own_term_before_it_proposes()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        _cluster.Start("S", s => s with { InitialVoterCount = 3 });
        _cluster.Mesh();
        _cluster.Settle();
        _cluster.Unbond("A", "C");
        var before = _cluster["A"].Core.LogPosition.Index.Value;
        WaitForReplacementDelay("A", before);
        Assert.Equal(4, _cluster["A"].Core.CurrentVoters.Count);

        // A, B and S commit the addition of S. The removal of C stays only in A's log.
        _cluster.Deliver("A", "B");
        _cluster.Deliver("A", "S");
        _cluster.Deliver("B", "A");
        _cluster.Deliver("S", "A");
        Assert.Equal(3, _cluster["A"].Core.CurrentVoters.Count);
        Assert.DoesNotContain(_cluster["C"].Member, _cluster["A"].Core.CurrentVoters);
        _cluster.Unbond("A", "B", departed: _cluster["A"]);
        _cluster.Isolate("A");
        _cluster.TimeOut("B");
        foreach (var voter in (string[])["C", "S"])
        {
            _cluster.Deliver("B", voter);
            _cluster.Deliver(voter, "B");
        }

        Assert.True(_cluster["B"].IsLeader, _cluster.ToString());
        _cluster.Cut("B", "S");
        _cluster.DeliverAll();
        _cluster.Heartbeat("B");
        _cluster.DeliverAll();
        Assert.Equal(4, _cluster["B"].Core.CurrentVoters.Count);
        Assert.True(_cluster["B"].Core.Committed.Term < _cluster["B"].Core.Term);

        _cluster.Bond("A", "S");
        for (var i = 0; i < 3 && !_cluster["A"].IsLeader; i++)
        {
            _cluster.TimeOut("A");
            _cluster.DeliverAll();
        }

        Assert.True(_cluster["A"].IsLeader, _cluster.ToString());
        _cluster.Uncut("B", "S");
        _cluster.Mesh();
        _cluster.Converge();
        Assert.All(_cluster.Nodes, n => Assert.Null(n.Termination));
    }

    [Fact]
    public void A_member_votes_for_a_new_voter_before_it_has_the_entry_that_adds_it()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 5, "A", "B", "C", "D", "E");
        _cluster.Start("F", s => s with { InitialVoterCount = 5 });
        _cluster.Mesh();
        _cluster.Settle();
        foreach (var other in (string[])["A", "B", "C", "F"])
            _cluster.Cut("D", other);
        _cluster.Crash("E", departs: true);
        Assert.Equal(6, _cluster["A"].Core.CurrentVoters.Count);
        foreach (var other in (string[])["B", "C", "F"])
        {
            _cluster.Deliver("A", other);
            _cluster.Deliver(other, "A");
        }

        Assert.Equal(5, _cluster["A"].Core.CurrentVoters.Count);
        foreach (var other in (string[])["B", "F"])
        {
            _cluster.Deliver("A", other);
            _cluster.Deliver(other, "A");
        }

        Assert.Equal(5, _cluster["A"].Core.Voters.Count);
        Assert.Contains(_cluster["F"].Member, _cluster["A"].Core.Voters);
        _cluster.Crash("A");
        _cluster.Crash("B");
        _cluster.Drop("C", "D");
        _cluster.Uncut("D", "C");
        _cluster.Uncut("D", "F");
        Assert.DoesNotContain(_cluster["F"].Member, _cluster["D"].Core.CurrentVoters);
        _cluster.TimeOut("F");
        _cluster.DeliverAll();
        Assert.True(_cluster["F"].IsLeader, _cluster.ToString());
    }

    [Fact]
    public void A_removed_voter_as_candidate()
    {
        AddInFlight("D");
        _cluster.Bond("A", "C");
        _cluster.Bond("B", "C");
        _cluster.Bond("C", "D");
        foreach (var other in (string[])["B", "D"])
        {
            _cluster.Deliver("A", other);
            _cluster.Deliver(other, "A");
        }

        Assert.Equal(3, _cluster["A"].Core.CurrentVoters.Count);
        _cluster.Deliver("A", "D");
        Assert.DoesNotContain(_cluster["D"].Member, _cluster["D"].Core.CurrentVoters);
        _cluster.Crash("A");
        _cluster.TimeOut("D");
        for (var i = 0; i < 4 && !_cluster["D"].Events.OfType<RaftEvent.LeaderElected>().Any(e => e.Leader == _cluster["D"].Peer); i++)
        {
            _cluster.DeliverAll();
            if (!_cluster["D"].IsLeader)
                _cluster.TimeOut("D");
        }

        _cluster.DeliverAll();
        Assert.Contains(_cluster["D"].Events, e => e is RaftEvent.LeaderElected elected && elected.Leader == _cluster["D"].Peer);
        var leader = _cluster.Converge();
        Assert.NotEqual("D", leader.Name);
        Assert.DoesNotContain(_cluster["D"].Member, leader.Core.Voters);
        Assert.Equal(3, leader.Core.Voters.Count);
    }

    [Fact]
    public void A_change_that_cannot_be_committed_is_not_proposed()
    {
        foreach (var name in (string[])["A", "B"])
            _cluster.Start(name, s => s with { InitialVoterCount = 2, VoterReplacementDelay = s.ElectionTimeout });
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Settle();
        _cluster.Start("C", s => s with { InitialVoterCount = 2, VoterReplacementDelay = s.ElectionTimeout });
        _cluster.Mesh();
        _cluster.Settle();

        // B leaves gracefully, and A appends the addition of C. Before that commits, B returns and C disconnects.
        _cluster.Unbond("A", "B", departed: _cluster["B"]);
        Assert.Equal(3, _cluster["A"].Core.CurrentVoters.Count);
        _cluster.Bond("A", "B");
        _cluster.Unbond("A", "C");
        _cluster.DeliverAll();
        Assert.Equal(3, _cluster["A"].Core.Voters.Count);
        Assert.Equal(3, _cluster["A"].Core.CurrentVoters.Count);
        var last = _cluster["A"].Core.LogPosition.Index.Value;
        _cluster.Heartbeat("A");
        _cluster.DeliverAll();
        _cluster.Heartbeat("A");
        _cluster.DeliverAll();
        _cluster.Unbond("A", "B");
        _cluster.Advance("A", TimeSpan.FromSeconds(4));
        Assert.False(_cluster["A"].IsLeader);
        Assert.Equal(last, _cluster["A"].Core.LogPosition.Index.Value);

        _cluster.Crash("B");
        _cluster.Bond("A", "C");
        _cluster.Converge();
    }

    [Fact]
    public void A_voter_that_returns_during_its_replacement_keeps_its_vote()
    {
        AddInFlight("D");
        var returning = _cluster["C"].Member;
        _cluster.Mesh();
        _cluster.Converge();
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Equal(3, n.Core.Voters.Count));
        Assert.All(_cluster.Nodes, n => Assert.Contains(returning, n.Core.Voters));
        Assert.All(_cluster.Nodes, n => Assert.DoesNotContain(_cluster["D"].Member, n.Core.Voters));
        Assert.Contains(_cluster["A"].Events, e => e is RaftEvent.VoterRemoved { Reason: VoterRemoval.Surplus });
    }

    [Fact]
    public void One_standby_replaces_one_of_two_lost_voters()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 5, "A", "B", "C", "D", "E");
        _cluster.Start("F", s => s with { InitialVoterCount = 5 });
        _cluster.Mesh();
        _cluster.Settle();
        _cluster.Crash("D", departs: true);
        _cluster.Crash("E", departs: true);
        _cluster.Settle();
        Assert.Equal(5, _cluster["A"].Core.Voters.Count);
        Assert.Contains(_cluster["F"].Member, _cluster["A"].Core.Voters);
        Assert.Equal((1, 1), Changes(_cluster["A"]));
        Assert.False(_cluster["A"].Core.IsVoterSetComplete);
        _cluster.Start("G", s => s with { InitialVoterCount = 5 });
        _cluster.Mesh();
        _cluster.Settle();
        Assert.Equal((2, 2), Changes(_cluster["A"]));
        Assert.All(_cluster.Nodes, n => Assert.Equal(_cluster.Nodes.Select(o => o.Member).Order(), n.Core.Voters));
        Assert.All(_cluster["A"].Events.OfType<RaftEvent.VoterAdded>().Skip(5), e => Assert.Equal(6, e.VoterCount));
    }

    [Fact]
    public void The_longest_log_is_outside_the_voter_set()
    {
        foreach (var name in (string[])["A", "B", "C", "D", "E"])
            _cluster.Start(name, s => s with { InitialVoterCount = 5 });
        _cluster.Mesh();
        _cluster.TimeOut("A");
        foreach (var voter in (string[])["B", "C", "D", "E"])
        {
            _cluster.Deliver("A", voter);
            _cluster.Deliver(voter, "A");
        }

        Assert.True(_cluster["A"].IsLeader);
        foreach (var other in (string[])["C", "D", "E"])
            _cluster.Cut("A", other);
        _cluster.Restart("B");
        foreach (var other in (string[])["A", "C", "D", "E"])
            _cluster.Bond("B", other);
        _cluster.DeliverAll();
        Assert.Equal(1UL, _cluster["B"].Core.LogPosition.Index.Value);
        Assert.DoesNotContain(_cluster["B"].Member, _cluster["B"].Core.CurrentVoters);
        _cluster.Crash("A");
        _cluster.Start("F", s => s with { InitialVoterCount = 5 }); // an uncommitted first roster needs five voters
        _cluster.Mesh();
        _cluster.TimeOut("B");
        _cluster.DeliverAll();
        if (!_cluster["B"].Events.OfType<RaftEvent.LeaderElected>().Any(e => e.Leader == _cluster["B"].Peer))
        {
            _cluster.TimeOut("B");
            _cluster.DeliverAll();
        }

        Assert.Contains(_cluster["B"].Events, e => e is RaftEvent.LeaderElected elected && elected.Leader == _cluster["B"].Peer);
        Assert.False(_cluster["B"].IsLeader);
        var leader = _cluster.Converge();
        Assert.NotEqual("B", leader.Name);
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Contains(_cluster["B"].Member, n.Core.Voters));
        Assert.All(_cluster.Nodes, n => Assert.Equal(5, n.Core.Voters.Count));
    }

    [Fact]
    public void A_reluctant_voter_is_elected_although_a_removed_voter_campaigns_first()
    {
        AddInFlight("D");
        _cluster.Bond("A", "C");
        _cluster.Bond("B", "C");
        _cluster.Bond("C", "D");
        foreach (var other in (string[])["B", "D"])
        {
            _cluster.Deliver("A", other);
            _cluster.Deliver(other, "A");
        }

        // Only A knows that D is removed; B votes for whoever asks first.
        Assert.DoesNotContain(_cluster["D"].Member, _cluster["A"].Core.CurrentVoters);
        _cluster["A"].Machine.Preference = LeadershipPreference.Reluctant();
        _cluster.Isolate("A");
        _cluster.Crash("C");
        _cluster.Advance("A", TimeSpan.FromSeconds(3));
        Assert.False(_cluster["A"].IsLeader);
        _cluster.Mesh();
        for (var i = 0; i < 600 && !_cluster["A"].IsLeader; i++)
        {
            foreach (var node in _cluster.Nodes.ToArray())
                _cluster.Advance(node.Name, TimeSpan.FromMilliseconds(100));
            _cluster.DeliverAll();
        }

        Assert.True(_cluster["A"].IsLeader, _cluster.ToString());
    }

    [Fact]
    public void A_standby_backs_off_until_a_reluctant_voter_leads()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        _cluster.Start("S", s => s with { InitialVoterCount = 3, ElectionTimeoutJitter = TimeSpan.Zero });
        _cluster.Mesh();
        _cluster.Settle();
        _cluster["B"].Machine.Preference = LeadershipPreference.Reluctant(10);
        _cluster["C"].Machine.Preference = LeadershipPreference.Reluctant(10);
        _cluster.Crash("A");
        for (var i = 0; i < 900 && !_cluster["B"].IsLeader && !_cluster["C"].IsLeader; i++)
        {
            foreach (var node in _cluster.Nodes.ToArray())
                _cluster.Advance(node.Name, TimeSpan.FromMilliseconds(100));
            _cluster.DeliverAll();
        }

        Assert.True(_cluster["B"].IsLeader || _cluster["C"].IsLeader, _cluster.ToString());
        var standby = _cluster["S"].Peer;
        Assert.InRange(_cluster["S"].Events.Count(e => e is RaftEvent.LeaderElected elected && elected.Leader == standby), 1, 4);
    }

    private static (int Added, int Removed) Changes(ClusterNode node)
    {
        var added = 0;
        var removed = 0;
        for (ulong i = 1; i <= node.Core.Committed.Index.Value; i++)
        {
            if (node.Log.TryGet(new LogIndex(i), out var entry)
                && ConfigEntry.TryRead(entry.Bytes.Span, node.Settings.InitialVoterCount, out var change))
            {
                added += change!.Change == ConfigChangeKind.Add ? 1 : 0;
                removed += change.Change == ConfigChangeKind.Remove ? 1 : 0;
            }
        }

        return (added, removed);
    }

    // Bootstraps A, B and C, and isolates C until A has appended, but not delivered, the entry that adds the standby voter.
    private void AddInFlight(string standby)
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        _cluster.Start(standby, s => s with { InitialVoterCount = 3 });
        _cluster.Mesh();
        _cluster.Settle();
        _cluster.Isolate("C");
        WaitForReplacementDelay("A", _cluster["A"].Core.LogPosition.Index.Value);
        Assert.Equal(4, _cluster["A"].Core.CurrentVoters.Count);
        Assert.Equal(3, _cluster["A"].Core.Voters.Count);
    }

    private void WaitForReplacementDelay(string leader, ulong last)
    {
        for (var i = 0; i < 200 && _cluster[leader].Core.LogPosition.Index.Value == last; i++)
        {
            _cluster.DeliverAll();
            if (_cluster[leader].Core.LogPosition.Index.Value == last)
                _cluster.Heartbeat(leader);
        }

        Assert.Equal(last + 1, _cluster[leader].Core.LogPosition.Index.Value);
    }
}
