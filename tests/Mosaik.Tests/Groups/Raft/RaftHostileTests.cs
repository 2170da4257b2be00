using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Messages that no correct member sends. They close the bond with a protocol violation (400), or are ignored.</summary>
public sealed class RaftHostileTests
{
    private readonly RaftCluster _cluster = new();

    [Fact]
    public void A_leader_or_candidate_that_is_not_the_peer()
    {
        var unknown = PeerId.FromRawUnchecked(Enumerable.Repeat((byte)7, 32).ToArray());
        AssertCloses(0, RaftFrames.EncodeAppendEntries(new Term(9), unknown, default, [], 0, default, default));
        AssertCloses(0, RaftFrames.EncodeRequestVote(new Term(9), unknown, default));
    }

    [Theory]
    [InlineData("")]
    [InlineData("06")]
    [InlineData("ff")]
    [InlineData("00")]
    [InlineData("0109")]
    [InlineData("0409")]
    [InlineData("0509")]
    [InlineData("050305018080808080800100")]
    public void Undecodable_messages(string hex) => AssertCloses(0, Convert.FromHexString(hex));

    [Theory]
    [InlineData("", true), InlineData("05", true), InlineData("ffffffffffffffff7f00", true), InlineData("0500", false)]
    public void A_request_to_retain_entries_that_is_malformed_or_was_not_announced(string hex, bool isAnnounced)
    {
        var (sender, receiver) = (_cluster.Start("A"), _cluster.Start("B", static s => s with { InitialVoterCount = 3 }));
        var effects = new RaftEffects();
        receiver.Core.OnBondUp(1, sender.Member, true, false, receiver.Now, effects, isAnnounced ? BondTraits.RetainsOnRequest : BondTraits.None);
        receiver.Core.Receive(sender.Peer, (byte[])[(byte)RaftMessageKind.Retain, .. Convert.FromHexString(hex)], receiver.Now, effects);
        Assert.Equal((1L, CloseCode.ProtocolViolation), Assert.Single(effects.BondsToClose));
    }

    [Fact]
    public void A_reversed_fetch_request() => AssertCloses(0, ReplayMessage.EncodeFetchRequest(LogRange.FromBounds(5, 2)));

    [Fact]
    public void An_index_that_overflows()
    {
        var previous = new LogCursor(Term.One, new LogIndex(RaftWire.TermAndIndexLimit - 1));
        LogEntry[] entries = [new(Term.One, new byte[1]), new(Term.One, new byte[1])];
        StartPair(0);
        AssertCloses(RaftFrames.EncodeAppendEntries(Term.One, _cluster["A"].Peer, previous, entries, 2, default, default));
    }

    [Theory]
    [InlineData("")]
    [InlineData("07")]
    [InlineData("0100")]
    [InlineData("0200")]
    [InlineData("03")]
    public void Entries_of_unknown_kind_in_Majority(string hex)
    {
        StartPair(2);
        LogEntry[] entries = [new(Term.One, Convert.FromHexString(hex))];
        AssertCloses(RaftFrames.EncodeAppendEntries(Term.One, _cluster["A"].Peer, default, entries, hex.Length / 2, default, default));
        Assert.Equal(0UL, _cluster["B"].Core.LogPosition.Index.Value);
    }

    [Fact]
    public void A_voter_set_that_cannot_follow_the_current_one()
    {
        MajorityScheduleTests.Bootstrap(_cluster, 3, "A", "B", "C");
        GroupMember unknown = new(_cluster["A"].Peer, Incarnation.FromRaw(new byte[16]));
        var voterSet = new VoterSet([_cluster["A"].Member, unknown, _cluster["B"].Member]);
        var entry = new ConfigEntry(ConfigChangeKind.Remove, _cluster["C"].Member, voterSet).Encode();
        var last = _cluster["B"].Core.LogPosition;
        AssertCloses(RaftFrames.EncodeAppendEntries(
            Term.One, _cluster["A"].Peer, last, [new(Term.One, entry)], entry.Length, default, default));
        Assert.Equal(last, _cluster["B"].Core.LogPosition);
    }

    [Fact]
    public void Unsolicited_responses_are_ignored()
    {
        StartPair(0);
        LogEntry[] entries = [new(Term.One, new byte[1])];
        foreach (var frame in (SharedFrame[])
        [
            ReplayMessage.EncodeFetchResponse(LogRange.FromBounds(1, 1), entries, null),
            ReplayMessage.EncodeAvailabilityResponse(LogRange.FromBounds(0, 100), null),
            RaftFrames.EncodeForwardCommandAck(3, LogRange.FromBounds(1, 1)),
            RaftFrames.EncodeForwardQueryResponse(3, [], default),
            RaftFrames.EncodeForwardCommand([new byte[1]], 3),
            RaftFrames.EncodeForwardQuery([], 3),
            RaftFrames.EncodeAppendEntriesResponse(Term.Zero, default, Vote.Granted, default),
            RaftFrames.EncodeRequestVoteResponse(Term.Zero, Vote.Granted),
        ])
            Send(frame);
        Assert.Empty(_cluster["B"].Closes);
        Assert.Equal(0UL, _cluster["B"].Core.LogPosition.Index.Value);
        Assert.Equal(Term.Zero, _cluster["B"].Core.Term);
    }

    [Fact]
    public void An_acknowledged_index_beyond_the_log_counts_as_its_end()
    {
        StartPair(0);
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Start("C");
        _cluster.Bond("C", "B");
        _cluster.Settle();
        _cluster.Cut("C", "B");
        _cluster.Feed("B", "x");
        _cluster.Drop("A", "B");
        Send(RaftFrames.EncodeAppendEntriesResponse(_cluster["B"].Core.Term, new LogIndex(1000), Vote.Granted, default));
        Assert.Equal(1UL, _cluster["B"].Core.Committed.Index.Value);
        _cluster.Feed("B", "y");
        Assert.Equal(1UL, _cluster["B"].Core.Committed.Index.Value);
    }

    [Fact]
    public void Random_bytes_never_harm_a_core()
    {
        var random = new SeededRandom(5);
        for (var round = 0; round < 40; round++)
        {
            var cluster = new RaftCluster((ulong)round + 1) { ChecksState = false };
            var voters = round % 2 * 3;
            foreach (var name in (string[])["A", "B", "C"])
                cluster.Start(name, s => s with { InitialVoterCount = voters });
            cluster.Mesh();
            AvailableScheduleTests.Elect(cluster, "A");
            cluster.Execute("A", "x");
            cluster.Settle();
            var good = new List<byte[]>
            {
                Payload(RaftFrames.EncodeAppendEntries(new Term(1), cluster["A"].Peer, cluster["A"].Core.LogPosition,
                    [new(Term.One, new byte[] { 0, 1 })], 2, new LogIndex(2), default)),
                Payload(RaftFrames.EncodeRequestVote(new Term(2), cluster["A"].Peer, cluster["A"].Core.LogPosition)),
                Payload(RaftFrames.EncodeAppendEntriesResponse(Term.One, new LogIndex(2), Vote.Granted, default)),
                Payload(ReplayMessage.EncodeFetchRequest(LogRange.FromBounds(1, 2))),
                Payload(RaftFrames.EncodeForwardCommand([new byte[2]], 5)),
            };
            foreach (var message in good.SelectMany(g => Mutator.Mutate(g, 60, (ulong)round)))
            {
                var to = random.NextBelow(2) == 0 ? "B" : "A";
                var from = to == "A" ? "B" : "A";
                cluster.Bond(from, to);
                cluster.Inject(from, to, message);
                cluster.Deliver(from, to, 1000);
            }

            Assert.All(cluster.Nodes, n => Assert.InRange(n.Core.LogPosition.Index.Value, 0UL, 10_000UL));
        }
    }

    internal static byte[] Payload(SharedFrame frame)
    {
        var message = frame.Payload[1..].ToArray();
        frame.Release();
        return message;
    }

    private void StartPair(int voters)
    {
        _cluster.Start("A", s => s with { InitialVoterCount = voters });
        _cluster.Start("B", s => s with { InitialVoterCount = voters });
        _cluster.Bond("A", "B");
    }

    private void AssertCloses(int voters, SharedFrame frame) => AssertCloses(voters, Payload(frame));

    private void AssertCloses(int voters, byte[] message)
    {
        var cluster = new RaftCluster();
        foreach (var name in (string[])["A", "B"])
            cluster.Start(name, s => s with { InitialVoterCount = voters });
        cluster.Bond("A", "B");
        cluster.Inject("A", "B", message);
        cluster.Deliver("A", "B");
        Assert.Equal((cluster["A"].Peer, CloseCode.ProtocolViolation), Assert.Single(cluster["B"].Closes));
    }

    private void AssertCloses(SharedFrame frame)
    {
        Send(frame);
        Assert.Equal((_cluster["A"].Peer, CloseCode.ProtocolViolation), Assert.Single(_cluster["B"].Closes));
    }

    private void Send(SharedFrame frame)
    {
        _cluster.Inject("A", "B", Payload(frame));
        _cluster.Deliver("A", "B");
    }
}
