using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Reporting;

namespace Mosaik.Collections;

/// <summary>The awaitable conditions of a collection, as in <c>await prices.When.Online()</c>.</summary>
public sealed class CollectionWhen
{
    private readonly CollectionInstance _firstInstance;
    private readonly CollectionView? _view;

    internal CollectionWhen(CollectionInstance instance, CollectionView? view) => (_firstInstance, _view) = (instance, view);

    private CollectionInstance Instance => _firstInstance.Latest;

    private CollectionView View => _view ?? Instance.View;

    /// <summary>
    /// Returns a condition that is met while the collection accepts writes: this node is the leader, or has caught up
    /// with the leader, and the collection's migration, if it has one, is complete.
    /// </summary>
    /// <returns>The condition.</returns>
    public CollectionCondition Online() => View.MigrationGate is not null
        ? CreateCondition(s => s.IsOnline && View.IsReady)
        : new(FromGroup(static when => when.Online()), Instance.StoreId);

    /// <summary>
    /// Returns a condition that is met while there is no leader, this node is catching up or a migration is incomplete, and after the
    /// collection is closed.
    /// </summary>
    /// <returns>The condition.</returns>
    public CollectionCondition Offline() => CreateCondition(s => !s.IsOnline || !View.IsReady);

    /// <summary>
    /// Returns a condition that is met when the revision differs from the revision at the time of this call.
    /// </summary>
    /// <returns>The condition.</returns>
    public CollectionCondition Updated()
    {
        // Compare identities instead of revisions, because the state that is installed after a partition heals can have the same revision
        // as the old state. The condition is re-evaluated on each status update, and a new state is always published before that update.
        var initialIdentity = View.PublishedState.Identity;
        return CreateCondition(_ => !ReferenceEquals(View.PublishedState.Identity, initialIdentity) && !View.IsMigrating);
    }

    /// <summary>
    /// Returns a condition that is met when this node's state has reached a revision. Use it to read a write that was
    /// made on another node.
    /// </summary>
    /// <param name="revision">The revision that a write returned, on any node.</param>
    /// <returns>The condition.</returns>
    public CollectionCondition Reaches(Revision revision) => CreateCondition(s => GetRevision(s) >= revision.Value && !View.IsMigrating);

    /// <summary>
    /// Returns a condition that is met while this node's tickets satisfy the collection's validators. It is always met
    /// if the collection requires no tickets.
    /// </summary>
    /// <returns>The condition.</returns>
    public CollectionCondition Authorized() => new(FromGroup(static when => when.Authorized()), Instance.StoreId);

    /// <summary>Returns a condition of the collection's group. A reader's condition follows the reader when it moves to its writers' group.</summary>
    internal GroupCondition FromGroup(Func<GroupWhen, GroupCondition> select) =>
        _firstInstance.FollowsWriters ? GroupCondition.Follow(() => Instance.Group.When, select) : select(Instance.Group.When);

    // An ordinary collection's revision is the commit index. A type with its own state machine, such as a table, publishes its revision.
    private ulong GetRevision(GroupStatus status) =>
        Instance.CustomStateMachine is null ? status.Committed.Index.Value : Instance.PublishedState.Revision;

    private CollectionCondition CreateCondition(Func<GroupStatus, bool> predicate) =>
        new(FromGroup(when => GroupCondition.Create(when.Status, predicate)), Instance.StoreId);
}
