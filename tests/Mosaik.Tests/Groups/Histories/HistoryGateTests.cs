using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Raft;

namespace Mosaik.Tests.Groups.Histories;

/// <summary>Tests one <see cref="HistoryGate"/> with its Raft core. The member X has never been connected to the voters A, B and C.</summary>
public sealed class HistoryGateTests
{
    private readonly VoterCluster _group = new("ABC");

    public HistoryGateTests() => _group.Cluster.Start("X", static settings => settings with { InitialVoterCount = 3 });

    [Theory]
    [InlineData("A")]
    [InlineData("B")]
    public void A_second_leader_in_one_term_fences_a_voter_until_an_operator_keeps_its_history(string name)
    {
        var (voter, rival) = (_group[name], _group["X"]);
        var gate = ReceiveWithEmptyClaim(voter, rival, voter.Core.Term, []);
        Assert.Equal(new HistoryConflict(GroupHistory.NoId, rival.Peer, IsFenced: true), gate.Conflict);
        Assert.Null(voter.Core.Leader);
        Assert.Null(gate.PendingDiscard);

        Assert.Null(gate.KeepLocalHistory([GroupHistory.NoId], new SimulationRandom(1), DateTimeOffset.UnixEpoch, voter.Now, voter.Effects));
        Assert.Null(gate.Conflict);
        Assert.False(gate.Admit(101, rival.Member, isVoter: true, HistoryClaim.Empty, voter.Now, voter.Effects));
    }

    [Theory]
    [InlineData("same", true)]
    [InlineData("assigned", true)]
    [InlineData("other", false)]
    public void A_write_after_an_uncommitted_bootstrap_entry_is_not_spliced_into_another_bootstrap(string origin, bool connects)
    {
        var member = _group["X"];
        Assert.True(_group.Leader.Log.TryGet(LogIndex.One, out var first));
        var gate = ReceiveWithEmptyClaim(member, _group.Leader, first.Term, [first, new(first.Term, new byte[] { (byte)EntryKind.Command, 1 })]);
        Assert.True(gate.Claim is { HasWrites: true, BelongsToHistory: false });

        var id = origin == "same" ? UniqueId.Hash(first.Bytes.Span) : UniqueId.From(origin);
        var history = origin == "assigned" ? GroupHistory.CreateWithRetroactiveId(id, DateTimeOffset.UnixEpoch) : GroupHistory.CreateBootstrapped(id, DateTimeOffset.UnixEpoch);
        var claim = new HistoryClaim(history, null, HasWrites: true, IsEmptyWithQuorum: false, first.Term, [_group["B"].Member]);
        Assert.Equal(connects, gate.Admit(101, _group["B"].Member, isVoter: true, claim, member.Now, member.Effects));
    }

    [Fact]
    public void Only_a_new_quorum_and_the_first_write_need_the_wall_clock()
    {
        var (leader, time) = (_group.Leader, DateTimeOffset.UnixEpoch.AddDays(1));
        var gate = new HistoryGate(leader.Core, leader.Member, leader.Log, leader.Machine, GroupHistory.CreateBootstrapped(UniqueId.From("id"), time));
        foreach (var expected in (bool[])[true, true, false])
        {
            gate.EndStep(leader.Now, leader.Effects);
            Assert.Equal(expected, gate.NeedsWallTime);
            gate.RecordWallTime(time, leader.Now, leader.Effects);
            Assert.False(gate.NeedsWallTime);
            _group.AssertWritable();
        }
    }

    private static HistoryGate ReceiveWithEmptyClaim(ClusterNode node, ClusterNode leader, Term term, LogEntry[] entries)
    {
        var gate = new HistoryGate(node.Core, node.Member, node.Log, node.Machine, storedHistory: null);
        Assert.True(gate.Admit(100, leader.Member, isVoter: true, HistoryClaim.Empty, node.Now, node.Effects));
        node.Core.OnBondUp(100, leader.Member, supportsExtensions: true, isVoter: true, node.Now, node.Effects);
        var frame = RaftFrames.EncodeAppendEntries(term, leader.Peer, default, entries, entries.Sum(static entry => entry.Bytes.Length), default, default);
        gate.Receive(leader.Peer, 100, frame.Payload[1..].ToArray(), node.Now, node.Effects);
        frame.Release();
        return gate;
    }
}
