using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Tests.Backups;

/// <summary>The rules of a restore's plan that the simulated scripts do not reach.</summary>
public sealed class RestorePlanCoreTests
{
    private static readonly GroupHistory Blue = new(UniqueId.From("blue"), UniqueId.From("blue"), 1, 1);
    private static readonly GroupHistory Green = Blue with { Id = UniqueId.From("green"), StartedAt = 2, SupersededIds = [Blue.Id], IsUnconfirmedRestore = true };

    [Fact]
    public void A_later_feature_level_is_refused() =>
        Assert.Contains("feature level", RestorePlanCore.Decide(new RestoreFacts(CreatePoint(Blue), null, MaxFeatureLevel: 1)).Reason, StringComparison.Ordinal);

    [Fact]
    public void A_gap_is_refused_only_if_the_operator_has_named_a_time()
    {
        var facts = new RestoreFacts(CreatePoint(Blue) with { PrecedesGap = true }, null, 2);
        Assert.True(RestorePlanCore.Decide(facts) is (RestoreAction.Load, not null));
        Assert.Equal(RestoreAction.Refuse, RestorePlanCore.Decide(facts with { RequestedTime = 9 }).Action);
    }

    [Theory, InlineData(3, 9, true), InlineData(3, 10, false), InlineData(2, 50, true), InlineData(4, 11, false)]
    public void A_survivor_is_compared_with_the_backup_as_in_an_election(ulong term, ulong index, bool loads)
    {
        var facts = new RestoreFacts(CreatePoint(Blue), null, 2) { Survivor = new(Blue, At(term, index), At(3, 10)) };
        Assert.Equal(loads ? RestoreAction.Load : RestoreAction.KeepSurvivor, RestorePlanCore.Decide(facts).Action);
        Assert.Equal(loads, RestorePlanCore.Decide(facts with { Writer = WriterActivity.Live }).Action == RestoreAction.Refuse);
    }

    [Fact]
    public void A_later_history_wins_over_a_longer_log_until_an_operator_discards_it()
    {
        var point = CreatePoint(Blue, Green);
        Assert.Equal(RestoreAction.Load, RestorePlanCore.Decide(new(point, null, 2) { Survivor = new(Blue, At(9, 99), At(3, 10)) }).Action);
        Assert.False(RestorePlanCore.IsReplaced(point.Index, Green));
        Assert.False(RestorePlanCore.IsReplaced(point.Index, Blue.ConfirmAndSupersede([Green.Id])));
    }

    [Fact]
    public void The_fields_of_a_restore_commit_follow_those_of_earlier_releases()
    {
        var epoch = CreatePoint(Blue).Index.Epochs[0].Record;
        Assert.Equal([.. epoch.Encode(), 1], (epoch with { AwaitsCommit = true }).Encode());
        Assert.Equal((false, true), (EpochRecord.Decode(epoch.Encode())?.AwaitsCommit, EpochRecord.Decode([.. epoch.Encode(), 1])?.AwaitsCommit));

        var (owner, digest) = (new BackupOwner(UniqueId.From("backup"), UniqueId.From("shop"), 1, [Guid.AllBitsSet]), UniqueId.From("digest"));
        Assert.Equal([.. owner.Encode(), .. digest.ToByteArray()], (owner with { RestoreDigest = digest }).Encode());
        Assert.Null(Assert.IsType<BackupOwner>(BackupOwner.Decode(owner.Encode())).RestoreDigest);
        Assert.Equal(digest, BackupOwner.Decode([.. owner.Encode(), .. digest.ToByteArray()])?.RestoreDigest);
    }

    [Fact]
    public void A_commit_covers_the_histories_that_it_lists_and_the_epochs_of_earlier_releases()
    {
        var (listed, other) = (CreatePoint(Blue).Index.Epochs[0].Record with { AwaitsCommit = true }, CreatePoint(Green).Index.Epochs[0].Record with { AwaitsCommit = true });
        Assert.Equal([.. listed.Encode(), 1], (listed with { MustBeListed = true }).Encode());
        (listed, var unlisted) = (Assert.IsType<EpochRecord>(EpochRecord.Decode([.. listed.Encode(), 1])), other with { MustBeListed = true });

        Assert.Equal([5, 2, 8, 6], new RestoreCommit(5, [8, 6]).Encode());
        var commit = Assert.IsType<RestoreCommit>(RestoreCommit.Decode(new RestoreCommit(5, [8, RestoreCommit.GetId(Blue.Id)]).Encode()));
        Assert.Equal((true, true, false, true), (listed.MustBeListed, commit.Covers(listed), commit.Covers(unlisted), commit.Covers(other)));
        Assert.True(RestoreCommit.Decode([5])?.Covers(unlisted));
        Assert.Null(RestoreCommit.Decode([5, 2, 8]));
    }

    [Fact]
    public void An_epoch_of_an_earlier_release_fences_only_a_new_conflict_and_lifts_no_fence()
    {
        var index = CreatePoint(Blue, Green).Index;
        var bytes = index.Epochs[1].Record.Encode();
        Assert.True(EpochRecord.Decode(bytes)?.FencesPredecessors);
        Assert.True(RestorePlanCore.MustFence(index, Blue));

        index.Epochs[1] = index.Epochs[1] with { Record = Assert.IsType<EpochRecord>(EpochRecord.Decode(bytes.AsSpan()[..^1])) };
        Assert.False(RestorePlanCore.MustFence(index, Blue));
        Assert.True(RestorePlanCore.MustFence(index, Blue, wasCurrent: true));
        Assert.False(RestorePlanCore.MustFence(index, Green, wasCurrent: true));
        Assert.True(RestorePlanCore.MustFence(index, Blue.WithHold(new(HoldState.Replaced, 0, 0))));
    }

    private static LogCursor At(ulong term, ulong index) => new(new Term(term), new LogIndex(index));

    private static RestorePoint CreatePoint(params GroupHistory[] histories)
    {
        var index = new BackupIndex("g", []);
        foreach (var history in histories)
            index.AddEpoch((ulong)index.Epochs.Count + 1, new EpochRecord(history, 1, "stock", "map", UniqueId.Zero));
        var manifest = new SnapshotManifest(new Term(3), FeatureLevel: 2, IsSealed: false, ContainsLogEntries: false, "", 0);
        return new RestorePoint(index, index.Epochs[^1], 5) { Snapshot = (new SnapshotName(index.Epochs[^1].Name, 10, 5, 0), manifest) };
    }
}
