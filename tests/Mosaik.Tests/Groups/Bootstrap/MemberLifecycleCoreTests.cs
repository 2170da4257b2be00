using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Lifecycle;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Bootstrap;

/// <summary>The phases of a group's local member, event by event.</summary>
public sealed class MemberLifecycleCoreTests
{
    private static readonly GroupSuspension Conflict = new(SuspensionKind.DefinitionConflict, "it exists with another format");
    private static readonly RaftStatus Online = new() { State = RaftState.Running, IsOnline = true };

    private readonly MemberLifecycleCore _core = new();
    private readonly HistoryDiscard _discard = new(default, UniqueId.From("old"), HasWrites: true, AwaitsData: true);

    [Fact]
    public void A_member_joins_serves_is_suspended_and_leaves()
    {
        _core.OnStarting(isRejoinDue: true);
        Assert.Equal(MemberPhase.Joining, _core.Phase);
        Assert.True(EndStep().IsOnline);
        Assert.Equal(MemberPhase.Serving, _core.Phase);

        _core.SetSuspension(Conflict);
        var status = EndStep();
        Assert.Equal((MemberPhase.Suspended, true, false, Conflict), (_core.Phase, _core.IsDisconnected, status.IsOnline, status.Suspension));

        _core.SetSuspension(null);
        _core.OnLeaving();
        Assert.Equal((MemberPhase.Leaving, false), (_core.Phase, _core.IsDisconnected));
    }

    [Fact]
    public void A_conflict_takes_precedence_over_a_restore_and_a_full_disk()
    {
        Assert.Equal(Conflict, _core.FindSuspension(Conflict, isRestoring: true, GroupSuspension.FullDisk));
        Assert.Equal(GroupSuspension.Restoring, _core.FindSuspension(conflict: null, isRestoring: true, GroupSuspension.FullDisk));
        Assert.Null(_core.FindSuspension(conflict: null, isRestoring: false, outage: null));
    }

    [Fact]
    public void A_member_with_a_full_disk_restarts_only_when_its_rejoin_is_due()
    {
        _core.OnDiskFull();
        _core.SetSuspension(_core.FindSuspension(conflict: null, isRestoring: false, outage: null));
        _core.RestartIfRecovered(isRejoinDue: false, canOpenJournal: true);
        Assert.Equal((MemberPhase.Suspended, false), (_core.Phase, _core.MayOpenJournal));

        _core.RestartIfRecovered(isRejoinDue: true, canOpenJournal: true);
        Assert.Equal(MemberPhase.Restarting, _core.Phase);
        _core.OnStarting(isRejoinDue: true);
        Assert.True(_core.MayOpenJournal);
    }

    [Fact]
    public void A_leaving_member_restarts_only_to_discard_its_history()
    {
        _core.OnLeaving();
        _core.RequestRestart();
        _core.RestartIfRecovered(isRejoinDue: true, canOpenJournal: true);
        Assert.Equal(MemberPhase.Leaving, _core.Phase);
        Assert.True(_core.TryDiscardHistory(_discard, isRequestedLocally: false));
        Assert.Equal((MemberPhase.Restarting, false), (_core.Phase, _core.AwaitsRejoin));
    }

    [Fact]
    public void A_discarded_history_is_archived_once_and_hides_the_state_until_the_next_member_is_online()
    {
        Assert.True(_core.TryDiscardHistory(_discard, isRequestedLocally: true));
        Assert.False(_core.TryDiscardHistory(_discard, isRequestedLocally: true));
        Assert.True(EndStep().Suspension?.LacksState); // the old member still reports that it is online

        _core.OnStarting(isRejoinDue: false);
        Assert.Equal((_discard, true), (_core.UnarchivedHistory, _core.AwaitsOtherHistory));
        _core.OnJournalOpened();
        Assert.Null(_core.UnarchivedHistory);
        Assert.True(EndStep(Online with { IsOnline = false }).Suspension?.LacksState);
        Assert.Null(EndStep().Suspension);
        Assert.False(_core.AwaitsOtherHistory);
    }

    private RaftStatus EndStep(RaftStatus? status = null) => _core.EndStep(status ?? Online, isUnloaded: false, bootstrap: default);
}
