using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Meshing;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups;

/// <summary>The decisions of a standby in a group with the leader 1, in which the leader has listed the members 2 to 4.</summary>
public sealed class MeshCoreTests
{
    private const ulong Release = 7;

    private readonly BondTable _bonds = new();
    private readonly RaftEffects _effects = new();
    private readonly StepContext _step;
    private readonly MeshCore _mesh;
    private readonly BondView _leader;

    public MeshCoreTests()
    {
        var settings = new RaftSettings { LocalId = Id(2), Incarnation = Incarnation.None, InitialVoterCount = 1, Release = Release };
        _step = new(_bonds);
        _step.Begin(TimeSpan.Zero, _effects);
        _mesh = new(settings, _step, _bonds, new ConfigLog());
        _leader = Connect(1);
        Receive(_leader, new(Term.One, IsComplete: true, [Member(2), Member(3), Member(4, release: 8)], []));
    }

    [Fact]
    public void Only_a_member_that_has_caught_up_omits_peers_and_only_those_of_its_release()
    {
        Update(0, _leader, isInSync: false);
        Assert.Empty(_mesh.Omitted);
        Update(0, _leader);
        Assert.Equal([Id(3)], _mesh.Omitted);
        Assert.Equal(Member(3), Assert.Single(_mesh.IndirectMembers));
    }

    [Fact]
    public void A_bond_closes_only_when_both_ends_have_declared_it_spare_and_no_catch_up_needs_it()
    {
        var bond = Connect(3);
        Update(0, _leader);
        Assert.Equal((1, 0), (_effects.Frames.Count, _effects.BondsToClose.Count));
        Assert.True(_mesh.TryReceiveSpare(bond, [1]));
        _mesh.Update(Term.One, isLeader: false, _leader, isInSync: false, isCatchingUp: true);
        Assert.Equal((2, 0), (_effects.Frames.Count, _effects.BondsToClose.Count));
        Update(0, _leader);
        Assert.Equal(bond.Number, Assert.Single(_effects.BondsToClose).Bond);
    }

    [Fact]
    public void The_list_outlives_an_election_and_its_members_are_then_expected_for_two_seconds()
    {
        Update(0, _leader);
        Update(1, leader: null);
        Assert.Equal((1, TimeSpan.FromSeconds(7)), (_mesh.Omitted.Count, _mesh.NextDeadline));
        Update(7, leader: null);
        Assert.Equal((0, true, TimeSpan.FromSeconds(9)), (_mesh.Omitted.Count, _bonds.IsIncomplete, _mesh.NextDeadline));
        Update(9, leader: null);
        Assert.Equal((0, false, TimeSpan.FromSeconds(37)), (_mesh.IndirectMembers.Length, _bonds.IsIncomplete, _mesh.NextDeadline));
    }

    [Fact]
    public void A_standby_that_does_not_answer_the_new_dial_is_expected_as_long_as_one_that_lost_its_bond()
    {
        Update(0, _leader);
        _mesh.WantsAllBonds = true;
        Update(1, _leader);
        Update(3, _leader);
        Assert.Equal((false, true, TimeSpan.FromSeconds(31)), (_bonds.IsIncomplete, _bonds.MayLackStandby, _mesh.NextDeadline));
        Update(31, _leader);
        Assert.Equal((false, TimeSpan.MaxValue), (_bonds.MayLackStandby, _mesh.NextDeadline));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void After_the_list_is_emptied_a_standby_is_expected_until_it_has_a_bond_or_has_left(bool hasLeft)
    {
        Update(0, _leader);
        Receive(_leader, new(Term.One, IsComplete: false, [], [Id(2), Id(3), Id(4)]));
        Update(1, _leader);
        Assert.Equal((0, false, true), (_mesh.Omitted.Count, _bonds.IsIncomplete, _bonds.MayLackStandby));
        if (hasLeft)
            _mesh.MayBeMember = static _ => false;
        else
            Connect(3);
        Update(1, _leader);
        Assert.Equal((false, false), (_bonds.IsIncomplete, _bonds.MayLackStandby));
    }

    [Fact]
    public void A_learner_is_not_expected_as_a_standby()
    {
        Receive(_leader, new(Term.One, IsComplete: false, [Member(3) with { CanVote = false }], []));
        Update(0, _leader);
        _mesh.WantsAllBonds = true;
        Update(1, _leader);
        Assert.Equal((true, false), (_bonds.IsIncomplete, _bonds.MayLackStandby));
    }

    [Fact]
    public void A_new_leader_sends_no_list_until_it_has_its_bonds()
    {
        Update(0, _leader);
        _mesh.Update(Term.One.Next, isLeader: true, leader: null, isInSync: true, isCatchingUp: false);
        Assert.Equal((0, true), (_effects.Frames.Count, _bonds.IsIncomplete));
        Connect(3);
        _mesh.Update(Term.One.Next, isLeader: true, leader: null, isInSync: true, isCatchingUp: false);
        Assert.Equal((2, false), (_effects.Frames.Count, _bonds.IsIncomplete));
    }

    [Fact]
    public void A_deposed_leader_does_not_change_the_list()
    {
        Receive(Connect(5), new(Term.One.Next, IsComplete: true, [Member(6)], []));
        Receive(_leader, new(Term.One, IsComplete: true, [Member(3)], []));
        Receive(_leader, new(Term.One, IsComplete: false, [], [Id(6)]));
        _mesh.Update(Term.One.Next, isLeader: false, _bonds.Find(Id(5)), isInSync: true, isCatchingUp: false);
        Assert.Equal([Id(6)], _mesh.Omitted);
    }

    [Fact]
    public void Malformed_and_oversized_messages_are_violations()
    {
        var bytes = new MemberListMessage(Term.One, IsComplete: false, [Member(3)], [Id(4)]).Encode();
        Assert.Equal($"010001{Convert.ToHexStringLower(Id(3).AsSpan())}010701{Convert.ToHexStringLower(Id(4).AsSpan())}", Convert.ToHexStringLower(bytes));
        for (var length = 0; length < bytes.Length; length++)
            Assert.False(_mesh.TryReceiveList(_leader, bytes.AsSpan(0, length)));
        Assert.False(_mesh.TryReceiveSpare(_leader, []) || _mesh.TryReceiveSpare(_leader, [2]));
        Assert.False(_mesh.TryReceiveList(Connect(9, release: null), bytes));
        List<ListedMember> many = [.. Enumerable.Range(10, MemberListMessage.MaxMembers).Select(static number => Member(number))];
        Assert.False(_mesh.TryReceiveList(_leader, new MemberListMessage(Term.One, IsComplete: false, many, []).Encode()));
    }

    [Fact]
    public void A_member_without_a_release_hash_is_not_listed_and_gets_no_list()
    {
        var earlier = Connect(5, release: null);
        _mesh.Update(Term.One, isLeader: true, leader: null, isInSync: true, isCatchingUp: false);
        var frame = Assert.Single(_effects.Frames);
        Assert.False(frame.IsAddressedTo(earlier.Number));
        Assert.True(MemberListMessage.TryRead(frame.Frame.Payload.Span[2..], out var message));
        Assert.Equal([Member(1)], message.Added);
    }

    private static PeerId Id(int number) => PeerId.FromRawUnchecked([.. BitConverter.GetBytes(number), .. new byte[28]]);

    private static ListedMember Member(int number, ulong release = Release) => new(Id(number), CanVote: true, release);

    private BondView Connect(int number, ulong? release = Release)
    {
        var bond = new BondView(_bonds.NewestBondNumber + 1, new(Id(number), Incarnation.None), supportsExtensions: true, isVoter: true)
        {
            Profile = new(DesiredVoters: 1, Zone: null) { Release = release },
        };
        _bonds.Add(bond);
        return bond;
    }

    private void Receive(BondView sender, MemberListMessage message) => Assert.True(_mesh.TryReceiveList(sender, message.Encode()));

    private void Update(int seconds, BondView? leader, bool isInSync = true)
    {
        _step.Begin(TimeSpan.FromSeconds(seconds), _effects);
        _mesh.Update(Term.One, isLeader: false, leader, isInSync, isCatchingUp: false);
    }
}
