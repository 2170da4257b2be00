using Mosaik.Groups.Driver.Reporting;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The awaitable conditions of a group, as in <c>await group.When.Online()</c>. When the group stops, <see cref="Offline"/> is met and all
/// other waits fail with <see cref="GroupTerminatedException"/>.
/// </summary>
/// <remarks>
/// If this node must roll back committed entries but cannot rebuild its state machine, it has diverged, and stays offline. Waits for
/// conditions that it can no longer reach, such as <see cref="Online"/>, then fail with <see cref="GroupDivergedException"/>.
/// </remarks>
public sealed class GroupWhen
{
    private readonly GroupId _group;

    internal GroupWhen(GroupId group, ObservedValue<GroupStatus> status) => (_group, Status) = (group, status);

    /// <summary>The observed status, from which collections build their own conditions.</summary>
    internal ObservedValue<GroupStatus> Status { get; }

    /// <summary>Set for a client of a work queue, which knows only whether it is online. Its other conditions would never be met.</summary>
    internal Func<Exception>? CreateNoReplicaException { get; init; }

    /// <summary>For a client, returns the error with which all members have refused it, or null.</summary>
    internal Func<GroupStatus, Exception?>? GetRefusal { get; init; }

    private GroupWhen Member => CreateNoReplicaException is null ? this : throw CreateNoReplicaException();

    /// <summary>Returns a condition that is met while a leader is known, and yields the leader's id.</summary>
    /// <returns>The condition.</returns>
    public GroupCondition<PeerId> LeaderElected() =>
        GroupCondition<PeerId>.Create(Member.Status, static s => s.Leader is not null, static s => s.Leader!.Value); // not null by the predicate

    /// <summary>
    /// Returns a condition that is met when a leader other than the current one becomes known, and yields the new
    /// leader's id. It is never met immediately.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition<PeerId> LeaderChanged()
    {
        var initialStatus = Member.Status.Current;
        return GroupCondition<PeerId>.Create(
            Status,
            s => initialStatus.Leader is null
                ? s.ElectionCount > initialStatus.ElectionCount // without a current leader, any elected leader is a change
                : s.LeaderChangeCount > initialStatus.LeaderChangeCount,
            static s => s.LastLeader!.Value); // the predicate implies that a leader was elected
    }

    /// <summary>Returns a condition that is met while the given node is the leader.</summary>
    /// <param name="peer">The node.</param>
    /// <returns>The condition.</returns>
    public GroupCondition LeaderIs(PeerId peer) => Member.CreateCondition(s => s.Leader == peer);

    /// <summary>
    /// Returns a condition that is met while this node is the leader. A new leader meets it only when it has applied every command that
    /// was committed before its election, so its local state is current.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition IsLeader() => Member.CreateConditionFailingOnDivergence(static s => s.IsLeader);

    /// <summary>
    /// Returns a condition that is met while this node is not the leader, even if there is no leader.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition IsFollower() => CreateCondition(static s => !s.IsLeader && s.State != GroupState.Terminated);

    /// <summary>
    /// Returns a condition that is met while this node is the leader, or follows a leader and has verified its log
    /// against the leader's.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition Online() => CreateConditionFailingOnDivergence(static s => s.IsOnline);

    /// <summary>
    /// Returns a condition that is met once each time this node comes online. The first wait completes immediately if
    /// the node is online. Each later wait completes when the node has come online again, even if it has since gone
    /// offline.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition CameOnline() => GroupCondition.CreateRecurring(
        Status, static s => s.OnlineTransitionCount, Status.Current.IsOnline, GetDivergenceError);

    /// <summary>Returns a condition that is met while this node is not online in the group.</summary>
    /// <returns>The condition.</returns>
    public GroupCondition Offline() => CreateCondition(static s => !s.IsOnline);

    /// <summary>
    /// Returns a condition that is met while this node's tickets satisfy the group's validators. It is always met if
    /// the group requires no tickets.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition Authorized() => Member.CreateCondition(static s => s.IsAuthorized && s.State != GroupState.Terminated);

    /// <summary>
    /// Returns a condition that is met while this node is online and all voters of the last committed voter set (the roster) are present,
    /// so that a rolling restart can stop the next process. With <see cref="Safety.Available"/> it is the same as <see cref="Online"/>.
    /// </summary>
    /// <returns>The condition.</returns>
    public GroupCondition RosterComplete() => Member.CreateConditionFailingOnDivergence(static s => s.IsVoterSetComplete);

    /// <summary>Returns a watcher for changes of the commit index after this call.</summary>
    /// <returns>The watcher.</returns>
    public PositionWatcher Committed() => new(
        Member.Status, static s => s.Committed.Index, static s => s.CommitChangeCount, static s => s.CommitRollbackCount, GetDivergenceError);

    /// <summary>Returns a watcher for changes of the last index of this node's log after this call.</summary>
    /// <returns>The watcher.</returns>
    public PositionWatcher Log() => new(
        Member.Status, static s => s.LogPosition.Index, static s => s.LogChangeCount, static s => s.LogRollbackCount, GetDivergenceError);

    private GroupCondition CreateCondition(Func<GroupStatus, bool> predicate) => GroupCondition.Create(Status, predicate);

    private GroupCondition CreateConditionFailingOnDivergence(Func<GroupStatus, bool> predicate) =>
        GroupCondition.Create(Status, predicate, GetRefusal ?? GetDivergenceError);

    private GroupDivergedException? GetDivergenceError(GroupStatus status) =>
        status.State == GroupState.Diverged ? new GroupDivergedException(_group, status.Core.DivergedAt ?? status.Committed) : null;
}
