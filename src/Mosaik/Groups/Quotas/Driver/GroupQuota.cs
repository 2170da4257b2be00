using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Quotas.Driver;

/// <summary>
/// Records one group's memory and disk usage in the node's budget, and suspends the group on this node if the group's data does not fit
/// within the node's quotas. The methods in this file run on the group's event loop.
/// </summary>
/// <param name="context">The group's context.</param>
/// <param name="machine">
/// Reports the size of the state. Null for an application-defined state machine, in which case only the log is counted.
/// </param>
internal sealed partial class GroupQuota(GroupContext context, ILargeState? machine)
{
    private long _state, _history, _stored, _incoming, _removed, _snapshotState;
    private volatile MemberUsage[] _members = [];
    private volatile GroupSuspension? _tooSmall;
    private volatile bool _isLoading = true;
    private MemberUsage? _sizeSource;
    private PeerId? _leader;
    private bool _isOnline, _isLearner, _isUnloaded;

    public GroupSize Size => new(GroupSize.KeyOf(context.GroupId), Volatile.Read(ref _state), Volatile.Read(ref _stored));

    /// <summary>Whether the group is loading or fetching state that is not included in the budget yet.</summary>
    public bool IsLoading => _isLoading;

    public bool IsTooSmall => _tooSmall is not null;

    private NodeBudget Budget => context.Node.Budget;

    private bool IsStored => context.Options.IsStored != false;

    /// <summary>
    /// Records the current sizes. Runs at the end of each loop iteration, before completed calls release their reserved capacity.
    /// </summary>
    public void Update(RaftCore core, long logBytes, bool isCompacted, long diskBytes, bool isSavingSnapshot)
    {
        (_isOnline, _isLoading, _isLearner) = (core.Online, core.IsCatchingUp, context.RequiresQuorum && !core.IsVoter);
        (_leader, _isUnloaded) = (core.Leader, core.IsUnloaded);
        var state = (machine?.StateBytes ?? 0) + (isCompacted ? 0 : logBytes);
        if (state != _state)
            context.Metrics.RecordStateSize(state);

        // A snapshot references the state as it was when the snapshot began, so removed items stay on the heap until it is saved.
        _snapshotState = isSavingSnapshot ? Math.Max(_snapshotState, state) : state;
        Budget.Removed.Set(ref _removed, isSavingSnapshot ? Math.Min(_snapshotState, _removed + Math.Max(0, _state - state)) : 0);

        // A group that uses no quorum cannot trim its retained log to free memory, because the log is needed to merge data after a
        // partition.
        var history = (machine?.TombstoneBytes ?? 0) + (isCompacted && !context.RequiresQuorum ? logBytes : 0);

        // Estimate the snapshot size as the smaller of two upper bounds. The heap size is too high when items are small, and the journal
        // size is too high when items have been overwritten.
        Record(state, history, Math.Min(state, diskBytes));
    }

    /// <summary>Removes a group that has stopped from the budget.</summary>
    public void Close()
    {
        Record(0, 0, 0);
        Budget.Removed.Set(ref _removed, 0);
        Budget.Incoming.Set(ref _incoming, 0);
    }

    /// <summary>Returns the reason why this replica must not fetch the group's state, or null if the state fits.</summary>
    /// <remarks>
    /// A voter that already has the state is never suspended, even if it exceeds its quota, because the quorum may depend on that voter.
    /// </remarks>
    public GroupSuspension? CheckCapacity(ReadOnlySpan<BondConnection> bonds)
    {
        Refresh(bonds);
        var size = _sizeSource?.Size ?? default;
        var mustFetch = !_isOnline && QuotaRules.IsFarBehind(_state, size.Memory);

        // Writers ignore a learner's quota, so a learner is also suspended when the group grows beyond that quota. A voter that has
        // unloaded its state to receive a snapshot is not suspended: it already held the state, and only appears to be far behind.
        var cause = (mustFetch && !_isUnloaded) || _isLearner ? FindShortage(size) : null;
        Budget.Incoming.Set(ref _incoming, mustFetch && cause is null ? size.Memory - _state : 0);
        return _tooSmall = cause is null ? null : _tooSmall ?? new(SuspensionKind.Rejoining, cause) { LacksState = true };
    }

    private string? FindShortage(GroupSize size)
    {
        // Do not suspend a small group, because that would save very little memory.
        var memory = Budget.State.Bytes - _state + Budget.Incoming.Bytes - _incoming + size.Memory;
        if (size.Memory > Budget.MemoryQuota / 16 && !QuotaRules.Fits(memory, Budget.MemoryQuota))
            return Describe("memory", memory, Budget.MemoryQuota, "raise its memory limit or Mosaik:MemoryQuota");

        // A replica can operate if its disk fits two snapshots. The disk quota then prevents further growth.
        var (disk, limit) = (2 * (Budget.Stored.Bytes - _stored + size.Stored), Budget.Disk.Limit);
        return IsStored && size.Stored > limit / 64 && disk > limit ? Describe("disk", disk, limit, "enlarge its volume or Mosaik:DiskQuota") : null;

        static string Describe(string resource, long needed, long quota, string fix) =>
            $"this replica is too small: the data needs {Usage.TextOf(needed)}, and its {resource} quota is {Usage.TextOf(quota)}; {fix}, or remove data";
    }

    private void Refresh(ReadOnlySpan<BondConnection> bonds)
    {
        var known = _members;
        var isSame = bonds.Length == known.Length;
        for (var i = 0; isSame && i < bonds.Length; i++)
            isSame = ReferenceEquals(bonds[i].Peer, known[i].Entry) && MayVote(bonds[i]) == known[i].MayVote;
        if (!isSame)
            _members = [.. bonds.ToArray().Select(bond => MemberUsage.Of(bond.Peer, context.GroupId) with { MayVote = MayVote(bond), Name = bond.Extension?.Profile.Name })];

        // Use only the size that the leader reports, because a stale member may still hold removed data. A suspended replica has no
        // connections to members, so it reads the last known leader's reports from the discovery catalog.
        if (_tooSmall is null)
            _sizeSource = FindLeader();
        else if (_sizeSource is null || !context.Discovery.Driver.State.Signed.TryGetValue(_sizeSource.Entry.Id, out var entry))
            _sizeSource = null;
        else if (entry.Version.IsNewerThan(_sizeSource.Entry.Version))
            _sizeSource = MemberUsage.Of(entry, context.GroupId);
    }

    private MemberUsage? FindLeader()
    {
        foreach (var member in _members)
        {
            if (member.Entry.Id == _leader)
                return member;
        }

        return null;
    }

    private bool MayVote(BondConnection bond) => !context.RequiresQuorum || bond.Extension?.Role == GroupRole.Voter;

    private void Record(long state, long history, long stored)
    {
        Budget.State.Set(ref _state, state);
        Budget.History.Set(ref _history, history);
        Budget.Stored.Set(ref _stored, stored);
    }
}
