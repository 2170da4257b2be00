using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Histories;

public sealed class HistoryRuleTests
{
    private static readonly GroupMember[] Members = [.. Enumerable.Range(1, 4).Select(static i =>
        new GroupMember(SecretKey.Random(new SimulationRandom((ulong)i)).PeerId, Incarnation.Random(new SimulationRandom((ulong)i))))];

    private static readonly Term Recovery = new(1 << 20);
    private static readonly GroupHistory Blue = GroupHistory.CreateBootstrapped(UniqueId.From("blue"), At(1));
    private static readonly GroupHistory Green = GroupHistory.CreateBootstrapped(UniqueId.From("green"), At(2));
    private static readonly GroupHistory Upgraded = GroupHistory.CreateWithRetroactiveId(UniqueId.From("upgraded"), At(3));
    private static readonly GroupHistory UpgradedAgain = GroupHistory.CreateWithRetroactiveId(UniqueId.From("again"), At(4));
    private static readonly GroupHistory Restored = GroupHistory.CreateSuccessor(Blue, UniqueId.From("restored"), Recovery, At(5));
    private static readonly GroupHistory RestoredUnnamed = GroupHistory.CreateSuccessor(null, UniqueId.From("unnamed"), Recovery, At(6));

    private static IEnumerable<HistoryClaim> All =>
        from history in (GroupHistory?[])
            [null, Blue, Green, Upgraded, UpgradedAgain, Restored with { IsUnconfirmedRestore = true }, RestoredUnnamed, Blue.ConfirmAndSupersede([Green.Id]), Green.ConfirmAndSupersede([Blue.Id]), Green.WithFence(Blue.Id)]
        from flags in Enumerable.Range(0, 16)
        from voters in (GroupMember[][])[[], Members[..2], Members[1..3], Members[3..]]
        select new HistoryClaim(
            history, history is null && (flags & 1) != 0 ? Blue.Id : default(UniqueId?), (flags & 2) != 0, (flags & 4) != 0, (flags & 8) != 0 ? Recovery : Term.One, voters)
        {
            ServingSince = flags & 4,
        };

    [Fact]
    public void Both_members_reach_mirrored_results()
    {
        HistoryClaim[] claims = [.. All];
        foreach (var (one, other) in claims.SelectMany(_ => claims, static (one, other) => (one, other)))
        {
            var (here, there) = (Compare(one, other), HistoryRule.Compare(other, Members[3], one, Members[0]));
            Assert.True(here switch
            {
                HistoryRelation.LocalWins => there is HistoryRelation.LocalSuperseded or HistoryRelation.LocalLoses,
                HistoryRelation.LocalSuperseded or HistoryRelation.LocalLoses => there == HistoryRelation.LocalWins,
                HistoryRelation.LocalIsOlder => there == HistoryRelation.LocalIsYounger,
                HistoryRelation.LocalIsYounger => there == HistoryRelation.LocalIsOlder,
                _ => there == here,
            });
            Assert.False(here == HistoryRelation.LocalLoses && one is { HasWrites: true, BelongsToHistory: true });
        }
    }

    [Fact]
    public void A_restore_replaces_its_predecessor_and_inherits_its_age()
    {
        Assert.Equal(HistoryRelation.LocalSuperseded, Compare(Of(Blue, 0), Of(Restored, 0)));
        Assert.Equal(HistoryRelation.LocalIsYounger, Compare(Of(Green, 0), Of(Restored, 1)));
        Assert.Equal(HistoryRelation.LocalSuperseded, Compare(Of(null, 0), Of(RestoredUnnamed, 1)));
        Assert.Equal(HistoryRelation.LocalSuperseded, Compare(Of(Upgraded, 0), Of(RestoredUnnamed, 1)));

        // This member joined the restored group during a rollback, when nothing recorded the id.
        Assert.Equal(HistoryRelation.Same, Compare(Of(null, 1) with { LastTerm = Recovery }, Of(RestoredUnnamed, 1)));
    }

    [Fact]
    public void A_common_voter_unites_only_histories_that_got_their_ids_late()
    {
        Assert.Equal(HistoryRelation.Same, Compare(Of(Upgraded, 0), Of(UpgradedAgain, 0)));
        Assert.Equal(HistoryRelation.LocalIsOlder, Compare(Of(Upgraded, 0), Of(UpgradedAgain, 1)));
        Assert.Equal(HistoryRelation.LocalIsOlder, Compare(Of(Blue, 0), Of(Green, 0)));
        Assert.Equal(HistoryRelation.LocalIsOlder, Compare(Of(null, 0), Of(Green, 1)));
        Assert.Equal(HistoryRelation.Compatible, Compare(Of(null, 0), Of(Upgraded, 1)));
    }

    [Fact]
    public void A_disk_that_lost_its_id_in_a_rollback_yields_to_a_recovery_of_one_of_its_voters()
    {
        Assert.Equal(HistoryRelation.LocalSuperseded, Compare(Of(null, 1), Of(Restored, 1)));
        Assert.Equal(HistoryRelation.LocalSuperseded, Compare(Of(Upgraded, 1), Of(Restored, 1)));
        Assert.Equal(HistoryRelation.Same, Compare(Of(Upgraded, 1) with { LastTerm = Recovery }, Of(Restored, 1)));
    }

    [Fact]
    public void The_first_write_decides_only_between_simultaneous_bootstraps()
    {
        var (blue, later) = (Blue.WithFirstWrite(At(9)), GroupHistory.CreateBootstrapped(Green.Id, At(3)));
        Assert.Equal(HistoryRelation.LocalIsYounger, Compare(Of(blue, 0), Of(Green.WithFirstWrite(At(8)), 1)));
        Assert.Equal(HistoryRelation.LocalIsOlder, Compare(Of(blue, 0), Of(later.WithFirstWrite(At(8)), 1)));
    }

    [Fact]
    public void Without_writes_the_history_with_a_quorum_remains() => Assert.Equal(
        HistoryRelation.LocalLoses, Compare(Of(Blue, 0) with { HasWrites = false }, Of(Green, 1) with { HasWrites = false, IsEmptyWithQuorum = true }));

    [Fact]
    public void A_member_that_missed_the_resolution_cannot_bring_the_fence_back()
    {
        var (fenced, kept) = (Green.WithFence(Blue.Id), Green.WithFence(Blue.Id).ConfirmAndSupersede([Blue.Id]));
        Assert.Equal(Blue.Id, Green.Merge(fenced).FencedBy);
        Assert.Same(kept, kept.Merge(fenced));
        Assert.Null(fenced.Merge(kept).FencedBy);
    }

    [Fact]
    public void Claims_round_trip_and_malformed_ones_are_rejected_without_an_exception()
    {
        var random = new Random(1);
        foreach (var bytes in All.Select(static claim => claim.Encode()))
        {
            Assert.Equal(bytes, HistoryClaim.Decode([.. bytes, 7])?.Encode());
            Assert.Null(HistoryClaim.Decode(bytes.AsSpan(0, random.Next(bytes.Length))));
            for (var i = 0; i < 160; i++)
            {
                byte[] mutated = [.. bytes];
                mutated[random.Next(bytes.Length)] = (byte)random.Next(256);
                if (HistoryClaim.Decode(mutated) is { } claim)
                    Assert.NotEmpty(claim.Encode());
            }
        }
    }

    private static DateTimeOffset At(int second) => DateTimeOffset.UnixEpoch.AddSeconds(second);

    private static HistoryClaim Of(GroupHistory? history, int voter) => new(history, null, HasWrites: true, IsEmptyWithQuorum: false, Term.One, [Members[voter]]);

    private static HistoryRelation Compare(HistoryClaim own, HistoryClaim other) => HistoryRule.Compare(own, Members[0], other, Members[3]);
}
