using System.Buffers.Binary;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// Combines the plans of single groups (<see cref="RestorePlanCore"/>) into one restore of a running cluster (docs/protocol/cluster.md#the-barrier).
/// The members' holds record the progress, so the plan of an interrupted restore contains only what is left.
/// </summary>
/// <param name="Time">The time to return to, or null to undo an interrupted restore.</param>
/// <param name="IsAll">Whether the operator has selected all groups.</param>
/// <param name="Interrupted">A hold of the interrupted restore, or null if there is none.</param>
internal sealed record ClusterRestorePlan(DateTimeOffset? Time, bool IsAll, HistoryHold? Interrupted)
{
    // Small items need many times their serialized size on the heap.
    private const int MaxHeapBytesPerStoredByte = 32;

    public IReadOnlyList<RestoreStep> Steps { get; private init; } = [];

    /// <summary>The groups in the backup that no leader has opened. They are not restored.</summary>
    public IReadOnlyList<string> UnopenedGroups { get; init; } = [];

    /// <summary>Whether the operator accepts that a single group disagrees with the other side of its outbox.</summary>
    public bool IgnoresOutbox { get; init; }

    /// <summary>The groups that take part in the restore.</summary>
    public List<RestoreStep> Selected => [.. Steps.Where(static step => step.Kind is RestoreStepKind.Load or RestoreStepKind.Release)];

    /// <summary>The groups that must load a point. Groups that shrink come first, because they free space for the others.</summary>
    public List<RestoreStep> Loads =>
        [.. Steps.Where(static step => step.Kind == RestoreStepKind.Load).OrderBy(static step => step.Size.TotalBytes - step.Size.CurrentBytes)];

    /// <summary>Whether the groups are held. A single group needs no barrier.</summary>
    public bool HasBarrier => Interrupted is not null || Selected.Count > 1;

    /// <summary>The id of the holds, or 0 without a barrier. Each attempt changes the histories, so the next restore gets another id.</summary>
    public ulong RestoreId => !HasBarrier ? 0 : Interrupted?.RestoreId ?? (1 | BinaryPrimitives.ReadUInt64LittleEndian(
        UniqueId.Hash([.. Selected.SelectMany(static step => step.Member.History?.Encode() ?? []), .. BitConverter.GetBytes(Time?.UtcTicks ?? 0)]).ToByteArray()));

    /// <summary>How many groups load at a time. Near a quota, each leader's check must see the result of the previous load.</summary>
    public int Concurrency => HasBarrier && Loads is [_, ..] loads && (Time is null
        || loads.Sum(static step => (double)step.Size.TotalBytes) * MaxHeapBytesPerStoredByte > loads.Min(static step => step.Size.MaxBytes - step.Size.CurrentBytes))
        ? 1
        : ClusterRequest.MaxConcurrency;

    /// <summary>Why the plan must not run, or null.</summary>
    public string? Refusal => this switch
    {
        { Time: null, Interrupted: null } => "no restore is interrupted",
        { Selected.Count: 0 } => "no group can be restored",
        _ => Steps.Any(static step => step.Kind == RestoreStepKind.Refuse) ? "not every group can be restored" : null,
    };

    public static ClusterRestorePlan Create(IEnumerable<MemberReport[]> groups, DateTimeOffset? time, bool isAll) =>
        new(time, isAll, groups.Select(FindHold).FirstOrDefault(static hold => hold is { IsReleased: false, RestoreId: not 0 }));

    /// <summary>Whether a table uses an outbox. Otherwise the queues have only SQL outboxes, which a restore of all groups would not reconcile either.</summary>
    public static bool HasTableOutbox(IEnumerable<MemberReport[]> groups) => groups.SelectMany(static members => members)
        .Any(static member => member.HasFlag(MemberReportFlags.UsesOutbox) && !member.HasFlag(MemberReportFlags.IsQueue));

    /// <summary>Returns a group's leader. A deposed leader may still claim to lead, so this is the leader with the newest log.</summary>
    public static MemberReport? FindLeader(MemberReport[] members) =>
        MemberReport.GetMembersWithData(members).Find(static member => member.HasFlag(MemberReportFlags.IsLeader));

    public static HistoryHold? FindHold(MemberReport[] members) =>
        MemberReport.GetMembersWithData(members).Select(static member => member.History?.Hold).Aggregate((HistoryHold?)null, HistoryHold.GetLatest);

    /// <summary>Whether a group has a quorum in its restored history, and no member is left in a replaced history.</summary>
    public bool HasLeftOldHistory(MemberReport[] members) => FindLeader(members) is { } leader && !members.Any(member => leader.Supersedes(member.HistoryId))
        && Steps.All(step => step.Member.Group != leader.Group || step.Kind != RestoreStepKind.Load || leader.Supersedes(step.Member.HistoryId));

    /// <summary>Plans a group from its members' reports. The leader must still confirm a <see cref="RestoreStepKind.Load"/> to a time.</summary>
    public RestoreStep PlanGroup(MemberReport[] members)
    {
        var (step, hold) = (new RestoreStep(members, RestoreStepKind.Load, "return to the state before the restore"), FindHold(members));
        var ownHold = hold?.RestoreId == Interrupted?.RestoreId ? hold : null;
        if (members.Any(static member => member.HasFlag(MemberReportFlags.IsRestoring)))
            return step.Refuse("a member is still loading its backup; try again when 'mosaik status' shows that it has finished");
        if (Time is not { } time)
        {
            if (ownHold is null)
                return step with { Kind = RestoreStepKind.Skip, Text = "none: the interrupted restore has not changed it" };
            if (ownHold.State != HoldState.Restored)
                return step with { Kind = RestoreStepKind.Release, Text = "continue with the state before the restore" };
            if (ownHold.IsReleased)
                return step.Refuse($"it already serves the restored state, so complete the restore with --all --to {BackupLocation.FormatTime(ownHold.TargetTime)}");
        }
        else if (hold is { IsReleased: false, State: HoldState.Replaced })
            return step.Refuse("another cluster has replaced it; see 'mosaik status'");
        else if (hold is { IsReleased: false, State: HoldState.Uncommitted })
            return step.Refuse("Mosaik:RestoreFrom is still restoring it; see 'mosaik status'");
        else if (hold is { IsReleased: false } && (ownHold is null || !IsAll || hold.TargetTime != time.ToUnixTimeMilliseconds()))
            return step.Refuse($"another restore is not complete; {RestoreFindings.DescribeChoices(hold.TargetTime)}");
        else if (ownHold is { State: HoldState.Restored })
            return step with { Kind = RestoreStepKind.Release, Text = "continue with the state that the interrupted restore has loaded" };

        return FindLeader(members) switch
        {
            null => step.Refuse("it has no leader"),
            var leader when leader.HasFlag(MemberReportFlags.NeedsTicket) => step.Refuse("it admits only nodes with a ticket, so use Mosaik:RestoreFrom"),
            { DisconnectedVoters: [var voter, ..] } => step.Refuse($"its voter {voter.PeerId:N} is not connected"),
            _ => step,
        };
    }

    /// <summary>Whether the step restores only one side of an outbox, so that the leader must look for jobs in the discarded period.</summary>
    public bool ChecksOutbox(RestoreStep step) => step.Member.HasFlag(MemberReportFlags.UsesOutbox) && !IsAll && !IgnoresOutbox;

    /// <summary>Completes a step with the leader's answer.</summary>
    public RestoreStep ApplyAnswer(RestoreStep step, ClusterReply.RestorePlan? plan, string? refusal) => plan switch
    {
        null => step.Refuse(refusal ?? "its leader has sent no plan"),
        { ExclusionReason: { } reason } => step with { Kind = RestoreStepKind.Skip, Text = $"none: {reason}" },
        { DiscardsOutboxJobs: true } => step.Refuse("the discarded period has outbox jobs, so its restore would lose jobs or keep the jobs of "
            + "discarded transactions; pass --all instead, or accept that with --ignore-outbox"),

        // With --all, a group whose first backup is later must become empty. For a named group, such a time is almost always a mistake.
        { Time: 0 } when !IsAll => step.Refuse("the time precedes its first backup; check the time zone, and see 'mosaik backup list'"),
        { Time: 0 } => step with { Size = plan.Size, Text = $"remove all data, because its first backup is later{(plan.Note is null ? "" : $"; {plan.Note}")}" },
        _ => step with
        {
            Size = plan.Size,
            Text = $"restore the state of {BackupLocation.FormatTime(plan.Time)}{(plan.Note is null ? "" : $"; {plan.Note}")}"
                + (ChecksOutbox(step) ? "; the other side of its outbox is restored only with --all" : ""),
        },
    };

    /// <summary>
    /// Checks the quotas. The size of a state is known only after its log has been applied, so the plan refuses a snapshot that cannot fit even if
    /// the other groups become empty. The leader checks the exact size before it replaces the history of any other member.
    /// </summary>
    public ClusterRestorePlan WithSteps(IReadOnlyList<RestoreStep> steps)
    {
        var replacedBytes = steps.Sum(static step => (double)step.Size.CurrentBytes);
        return this with { Steps = [.. steps.Select(CheckQuota)] };

        RestoreStep CheckQuota(RestoreStep step) => step.Size switch
        {
            var size when size.SnapshotBytes > size.MaxBytes + replacedBytes - size.CurrentBytes => step.Refuse(RestorePlanCore.ExceedsQuota),
            var size when size.TotalBytes > size.MaxBytes => step with { Text = $"{step.Text}, if the loaded state fits the quotas" },
            _ => step,
        };
    }
}

/// <summary>What a restore does with one group. <c>Text</c> describes the step to the operator.</summary>
internal sealed record RestoreStep(MemberReport[] Members, RestoreStepKind Kind, string Text)
{
    public RestoreSize Size { get; init; } = RestoreSize.Unknown;

    /// <summary>The leader, or any member if the group has no leader.</summary>
    public MemberReport Member { get; } = ClusterRestorePlan.FindLeader(Members) ?? Members[0];

    public RestoreStep Refuse(string reason) => this with { Kind = RestoreStepKind.Refuse, Text = $"impossible: {reason}" };
}

/// <summary>The stored size of a point's snapshot and of the whole point, the size of the current state, and the largest state that fits.</summary>
internal sealed record RestoreSize(long SnapshotBytes, long TotalBytes, long CurrentBytes, long MaxBytes)
{
    public static RestoreSize Unknown { get; } = new(0, 0, 0, 0);
}

internal enum RestoreStepKind
{
    Load,

    /// <summary>The group already has the right state, and only waits at the barrier.</summary>
    Release,
    Skip,
    Refuse,
}
