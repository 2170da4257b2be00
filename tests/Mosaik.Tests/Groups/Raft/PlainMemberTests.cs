using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Groups that mix .NET members with plain members, which behave like Rust mosaik.</summary>
public sealed class PlainMemberTests
{
    private const int Batch = 10;
    private readonly RaftCluster _cluster = new();
    private readonly RustFollower _rust = new(Batch);

    [Theory]
    [InlineData(1), InlineData(100), InlineData(1_000_000)]
    public void A_Rust_follower_receives_the_whole_requested_range(int answerBytes)
    {
        // With two sources, the remainder of a short response would overlap the range requested from the other source.
        var commands = Start(answerBytes, 95);
        Join("A", "B");
        Pump();
        Assert.Equal(commands, RustCommands());
        Assert.False(_rust.IsCatchingUp);
        _cluster.Feed("A", "after");
        Pump();
        Assert.Equal([.. commands, "after"], RustCommands());
    }

    [Fact]
    public void A_Rust_follower_is_offered_no_more_than_fits_in_one_response()
    {
        Start(answerBytes: 100, 40);
        Join("A");
        Pump();

        // An entry takes three characters plus its overhead, so at most four fit in a response.
        Assert.All(_rust.Asked, asked => Assert.InRange(asked.Range.Count, 1UL, 4UL));
        Assert.Equal(40, _rust.Log.Count);
    }

    [Fact]
    public void A_Rust_follower_that_lacks_only_the_tail_is_eventually_offered_the_whole_log()
    {
        var commands = Start(answerBytes: 100, 40);
        _rust.Log.AddRange(_cluster["A"].Log.GetRange(LogRange.FromBounds(1, 30)));
        Join("A");
        Pump();
        Assert.Empty(_rust.Asked);
        _cluster.Advance("A", TimeSpan.FromSeconds(1));
        Pump();
        Assert.Equal(commands, RustCommands());
    }

    [Fact]
    public void A_request_for_an_offered_range_is_deferred_until_it_can_be_served()
    {
        // B leads; its follower A is the only one that answers.
        var commands = Start(answerBytes: 1_000_000, 8, leader: "B");
        Join("A", "B");
        DeliverToRust("B");
        DeliverFromRust("A");
        DeliverToRust("A");
        Assert.Equal([("A", LogRange.FromBounds(1, 8))], _rust.Asked);
        _cluster.Authorize("A", false);
        DeliverFromRust("A");
        _cluster.Advance("A", TimeSpan.FromSeconds(1));
        Assert.False(DeliverToRust("A"));
        _cluster.Authorize("A", true);
        _cluster.Advance("A", TimeSpan.FromSeconds(1));
        DeliverToRust("A");
        Assert.Equal(commands, RustCommands());
        Assert.False(_rust.IsCatchingUp);
    }

    [Fact]
    public void A_slow_Rust_follower_misses_no_entry()
    {
        var commands = Start(answerBytes: 1_000_000, 5);
        _cluster.SkipsEntries = (_, _) => true;
        Join("A");
        DeliverToRust("A");
        string[] later = [.. Enumerable.Range(0, 20).Select(i => $"later{i}")];
        foreach (var command in later)
            _cluster.Feed("A", command);
        Pump();
        Assert.Equal([.. commands, .. later], RustCommands());
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Entries_of_the_previous_leader_are_committed_without_a_new_command(bool isRival)
    {
        var commands = Start(answerBytes: 1_000_000, 3);
        _cluster.Start("C");
        _cluster.Mesh();
        Join("A", "B", "C");
        Pump();

        // The leader crashes when all members have the entry, but before it is committed.
        _cluster.Feed("A", "open");
        _cluster.Deliver("A", "B");
        _cluster.Deliver("A", "C");
        DeliverToRust("A");
        _rust.Outbox.Clear();
        _cluster.Crash("A");
        Assert.Equal(3UL, _rust.Committed);
        _rust.IsRival = isRival;
        _cluster.TimeOut("C");
        Pump();
        Assert.True(_cluster["C"].IsLeader, _cluster.ToString());
        Assert.Equal(4UL, _cluster["C"].Core.Committed.Index.Value);
        Assert.Equal(4UL, _rust.Committed);
        Assert.Equal([.. commands, "open"], RustCommands());
    }

    [Fact]
    public void Equal_positions_of_plain_leaders_do_not_imply_equal_entries()
    {
        foreach (var name in (string[])["O", "P", "Q", "X"])
            _cluster.Start(name, isPlain: name != "X");
        _cluster["X"].Machine.Preference = LeadershipPreference.Observer;
        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, "O");
        _cluster.Execute("O", "shared");
        _cluster.Settle();
        _cluster.Crash("O");

        // Both lead the same term, and both commit an entry there.
        _cluster.Isolate("P");
        foreach (var name in (string[])["P", "Q"])
        {
            AvailableScheduleTests.Elect(_cluster, name);
            _cluster.Execute(name, $"of {name}");
        }

        _cluster.Settle();
        Assert.Equal(_cluster["P"].Core.LogPosition, _cluster["Q"].Core.LogPosition);
        Assert.Equal(["shared", "of Q"], _cluster["X"].Machine.State);
        _cluster.Crash("Q");
        _cluster.TimeOut("X");
        _cluster.Bond("P", "X");
        _cluster.Settle();
        AvailableScheduleTests.AssertAll(_cluster, "shared", "of P");
        var divergence = Assert.Single(_cluster["X"].Divergences);
        Assert.Equal("of Q", JournalMachine.Decode(Assert.Single(divergence.RolledBackEntries).Bytes.Span));
    }

    [Fact]
    public void A_log_of_large_entries_is_fetched_in_small_responses()
    {
        const int AnswerBytes = 2000;
        var commands = LargeLog(AnswerBytes);
        var sizes = new ResponseSizes();
        _cluster.Observer = sizes;
        _cluster.Bond("P", "X");
        _cluster.Settle();
        Assert.Equal(commands, _cluster["X"].Machine.State);
        Assert.InRange(sizes.Greatest, 1, (RustBatchLimit.InitialLimit + 1) * 130);
        Assert.InRange(sizes.Answers, 10, 40);
    }

    [Fact]
    public void A_failed_catch_up_from_a_plain_leader_backs_off_the_election()
    {
        var commands = LargeLog(answerBytes: 2000);
        var member = _cluster["X"];
        var before = TimeSpan.Zero;
        for (var i = 0; i < 3; i++)
        {
            _cluster.Bond("P", "X");
            _cluster.Deliver("P", "X");
            Assert.True(member.Core.IsCatchingUp);
            _cluster.Unbond("P", "X");
            var timeout = member.Core.ElectionDeadline - member.Now;
            Assert.True(timeout >= before + (member.Settings.ElectionTimeout * 3), $"{timeout} after {before}");
            before = timeout;
        }

        _cluster.Bond("P", "X");
        _cluster.Settle();
        Assert.Equal(commands, member.Machine.State);
        Assert.InRange(member.Core.ElectionDeadline - member.Now, TimeSpan.Zero, member.Settings.ElectionTimeout * 2);
    }

    private string[] LargeLog(long answerBytes)
    {
        _cluster.Start("P", isPlain: true);
        _cluster.Start("X", s => s with { MaxReplayResponseBytes = answerBytes });
        AvailableScheduleTests.Elect(_cluster, "P");
        string[] commands = [.. Enumerable.Range(0, 300).Select(i => $"{i:000}{new string('x', 97)}")];
        _cluster.Execute("P", commands);
        return commands;
    }

    // Starts A and the plain member B, and commits commands.
    private string[] Start(long answerBytes, int count, string leader = "A")
    {
        foreach (var name in (string[])["A", "B"])
        {
            _cluster.Start(name, s => s with { ReplayBatchSize = Batch, MaxReplayResponseBytes = answerBytes }, isPlain: name == "B");
        }

        _cluster.Mesh();
        AvailableScheduleTests.Elect(_cluster, leader);
        string[] commands = [.. Enumerable.Range(0, count).Select(i => $"c{i:00}")];
        foreach (var command in commands)
            _cluster.Execute(leader, command);
        _cluster.Settle();
        return commands;
    }

    // Adds the placeholder node R for the Rust follower. Its links are blocked, so that the test relays its messages.
    private void Join(params string[] others)
    {
        _cluster.Start("R", isPlain: true);
        foreach (var other in others)
        {
            _cluster.Bond(other, "R");
            _cluster.Cut(other, "R");
            _rust.Bond(other);
        }
    }

    private string[] RustCommands() => [.. _rust.Log.Select(e => JournalMachine.Decode(e.Bytes.Span))];

    private bool DeliverToRust(params string[] others)
    {
        var isAny = false;
        foreach (var other in others)
        {
            foreach (var message in _cluster.Take(other, "R"))
            {
                _rust.Receive(other, message);
                isAny = true;
            }
        }

        return isAny;
    }

    // Delivers the Rust follower's messages to one peer and drops the others.
    private void DeliverFromRust(string other)
    {
        while (_rust.Outbox.TryDequeue(out var next))
        {
            if (next.To != other)
                continue;
            _cluster.Inject("R", other, next.Message);
            _cluster.Deliver("R", other);
        }
    }

    // Relays messages until none are left.
    private void Pump()
    {
        string[] others = [.. _cluster.Nodes.Where(n => n.Name != "R" && _cluster.AreBonded(n, _cluster["R"])).Select(n => n.Name)];
        var isAny = true;
        while (isAny)
        {
            isAny = DeliverToRust(others);
            while (_rust.Outbox.TryDequeue(out var next))
            {
                if (!others.Contains(next.To))
                    continue;
                _cluster.Inject("R", next.To, next.Message);
                _cluster.Deliver("R", next.To);
                isAny = true;
            }

            _cluster.DeliverAll();
        }
    }

    /// <summary>Measures the fetch responses of plain members.</summary>
    private sealed class ResponseSizes : IClusterObserver
    {
        public int Greatest { get; private set; }

        public int Answers { get; private set; }

        public void Before(ClusterNode node, in ClusterInput input)
        {
        }

        public void Sent(ClusterNode node, PeerId? to, byte[] message)
        {
            if (!node.IsPlain || (RaftMessageKind)message[0] != RaftMessageKind.StateSync
                || ReplayMessage.Read(message, false) is not ReplayMessage.FetchResponse)
                return;
            Answers++;
            Greatest = Math.Max(Greatest, message.Length);
        }

        public void After(ClusterNode node, in ClusterInput last, int inputs)
        {
        }
    }
}
