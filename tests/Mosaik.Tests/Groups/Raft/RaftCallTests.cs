using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Commands and queries.</summary>
public sealed class RaftCallTests
{
    private readonly RaftCluster _cluster = new();

    [Fact]
    public void A_leader_alone_completes_an_execute_at_once()
    {
        _cluster.Start("A");
        _cluster.TimeOut("A");
        var token = _cluster.Execute("A", "a", "b", "c");
        Assert.Equal(
            new CommandCompletion(token, null, LogRange.FromBounds(1, 3)), _cluster["A"].Commands[token]);
        Assert.Equal(["a", "b", "c"], _cluster["A"].Machine.State);
    }

    [Fact]
    public void A_follower_feeds_and_executes_through_the_leader()
    {
        Pair();
        var feed = _cluster.Feed("B", "f1", "f2");
        var execute = _cluster.Execute("B", "e");
        Assert.Empty(_cluster["B"].Commands);
        _cluster.Deliver("B", "A");
        _cluster.Deliver("A", "B");
        Assert.Equal(LogRange.FromBounds(1, 2), _cluster["B"].Commands[feed].AssignedRange);
        Assert.False(_cluster["B"].Commands.ContainsKey(execute));
        _cluster.Deliver("B", "A");
        Assert.Equal(3UL, _cluster["A"].Core.Committed.Index.Value);
        _cluster.Deliver("A", "B");
        Assert.Equal(
            new CommandCompletion(execute, null, LogRange.FromBounds(3, 3)),
            _cluster["B"].Commands[execute]);
        Assert.Equal(["f1", "f2", "e"], _cluster["B"].Machine.State);
        Assert.Equal(0, _cluster["B"].Core.PendingCount);
    }

    [Fact]
    public void A_call_that_is_too_large_to_forward_is_rejected_only_on_a_follower()
    {
        foreach (var name in (string[])["A", "B"])
            _cluster.Start(name, s => s with { MaxForwardBytes = 10 });
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        string[] commands = ["1234", "1234"];
        var led = _cluster.Execute("A", [.. commands, "5"]);
        var sent = _cluster.Execute("B", commands);
        var refused = _cluster.Execute("B", [.. commands, "5"]);
        Assert.Equal(new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.TooLarge), _cluster["B"].Commands[refused].Failure);
        _cluster.Settle();
        Assert.True(_cluster["A"].Commands[led].IsSuccess);
        Assert.True(_cluster["B"].Commands[sent].IsSuccess);
    }

    [Fact]
    public void SizeOf_predicts_the_size_of_a_forwarded_command()
    {
        foreach (var length in (int[])[0, 1, 127, 128, 16_383, 16_384, 2_097_151, 2_097_152])
        {
            var one = RaftFrames.EncodeForwardCommand([new byte[length]], null);
            var two = RaftFrames.EncodeForwardCommand([new byte[length], new byte[length]], null);
            Assert.Equal(RaftFrames.GetEncodedSize([new byte[length]]), two.PayloadLength - one.PayloadLength);
            one.Release();
            two.Release();
        }
    }

    [Fact]
    public void Calls_of_one_turn_are_sent_in_one_message()
    {
        Pair();
        var leader = _cluster["A"];
        _cluster.Step(leader, "three calls", n =>
        {
            for (ulong i = 0; i < 3; i++)
                n.Core.Submit(100 + i, [JournalMachine.Encode($"c{i}")], SubmitMode.WaitForCommit, n.Now, n.Effects);
        });
        Assert.Equal(1, _cluster.InFlight("A", "B"));
        _cluster.DeliverAll();
        for (ulong i = 0; i < 3; i++)
            Assert.Equal(LogRange.FromBounds(1 + i, 1 + i), leader.Commands[100 + i].AssignedRange);
    }

    [Fact]
    public void A_batch_is_cut_between_calls_and_never_within_one()
    {
        foreach (var name in (string[])["A", "B"])
            _cluster.Start(name, s => s with { MaxBatchCommands = 4 });
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Settle();
        ReadOnlyMemory<byte>[] six = [.. Enumerable.Range(0, 6).Select(i => JournalMachine.Encode($"c{i}"))];
        _cluster.Step(_cluster["A"], "calls", n =>
        {
            n.Core.Submit(100UL, six.AsSpan(0, 3), SubmitMode.WaitForAppend, n.Now, n.Effects);
            n.Core.Submit(101UL, six.AsSpan(0, 1), SubmitMode.WaitForAppend, n.Now, n.Effects);
            n.Core.Submit(102UL, six, SubmitMode.WaitForAppend, n.Now, n.Effects);
            n.Core.Submit(103UL, six.AsSpan(0, 1), SubmitMode.WaitForAppend, n.Now, n.Effects);
        });
        Assert.Equal(3, _cluster.InFlight("A", "B"));
        Assert.Equal(LogRange.FromBounds(5, 10), _cluster["A"].Commands[102].AssignedRange);
        Assert.Equal(LogRange.FromBounds(11, 11), _cluster["A"].Commands[103].AssignedRange);
        _cluster.Settle();
        Assert.Equal(11, _cluster["B"].Machine.State.Count);
    }

    [Fact]
    public void Rejected_calls_report_their_reason()
    {
        _cluster.Start("A");
        Assert.Equal(OfflineReason.NoLeader, CompletionOf("A", _cluster.Execute("A", "x")).Failure?.Reason);
        _cluster.Start("B");
        _cluster.Bond("A", "B");
        _cluster.TimeOut("A");
        Assert.Equal(RaftRole.Candidate, _cluster["A"].Core.Role);
        Assert.Equal(OfflineReason.Candidate, CompletionOf("A", _cluster.Execute("A", "x")).Failure?.Reason);
        Assert.Equal(QueryOutcome.Offline, _cluster["A"].Queries[_cluster.Query("A", isStrong: true)].Outcome);
        Assert.Equal("", _cluster.AnswerTo("A", _cluster.Query("A", isStrong: false)));
        _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(false, n.Now, n.Effects));
        var done = CompletionOf("A", _cluster.Execute("A", "x"));
        Assert.Equal(new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.Unauthorized), done.Failure);
    }

    [Fact]
    public void Without_valid_tickets_nobody_leads()
    {
        Pair();
        _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(false, n.Now, n.Effects));
        Assert.False(_cluster["A"].IsLeader);
        _cluster.TimeOut("A");
        Assert.Equal(RaftRole.Follower, _cluster["A"].Core.Role);
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Settle();
        Assert.False(_cluster["A"].Core.IsOnline);
        _cluster.Step(_cluster["A"], "tickets", n => n.Core.SetAuthorized(true, n.Now, n.Effects));
        Assert.True(_cluster["A"].Core.IsOnline);
    }

    [Fact]
    public void A_silent_leader_times_calls_out()
    {
        Pair();
        _cluster.Cut("A", "B");
        var command = _cluster.Execute("B", "x");
        var query = _cluster.Query("B", isStrong: true);
        _cluster.Advance("B", TimeSpan.FromSeconds(2) - TimeSpan.FromTicks(1));
        Assert.Empty(_cluster["B"].Commands);
        _cluster["B"].Now += TimeSpan.FromTicks(1);
        _cluster.Step(_cluster["B"], "timer", n => n.Core.Advance(n.Now, n.Effects));
        Assert.Equal(new CommandFailure(OfflineOutcome.Unknown, OfflineReason.ForwardTimeout), CompletionOf("B", command).Failure);
        Assert.Equal(QueryOutcome.Offline, _cluster["B"].Queries[query].Outcome);
    }

    [Theory]
    [InlineData(false, 602), InlineData(true, 2)]
    public void Transfer_progress_extends_a_timeout_up_to_a_limit_and_only_on_the_same_bond(bool isBondNew, int seconds)
    {
        Pair();
        var (command, follower) = (_cluster.Execute("B", "x"), _cluster["B"]);
        var start = follower.Now;
        if (isBondNew)
        {
            _cluster.Unbond("A", "B");
            _cluster.Bond("A", "B");
        }

        while (!follower.Commands.ContainsKey(command))
        {
            _cluster.Step(follower, "a long message", n => n.Core.OnLargeMessageProgress(_cluster["A"].Peer, n.Now, n.Effects));
            _cluster.Advance("B", TimeSpan.FromSeconds(1));
        }

        Assert.Equal((seconds, OfflineReason.ForwardTimeout), ((follower.Now - start).TotalSeconds, follower.Commands[command].Failure?.Reason));
    }

    [Fact]
    public void Responses_to_later_calls_do_not_extend_the_timeout_of_a_query()
    {
        Pair();
        var query = _cluster.Query("B", isStrong: true, isUnknown: true);
        for (var i = 0; i < 2; i++)
        {
            _cluster.Execute("B", $"c{i}");
            _cluster.Settle();
            _cluster.Advance("B", TimeSpan.FromSeconds(1));
        }

        Assert.Equal(QueryOutcome.Offline, _cluster["B"].Queries[query].Outcome);
    }

    [Fact]
    public void A_new_election_fails_pending_calls()
    {
        Pair();
        _cluster.Cut("A", "B");
        var command = _cluster.Execute("B", "x");
        var query = _cluster.Query("B", isStrong: true);
        _cluster.Step(_cluster["B"], "time-out", n =>
        {
            n.Now = n.Core.ElectionDeadline;
            n.Core.Advance(n.Now, n.Effects);
        });
        Assert.Equal(new CommandFailure(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), CompletionOf("B", command).Failure);
        Assert.Equal(QueryOutcome.Offline, _cluster["B"].Queries[query].Outcome);
        Assert.Null(_cluster["B"].Core.Leader);
    }

    [Fact]
    public void Strong_queries_are_forwarded()
    {
        Pair();
        _cluster.Execute("A", "x");
        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "A");
        var weak = _cluster.Query("B", isStrong: false);
        var strong = _cluster.Query("B", isStrong: true);
        Assert.Equal("", _cluster.AnswerTo("B", weak));
        Assert.Null(_cluster.AnswerTo("B", strong));
        _cluster.DeliverAll();
        Assert.Equal("x", _cluster.AnswerTo("B", strong));
        Assert.Equal(1UL, _cluster["B"].Queries[strong].Position.Value);
    }

    [Fact]
    public void Majority_reads_wait_for_a_round_that_starts_after_them()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        _cluster.Heartbeat("A");
        var first = _cluster.Query("A", isStrong: true);

        // The answer to the heartbeat before the read does not count.
        _cluster.Deliver("A", "B", 1);
        _cluster.Deliver("B", "A");
        Assert.Null(_cluster.AnswerTo("A", first));
        _cluster.Deliver("A", "B");
        var second = _cluster.Query("A", isStrong: true);
        _cluster.Deliver("B", "A");
        Assert.Equal("", _cluster.AnswerTo("A", first));
        Assert.Null(_cluster.AnswerTo("A", second));
        _cluster.DeliverAll();
        Assert.Equal("", _cluster.AnswerTo("A", second));
    }

    [Fact]
    public void An_isolated_Majority_leader_answers_no_reads()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        _cluster.Cut("A", "B");
        _cluster.Cut("A", "C");
        var read = _cluster.Query("A", isStrong: true);
        _cluster.Advance("A", TimeSpan.FromSeconds(3));
        Assert.Equal(QueryOutcome.Offline, _cluster["A"].Queries[read].Outcome);
        Assert.False(_cluster["A"].Core.IsOnline);
    }

    [Fact]
    public void A_malformed_command_of_a_peer_closes_its_bond()
    {
        Pair();
        _cluster.Feed("B", "malformed");
        _cluster.Deliver("B", "A");
        Assert.Equal((_cluster["B"].Peer, Mosaik.Networking.CloseCode.ProtocolViolation), Assert.Single(_cluster["A"].Closes));
        Assert.Empty(_cluster["A"].LoggedCommands);
    }

    [Fact]
    public void An_acknowledged_call_is_not_checked_against_entries_awaiting_rollback()
    {
        foreach (var name in (string[])["A", "B", "C"])
            _cluster.Start(name, s => s with { ReplayBatchSize = 1 });
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "x1");
        _cluster.Settle();
        _cluster.Isolate("A");
        _cluster.Execute("A", "a1", "a2", "a3");
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Execute("B", "b1");
        _cluster.Settle();

        // B assigns an index at which A has committed a different entry, which A is about to roll back.
        _cluster.Bond("A", "B");
        _cluster.Deliver("B", "A");
        Assert.True(_cluster["A"].Core.IsCatchingUp);
        var mine = _cluster.Execute("A", "mine");
        _cluster.DeliverAll();
        _cluster.Settle();
        Assert.Equal(["x1", "b1", "mine"], _cluster["A"].LoggedCommands);
        Assert.True(_cluster["A"].Commands[mine].IsSuccess);
    }

    [Fact]
    public void An_acknowledgement_with_an_unknown_request_id_is_ignored()
    {
        Pair();
        _cluster.Feed("B", "x", "y");
        _cluster.Deliver("B", "A");
        _cluster.Drop("A", "B");
        var b = _cluster["B"];
        Assert.Equal(1, b.Core.PendingCount);

        // The request id is unpredictable, so this acknowledgement matches no call.
        _cluster.Inject("A", "B", [.. SharedPayload(RaftFrames.EncodeForwardCommandAck(1, LogRange.FromBounds(1, 2)))]);
        _cluster.Deliver("A", "B");
        Assert.Empty(b.Closes);
        Assert.Equal(1, b.Core.PendingCount);
    }

    private static byte[] SharedPayload(SharedFrame frame)
    {
        var message = frame.Payload[1..].ToArray();
        frame.Release();
        return message;
    }

    private CommandCompletion CompletionOf(string name, ulong token)
    {
        Assert.True(_cluster[name].Commands.TryGetValue(token, out var done), $"{token} on {_cluster[name]}");
        return done;
    }

    private void Pair()
    {
        _cluster.Start("A");
        _cluster.Start("B");
        _cluster.Bond("A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Settle();
    }
}
