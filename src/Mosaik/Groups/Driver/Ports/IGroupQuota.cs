using System.Collections.Immutable;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Meshing;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>One group's share of the node's memory and disk quotas. Only the group's event loop calls these methods.</summary>
internal interface IGroupQuota
{
    /// <summary>Whether this node's disk has no room for writes, while a quorum of other voters has. Thread-safe.</summary>
    bool IsDiskFullAlone { get; }

    /// <summary>Whether all groups could save a snapshot now, and still leave ample disk space for their logs.</summary>
    bool HasRoomForSnapshots { get; }

    /// <summary>
    /// Records the current sizes at the end of each loop iteration. A write reserves space in the budget while it is in flight. This method
    /// runs before completed writes release that space, so their data is counted at all times.
    /// </summary>
    void Update(RaftCore core, long logBytes, bool isCompactionEnabled, long diskBytes, bool isSavingSnapshot);

    /// <summary>Returns the reason why this replica must not fetch the group's state, or null if the state fits.</summary>
    /// <remarks>
    /// A voter that already has the state is never suspended, even if it exceeds its quota, because the quorum may depend on that voter.
    /// </remarks>
    GroupSuspension? CheckCapacity(ReadOnlySpan<BondConnection> bonds, ImmutableArray<ListedMember> indirectMembers);

    /// <summary>Returns why <see cref="CheckCapacity"/> would refuse a state of this size, in the form "cause; fix". Null if the state fits.</summary>
    string? CheckStateSize(long stateBytes, long snapshotBytes);

    /// <summary>
    /// Returns the size of the largest state that all voters would copy in place of the current state, if they hold the same groups as this
    /// node. Unlike the other methods, this method is thread-safe.
    /// </summary>
    long GetMaxRestoredBytes(bool countsOtherGroups);

    /// <summary>Returns the error for a new write if the group's waiting writes have used up the node's memory, and otherwise null. Thread-safe.</summary>
    QuotaExceededException? CheckBacklog(long waitingBytes);

    /// <summary>Removes a group that has stopped from the budget.</summary>
    void Close();
}
