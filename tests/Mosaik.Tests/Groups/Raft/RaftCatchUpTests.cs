using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Catching up by log replay.</summary>
public sealed class RaftCatchUpTests
{
    private readonly RaftCluster _cluster = new();

    [Theory]
    [InlineData(1), InlineData(7), InlineData(20), InlineData(100), InlineData(1000)]
    public void A_joining_member_fetches_the_whole_log(int batch)
    {
        string[] commands = [.. Enumerable.Range(0, 200).Select(i => $"c{i}")];
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name, s => s with { ReplayBatchSize = batch });
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", commands);
        _cluster.Settle();
        _cluster.Start("D", s => s with { ReplayBatchSize = batch });
        var seen = new List<string>();
        _cluster.Trace = seen.Add;
        _cluster.Mesh();
        _cluster.DeliverAll();
        AvailableScheduleTests.AssertAll(_cluster, commands);

        // After the first chunk, followers are preferred to the leader as sources.
        if (batch == 20)
            Assert.Contains(seen, line => line.StartsWith("B <- D StateSync", StringComparison.Ordinal));
    }

    [Fact]
    public void Large_entries_outlive_their_message_whether_they_are_appended_or_buffered()
    {
        string[] commands = ["missed", new('x', 1000), new('y', 1000)];
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name, sync: new BufferReusingScheme());
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", commands[0]);
        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "A");
        _cluster.Take("A", "C");
        _cluster.Execute("A", commands[1..]);
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, commands);

        Assert.True(_cluster["B"].Log.TryGet(new LogIndex(3), out var entry));
        Assert.True(MemoryMarshal.TryGetArray(entry.Bytes, out var bytes));
        Assert.Equal(bytes.Count, bytes.Array?.Length);
    }

    [Fact]
    public void Fetched_entries_with_a_higher_term_than_the_leader_are_rejected()
    {
        string[] shared = [.. Enumerable.Range(0, 10).Select(i => $"x{i}")];
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", shared);
        _cluster.Settle();
        _cluster.Isolate("A");
        _cluster.Execute("A", "a1", "a2", "a3");
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Execute("B", "b1", "b2", "b3");
        _cluster.Settle();

        // D follows A, but C follows the later leader B and has committed entries that conflict with A's log.
        var joiner = _cluster.Start("D", s => s with { ReplayBatchSize = 4 });
        _cluster.Bond("D", "A");
        _cluster.Bond("D", "C");
        var late = new List<Term>();
        _cluster.Trace = _ => late.AddRange(joiner.Log.Last.Term > Term.One ? [joiner.Log.Last.Term] : []);
        _cluster.DeliverAll();
        Assert.Equal([.. shared, "a1", "a2", "a3"], joiner.LoggedCommands);
        Assert.True(joiner.Core.IsOnline);
        Assert.Empty(late);
    }

    [Fact]
    public void Entries_that_arrive_during_catch_up_are_appended_afterwards()
    {
        Pair("x1", "x2");
        _cluster.Start("D");
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        Assert.True(_cluster["D"].Core.IsCatchingUp);
        _cluster.Feed("A", "x3");
        _cluster.Feed("A", "x4", "x5");
        _cluster.Deliver("A", "D");
        Assert.Equal(0UL, _cluster["D"].Core.LogPosition.Index.Value);
        _cluster.DeliverAll();
        AvailableScheduleTests.AssertAll(_cluster, "x1", "x2", "x3", "x4", "x5");
        Assert.Contains(_cluster["D"].Events, e => e is RaftEvent.CatchUpCompleted);
    }

    [Fact]
    public void A_gap_in_the_buffered_entries_extends_the_catch_up()
    {
        Pair("x1", "x2");
        _cluster.Start("D");
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        _cluster.Feed("A", "x3");
        _cluster.Drop("A", "D");
        _cluster.Feed("A", "x4");
        _cluster.DeliverAll();
        _cluster.Advance("D", TimeSpan.Zero);
        _cluster.Settle();
        if (_cluster["D"].Core.IsCatchingUp)
            _cluster.Advance("D", TimeSpan.FromSeconds(1));
        _cluster.Settle();
        Assert.Equal(["x1", "x2", "x3", "x4"], _cluster["D"].LoggedCommands);
        Assert.Empty(_cluster["D"].Closes);
    }

    [Fact]
    public void A_follower_that_missed_entries_repairs_itself()
    {
        Pair("x1");
        _cluster.Feed("A", "x2");
        _cluster.Drop("A", "B");
        _cluster.Feed("A", "x3");
        _cluster.Deliver("A", "B");
        Assert.False(_cluster["B"].Core.IsOnline);
        _cluster.DeliverAll();
        AvailableScheduleTests.AssertAll(_cluster, "x1", "x2", "x3");
    }

    [Fact]
    public void Entries_that_overflow_the_buffer_are_fetched()
    {
        Pair("x1", "x2");
        _cluster.Start("D", s => s with { MaxBufferedBytes = 40 });
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        for (var i = 0; i < 20; i++)
            _cluster.Feed("A", $"more{i}");
        _cluster.Feed("A", new string('y', 100));
        _cluster.DeliverAll();
        _cluster.Settle();
        Assert.Equal(_cluster["A"].LoggedCommands, _cluster["D"].LoggedCommands);
        Assert.True(_cluster["D"].Core.IsOnline);
    }

    [Fact]
    public void Entries_above_the_response_limit_are_fetched_one_by_one()
    {
        Pair("x1");
        _cluster.ChecksState = false;
        for (var i = 0; i < 3; i++)
            _cluster.Execute("A", new string((char)('a' + i), 5_000_000));
        _cluster.Settle();
        _cluster.Start("D");
        _cluster.Mesh();
        _cluster.Settle();
        Assert.True(_cluster["D"].Core.IsOnline, _cluster["D"].Core.LogPosition.ToString());
        Assert.Equal(4UL, _cluster["D"].Core.Committed.Index.Value);
    }

    [Fact]
    public void A_source_that_is_silent_is_replaced_by_the_leader()
    {
        string[] commands = [.. Enumerable.Range(0, 100).Select(i => $"c{i}")];
        Pair(commands);
        _cluster.Start("D", s => s with { ReplayBatchSize = 10 });
        _cluster.Bond("B", "D");
        _cluster.DeliverAll();
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        _cluster.Deliver("D", "B");
        _cluster.Deliver("B", "D");
        _cluster.Cut("B", "D");
        for (var i = 0; i < 200 && _cluster["D"].Core.IsCatchingUp; i++)
        {
            _cluster.Heartbeat("A");
            _cluster.DeliverAll();
            _cluster.Advance("D", TimeSpan.FromMilliseconds(500));
            _cluster.DeliverAll();
        }

        Assert.Equal(commands, _cluster["D"].LoggedCommands);
    }

    [Fact]
    public void A_catch_up_is_aborted_when_its_leader_crashes()
    {
        Pair("x1", "x2");
        _cluster.Start("D");
        _cluster.Bond("A", "D");
        _cluster.Bond("B", "D");
        _cluster.Deliver("A", "D");
        Assert.True(_cluster["D"].Core.IsCatchingUp);
        _cluster.Crash("A");
        Assert.False(_cluster["D"].Core.IsCatchingUp);
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, "x1", "x2");
    }

    [Fact]
    public void Fetched_entries_of_another_lineage_are_rejected()
    {
        // B has bootstrapped separately, so it serves a log that differs from the leader's.
        foreach (var name in (string[])["A", "B"])
            _cluster.Start(name, s => s with { ReplayBatchSize = 5 });
        AvailableScheduleTests.Elect(_cluster, "A");
        AvailableScheduleTests.Elect(_cluster, "B");
        string[] right = [.. Enumerable.Range(0, 40).Select(i => $"right{i}")];
        string[] wrong = [.. Enumerable.Range(0, 40).Select(i => $"wrong{i}")];
        _cluster.Execute("A", right);
        _cluster.Execute("B", wrong);
        _cluster.Start("D", s => s with { ReplayBatchSize = 5 });
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        _cluster.Bond("B", "D");
        _cluster.Drop("B", "D");
        for (var i = 0; i < 60 && _cluster["D"].Core.IsCatchingUp; i++)
        {
            _cluster.Deliver("D", "B");
            _cluster.Deliver("B", "D");
            _cluster.Deliver("D", "A", 1);
            _cluster.Deliver("A", "D", 1);
        }

        Assert.False(_cluster["D"].Core.IsCatchingUp);
        Assert.Equal(right, _cluster["D"].LoggedCommands.Take(40));
        Assert.DoesNotContain(_cluster["D"].LoggedCommands, c => c.StartsWith("wrong", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0), InlineData(9)]
    public void Fetched_entries_that_conflict_with_the_leader_are_rejected(int forged)
    {
        string[] commands = [.. Enumerable.Range(0, 100).Select(i => $"c{i}")];
        Pair(commands);
        _cluster.Start("D", s => s with { ReplayBatchSize = 10 });
        _cluster.Bond("B", "D");
        _cluster.DeliverAll();
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        _cluster.Deliver("D", "B");
        _cluster.Deliver("B", "D");
        _cluster.Deliver("D", "A");
        _cluster.Deliver("A", "D", 1);
        while (_cluster["D"].Core.LogPosition.Index.IsZero)
            _cluster.Deliver("A", "D", 1);

        // Forge the first or the last entry of the chunk. These entries are compared with the adjacent chunks.
        var request = _cluster.Take("D", "B").Select(m => ReplayMessage.Read(m, true)).OfType<ReplayMessage.FetchRequest>().Single();
        LogEntry[] entries = [.. _cluster["B"].Log.GetRange(request.Range)];
        entries[forged] = entries[forged] with { Bytes = JournalMachine.Encode("forged") };
        var answer = ReplayMessage.EncodeFetchResponse(request.Range, entries, _cluster["B"].Core.BootstrapLineage);
        _cluster.Inject("B", "D", answer.Payload[1..].ToArray());
        answer.Release();
        _cluster.Deliver("B", "D");
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, commands);
    }

    [Fact]
    public void Lineages_with_equal_prefixes_stay_distinct_after_an_aborted_catch_up()
    {
        foreach (var name in (string[])["A", "B", "Y"])
            _cluster.Start(name, s => s with { ReplayBatchSize = 2 });
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "same", "b");
        _cluster.Settle();
        AvailableScheduleTests.Elect(_cluster, "Y");
        _cluster.Execute("Y", "same", "c", "d", "e");

        // B fetches part of Y's log, after a prefix that is identical in both logs.
        _cluster.Isolate("B");
        _cluster.Bond("B", "Y");
        _cluster.TimeOut("B");
        _cluster.DeliverAll();
        _cluster.TimeOut("Y");
        var node = _cluster["B"];
        for (var i = 0; i < 20 && node.LoggedCommands is not ["same", "c"]; i++)
        {
            _cluster.Deliver("Y", "B", 1);
            _cluster.Deliver("B", "Y", 1);
        }

        Assert.Equal(["same", "c"], node.LoggedCommands);
        Assert.Equal(_cluster["Y"].Core.BootstrapLineage, node.Core.BootstrapLineage);
        _cluster.Isolate("B");
        _cluster.Bond("A", "B");
        _cluster.DeliverAll();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Settle();
        Assert.Equal(["same", "b"], node.LoggedCommands);
        Assert.Equal(["same", "b"], node.Machine.State);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Entries_that_a_leader_adopted_later_are_not_attributed_to_its_old_lineage(bool isPlain)
    {
        foreach (var name in (string[])["A", "B", "D"])
            _cluster.Start(name);
        _cluster.Start("Y", isPlain: isPlain);
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "a");
        _cluster.Settle();
        AvailableScheduleTests.Elect(_cluster, "Y");
        _cluster.Execute("Y", "y");
        _cluster.Step(_cluster["Y"], "tickets", n => n.Core.SetAuthorized(false, n.Now, n.Effects));
        _cluster.Step(_cluster["Y"], "tickets", n => n.Core.SetAuthorized(true, n.Now, n.Effects));
        AvailableScheduleTests.Elect(_cluster, "Y");

        // D starts to follow A, but A adopts Y's log before D's request arrives.
        _cluster.Isolate("A");
        _cluster.Bond("A", "D");
        _cluster.Deliver("A", "D");
        var node = _cluster["D"];
        Assert.True(node.Core.IsCatchingUp);
        _cluster.Bond("A", "Y");
        for (var i = 0; i < 20 && _cluster["A"].LoggedCommands is not ["y"]; i++)
        {
            _cluster.Deliver("Y", "A");
            _cluster.Deliver("A", "Y");
        }

        Assert.Equal(["y"], _cluster["A"].LoggedCommands);
        _cluster.Deliver("D", "A");
        _cluster.Deliver("A", "D");
        Assert.Empty(node.LoggedCommands);
        Assert.False(node.Core.IsOnline);

        // B still has A's original lineage.
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Mesh();
        var leader = _cluster.Converge();
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, [.. leader.LoggedCommands]);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_reelected_leader_may_have_adopted_another_lineage(bool isPlain)
    {
        _cluster.Start("A", isPlain: isPlain);
        _cluster.Start("B", s => s with { VerifyEntryBytes = false });
        _cluster.Start("Y", isPlain: true);
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "a");
        _cluster.Settle();
        AvailableScheduleTests.Elect(_cluster, "Y");
        _cluster.Execute("Y", "y1", "y2");
        _cluster.Step(_cluster["Y"], "tickets", n => n.Core.SetAuthorized(false, n.Now, n.Effects));
        _cluster.Step(_cluster["Y"], "tickets", n => n.Core.SetAuthorized(true, n.Now, n.Effects));
        AvailableScheduleTests.Elect(_cluster, "Y");

        // A adopts Y's log while B is cut off.
        _cluster.Cut("A", "B");
        _cluster.Bond("A", "Y");
        _cluster.Settle();
        Assert.Equal(["y1", "y2"], _cluster["A"].LoggedCommands);
        Assert.Equal(["a"], _cluster["B"].LoggedCommands);
        _cluster.Isolate("Y");
        _cluster.Uncut("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Settle();
        Assert.Equal(["y1", "y2"], _cluster["B"].LoggedCommands);
        Assert.Equal(["y1", "y2"], _cluster["B"].Machine.State);
    }

    [Fact]
    public void A_machine_that_cannot_be_rebuilt_stays_offline()
    {
        Pair("x1");
        _cluster["B"].Machine.IsResettable = false;
        _cluster.Unbond("A", "B");
        _cluster.TimeOut("B");
        _cluster.Execute("B", "own");
        _cluster.TimeOut("B");
        var pending = _cluster.Query("B", isStrong: false);
        Assert.Equal("x1,own", _cluster.AnswerTo("B", pending));
        _cluster.Start("C");
        _cluster.Bond("A", "C");
        _cluster.Settle();
        for (var i = 0; i < 2; i++)
        {
            // Raise A's term above B's, so that A's log wins.
            _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(false, n.Now, n.Effects));
            _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(true, n.Now, n.Effects));
            while (!_cluster["A"].IsLeader || _cluster["A"].Core.Term <= _cluster["B"].Core.Term)
            {
                _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(false, n.Now, n.Effects));
                _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(true, n.Now, n.Effects));
                _cluster.TimeOut("A");
                _cluster.DeliverAll();
            }
        }

        _cluster.Execute("A", "theirs");
        _cluster.Execute("A", "more");
        _cluster.Settle();
        _cluster.Bond("A", "B");
        _cluster.DeliverAll();
        _cluster.Heartbeat("A");
        _cluster.DeliverAll();
        var node = _cluster["B"];
        Assert.Equal(RaftState.Diverged, node.Core.State);
        Assert.False(Assert.Single(node.Divergences).IsRebuilt);
        Assert.False(node.Core.IsOnline);
        Assert.Equal(QueryOutcome.Diverged, node.Queries[_cluster.Query("B", isStrong: false)].Outcome);
        _cluster.TimeOut("B");
        Assert.Equal(RaftRole.Follower, node.Core.Role);
        Assert.Equal(["x1", "own"], node.Machine.State);
    }

    [Fact]
    public void The_lineage_of_a_plain_leader_is_verified_once_per_bond()
    {
        _cluster.Start("A", isPlain: true);
        _cluster.Start("B");
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "x1", "x2");
        _cluster.Settle();
        Assert.Equal(Lineage.Compute(new GroupMember(_cluster["A"].Peer, Incarnation.None)), _cluster["B"].Core.BootstrapLineage);

        // A new bond requires a new comparison.
        _cluster.Unbond("A", "B");
        var seen = new List<string>();
        _cluster.Trace = seen.Add;
        _cluster.Bond("A", "B");
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, "x1", "x2");

        // One availability response and one fetch response.
        Assert.Equal(2, seen.Count(line => line == "B <- A StateSync"));
        var catchUps = _cluster["B"].Events.OfType<RaftEvent.CatchUpStarted>().Count();
        _cluster.Execute("A", "x3");
        _cluster.Settle();
        Assert.Equal(catchUps, _cluster["B"].Events.OfType<RaftEvent.CatchUpStarted>().Count());
        AvailableScheduleTests.AssertAll(_cluster, "x1", "x2", "x3");
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Divergences));
    }

    [Fact]
    public void Plain_members_with_different_lineages_converge_through_an_extended_member()
    {
        for (ulong seed = 1; seed <= 30; seed++)
        {
            var cluster = new RaftCluster(seed);
            cluster.Start("A", isPlain: true);
            cluster.Start("B");
            cluster.Start("C", isPlain: true);
            foreach (var name in (string[])["A", "B", "C"])
            {
                cluster.TimeOut(name);
                cluster.Execute(name, $"own{name}");
            }

            cluster.Mesh();
            var leader = cluster.Converge();
            cluster.Execute(leader.Name, "after");
            cluster.Settle();
            AvailableScheduleTests.AssertAll(cluster, [.. leader.LoggedCommands]);
        }
    }

    [Fact]
    public void A_provider_serves_what_its_role_allows()
    {
        Pair("x1", "x2");
        _cluster.Cut("A", "B");
        _cluster.Feed("A", "x3");
        _cluster.Start("D", s => s with { IsVoter = true });
        _cluster.Bond("D", "A");
        _cluster.Bond("D", "B");
        foreach (var name in (string[])["A", "B"])
        {
            _cluster.Drop(name, "D");
            _cluster.Inject("D", name, [(byte)RaftMessageKind.StateSync, 0]);
            _cluster.Deliver("D", name);
        }

        // The availability response is the last message on each link.
        Assert.Equal(LogRange.FromBounds(0, 3), Availability("A"));
        Assert.Equal(LogRange.FromBounds(0, 2), Availability("B"));
        _cluster.Inject("A", "D", [(byte)RaftMessageKind.StateSync, 0]);
        _cluster.Deliver("A", "D");
        Assert.Equal(default, Availability("D", "A"));

        LogRange Availability(string from, string to = "D")
        {
            var message = _cluster.Last(from, to)!;
            return Assert.IsType<ReplayMessage.AvailabilityResponse>(ReplayMessage.Read(message, true)).Range;
        }
    }

    [Fact]
    public void A_member_in_catch_up_campaigns_if_its_leader_silently_steps_down()
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name);
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "x");
        _cluster.Settle();
        _cluster.Feed("A", "y");
        foreach (var other in (string[])["B", "C"])
            _cluster.Drop("A", other);
        _cluster.Heartbeat("A");
        foreach (var other in (string[])["B", "C"])
        {
            _cluster.Deliver("A", other);
            Assert.True(_cluster[other].Core.IsCatchingUp);
        }

        // A steps down, but still responds and keeps its bonds alive.
        _cluster.Authorize("A", isAuthorized: false);
        for (var i = 0; i < 120 && !_cluster.Leaders.Any(); i++)
        {
            _cluster.DeliverAll();
            foreach (var other in (string[])["B", "C"])
            {
                _cluster.Step(_cluster[other], "bytes", n => n.Core.OnBytesReceived(_cluster["A"].Peer, n.Now, n.Effects));
                _cluster.Advance(other, TimeSpan.FromMilliseconds(500));
            }
        }

        Assert.Contains(_cluster.Leaders, l => l.Name is "B" or "C");
    }

    private void Pair(params string[] commands)
    {
        _cluster.Start("A");
        _cluster.Start("B");
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", commands);
        _cluster.Settle();
    }

    /// <summary>Log replay may reuse buffers in this test, because it fetches one small entry, which the log copies immediately.</summary>
    private sealed class BufferReusingScheme : ISyncScheme
    {
        public bool RetainsMessages => false;

        public SyncProvider CreateProvider(ISyncHost host) => new LogReplayProvider(host);

        public CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first) =>
            new LogReplayCatchUp(host, leader, first);
    }
}
