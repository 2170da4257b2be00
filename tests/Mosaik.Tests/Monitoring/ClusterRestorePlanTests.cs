using Mosaik.Groups.Protocol.Histories;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Tests.Monitoring;

/// <summary>The plan of <c>mosaik backup restore</c>, and the holds that record its progress.</summary>
public sealed class ClusterRestorePlanTests
{
    private const MemberReportFlags Leader = MemberReportFlags.HasData | MemberReportFlags.IsLeader;

    private static readonly DateTimeOffset Time = DateTimeOffset.FromUnixTimeMilliseconds(5);
    private static readonly GroupHistory Plain = new(UniqueId.From("blue"), UniqueId.From("blue"), 1, 1), Held = Plain.WithHold(new(HoldState.Restored, 7, 5));

    [Fact]
    public void The_barrier_needs_several_groups()
    {
        Assert.True(Plan(Time, Report("a", Plain), Report("b", Plain)).HasBarrier);
        Assert.False(Plan(Time, Report("a", Plain)).HasBarrier);
    }

    [Fact]
    public void A_partly_released_restore_can_only_be_completed()
    {
        MemberReport[] reports = [Report("a", Held.WithoutHold(7)), Report("b", Held)];
        Assert.True(Plan(Time, reports) is { Loads: [], Refusal: null, RestoreId: 7 });
        Assert.NotNull(Plan(null, reports).Refusal);
    }

    [Fact]
    public void An_earlier_restore_to_the_same_time_does_not_count_as_progress()
    {
        var earlier = Report("a", Held.WithoutHold(7));
        Assert.Single(Plan(Time, earlier).Loads);
        Assert.Equal(2, Plan(Time, earlier, Report("b", Plain.WithHold(new(HoldState.Original, 9, 5)))).Loads.Count);
    }

    [Fact]
    public void A_snapshot_that_cannot_fit_is_refused_unless_another_group_may_make_room()
    {
        var plan = Plan(Time, Report("a", Plain), Report("b", Plain));
        var growing = plan.Steps[0] with { Size = new(SnapshotBytes: 22, TotalBytes: 22, CurrentBytes: 0, MaxBytes: 14) };
        var shrinking = plan.Steps[1] with { Size = new(SnapshotBytes: 0, TotalBytes: 0, CurrentBytes: 22, MaxBytes: 36) };
        Assert.NotNull(plan.WithSteps([growing]).Refusal);
        plan = plan.WithSteps([growing, shrinking]);
        Assert.Equal((null, 1, shrinking), (plan.Refusal, plan.Concurrency, plan.Loads[0]));
    }

    [Fact]
    public void Members_converge_on_the_latest_hold()
    {
        var released = Held.WithoutHold(7);
        Assert.Same(Held, Held.WithoutHold(8));
        Assert.Same(Held, Held.Merge(Plain));
        Assert.Same(released, released.Merge(Held));
        Assert.Equal(released.Hold, Held.Merge(released).Hold);
        Assert.Equal(released.Hold, GroupHistory.Decode(released.Encode())?.Hold);
    }

    [Fact]
    public void A_plan_is_read_only_with_its_sizes()
    {
        Assert.Null(ClusterReply.Decode([4, 5, 0]));
        var plan = new ClusterReply.RestorePlan(5, null) { Note = "note", LastIndex = new(3), Size = new(1, 2, 3, 4), DiscardsOutboxJobs = true };
        Assert.Equal(plan, ClusterReply.Decode(plan.Encode()));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void One_side_of_an_outbox_is_restored_only_on_request(bool ignoresOutbox)
    {
        MemberReport[] members = [Report("a", Plain) with { Flags = Leader | MemberReportFlags.UsesOutbox }];
        var plan = ClusterRestorePlan.Create([members], Time, isAll: false) with { IgnoresOutbox = ignoresOutbox };
        var (step, answer) = (plan.PlanGroup(members), new ClusterReply.RestorePlan(5, null));
        Assert.Equal(!ignoresOutbox, plan.ChecksOutbox(step));
        Assert.Equal(RestoreStepKind.Load, plan.ApplyAnswer(step, answer, null).Kind);
        Assert.Equal(RestoreStepKind.Refuse, plan.ApplyAnswer(step, answer with { DiscardsOutboxJobs = true }, null).Kind);
    }

    private static MemberReport Report(string group, GroupHistory history) =>
        new(SecretKey.FromText("node").PeerId, group, Leader | MemberReportFlags.SupportsHolds) { History = history };

    private static ClusterRestorePlan Plan(DateTimeOffset? time, params MemberReport[] leaders)
    {
        var groups = leaders.Chunk(1).ToList();
        var plan = ClusterRestorePlan.Create(groups, time, isAll: true);
        return plan.WithSteps(groups.ConvertAll(plan.PlanGroup));
    }
}
