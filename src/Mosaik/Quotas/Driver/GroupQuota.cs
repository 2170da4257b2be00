using System.Collections.Immutable;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Meshing;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>
/// Records one group's memory and disk usage in the node's budget, which sums the usage of all groups on the node.
/// </summary>
/// <remarks>
/// Members gossip their usage, so a joining member learns the size of the state from the leader. If the state would exceed this node's
/// quotas, the group is suspended on this node: it disconnects from the other members, and rejoins once the state fits.
/// The methods in this file run on the group's event loop.
/// </remarks>
/// <param name="context">The group's context.</param>
/// <param name="budget">The budget that all groups of the node share.</param>
/// <param name="machine">
/// The state machine. If it reports no size, as one with handwritten snapshots does not, only the log is counted.
/// </param>
internal sealed partial class GroupQuota(GroupContext context, NodeBudget budget, IRaftMachine machine) : IGroupQuota
{
    // This group's contributions to the counters of the node's budget. Each counter's Set method updates both the field and the total.
    private long _stateBytes;
    private long _historyBytes; // tombstones, and log entries that are kept for merging after a partition
    private long _snapshotBytes; // the estimated size of a snapshot on disk
    private long _incomingBytes; // state that is still to be fetched from other members
    private long _removedBytes; // removed items that an unfinished snapshot keeps on the heap
    private long _initialStateBytes, _initialSnapshotBytes; // the sizes before the first write, reduced by later removals

    private long _peakStateBytesDuringSnapshot;
    private volatile MemberUsage[] _members = [];
    private volatile GroupSuspension? _suspension;
    private volatile bool _isLoading = true;
    private (int BondCount, ImmutableArray<ListedMember> IndirectMembers, ImmutableSortedDictionary<PeerId, SignedPeerEntry>? Catalog) _memberSources;
    private MemberUsage? _leaderUsage;
    private PeerId? _leader;
    private bool _isOnline, _isLearner, _hasSettled, _haveVotersChanged;
    private bool _hasFreedStateForSnapshot; // the state machine has discarded its data to free memory for an incoming snapshot

    public GroupSize Size => new(GroupSize.GetKey(context.GroupId), Volatile.Read(ref _stateBytes), Volatile.Read(ref _snapshotBytes));

    /// <summary>Whether the group is loading or fetching state that is not included in the budget yet.</summary>
    public bool IsLoading => _isLoading;

    public bool IsSuspended => _suspension is not null;

    private NodeBudget Budget => budget;

    private bool IsStoredOnDisk => context.Options.IsStored ?? true;

    public void Update(RaftCore core, long logBytes, bool isCompactionEnabled, long diskBytes, bool isSavingSnapshot)
    {
        _isOnline = core.IsOnline;
        _isLoading = core.IsCatchingUp;
        _isLearner = context.RequiresQuorum && !core.CanVote;
        _leader = core.Leader;
        _haveVotersChanged |= !ReferenceEquals(_voters, core.Voters);
        _voters = core.Voters;
        _isDurableVoter = context.RequiresQuorum && core.IsCommittedVoter && context.StartId is not null;
        _hasFreedStateForSnapshot = core.IsUnloaded;
        var stateBytes = (machine.StateBytes ?? 0) + (isCompactionEnabled ? 0 : logBytes); // a log that is never compacted counts as state
        if (stateBytes != _stateBytes)
            context.Metrics.RecordStateSize(stateBytes);

        // A snapshot references the state as it was when the snapshot began, so removed items stay on the heap until it is saved.
        // Items that were added later and removed again are not referenced, so the sum of all removals is capped at the peak state size.
        _peakStateBytesDuringSnapshot = isSavingSnapshot ? Math.Max(_peakStateBytesDuringSnapshot, stateBytes) : stateBytes;
        var removedBytes = _removedBytes + Math.Max(0, _stateBytes - stateBytes);
        Budget.RemovedItems.Set(ref _removedBytes, isSavingSnapshot ? Math.Min(_peakStateBytesDuringSnapshot, removedBytes) : 0);

        // A group that uses no quorum cannot trim its retained log to free memory, because the log is needed to merge data after a
        // partition.
        var historyBytes = (machine.BuiltIn?.TombstoneBytes ?? 0) + (isCompactionEnabled && !context.RequiresQuorum ? logBytes : 0);

        // Estimate the snapshot size as the smaller of two upper bounds. stateBytes is too high when items are small, because it includes
        // heap overhead. diskBytes is too high when items have been overwritten, because it includes the log.
        RecordSizes(stateBytes, historyBytes, Math.Min(stateBytes, diskBytes));
        _hasSettled = _hasSettled || core.Status.IsSettled;
    }

    public void Close()
    {
        RecordSizes(stateBytes: 0, historyBytes: 0, snapshotBytes: 0);
        Budget.RemovedItems.Set(ref _removedBytes, 0);
        Budget.IncomingState.Set(ref _incomingBytes, 0);
    }

    public GroupSuspension? CheckCapacity(ReadOnlySpan<BondConnection> bonds, ImmutableArray<ListedMember> indirectMembers)
    {
        RefreshMembers(bonds, indirectMembers);
        var leaderSize = _leaderUsage?.Size ?? default;
        var mustFetch = !_isOnline && QuotaRules.IsFarBehind(_stateBytes, leaderSize.Memory);

        // Only the voters' quotas limit writes, so the group can outgrow a learner at any time. A voter that has freed its state to
        // receive a snapshot is not suspended: it already held the state, and only appears to be far behind.
        var maySuspend = (mustFetch && !_hasFreedStateForSnapshot) || _isLearner;
        var shortage = maySuspend ? DescribeShortage(leaderSize) : null;
        Budget.IncomingState.Set(ref _incomingBytes, mustFetch && shortage is null ? leaderSize.Memory - _stateBytes : 0);
        if (shortage is null)
            _suspension = null;
        else
            _suspension ??= new(SuspensionKind.Rejoining, shortage) { LacksState = true };
        return _suspension;
    }

    // Describes the quota that this node would exceed if the group had the given size, or returns null.
    private string? DescribeShortage(GroupSize size)
    {
        var otherGroupsMemory = Budget.State.Bytes - _stateBytes + Budget.IncomingState.Bytes - _incomingBytes;
        var requiredMemory = otherGroupsMemory + size.Memory;
        if (size.Memory > QuotaRules.GetMaxStateBytes(Budget.MemoryQuota, otherGroupsMemory) && requiredMemory > Budget.Memory.Limit)
            return Describe("memory", requiredMemory, Budget.MemoryQuota, "raise its memory limit or Mosaik:MemoryQuota");

        var otherSnapshots = Budget.Snapshots.Bytes - _snapshotBytes;
        var diskQuota = Budget.Disk.Limit;
        if (IsStoredOnDisk && size.SnapshotBytes > QuotaRules.GetMaxSnapshotBytes(diskQuota, otherSnapshots))
            return Describe("disk", 2 * (otherSnapshots + size.SnapshotBytes), diskQuota, "enlarge its volume or Mosaik:DiskQuota");
        return null;

        static string Describe(string resource, long requiredBytes, long quota, string fix) =>
            $"this replica is too small: the data needs {Usage.FormatBytes(requiredBytes)}, "
            + $"and its {resource} quota is {Usage.FormatBytes(quota)}; {fix}, or remove data";
    }

    // Each member publishes its usage in its gossiped peer entry. The bond (connection) to the member holds that entry. Without a
    // bond, the catalog does.
    private void RefreshMembers(ReadOnlySpan<BondConnection> bonds, ImmutableArray<ListedMember> indirectMembers)
    {
        var knownMembers = _members;
        var sources = (bonds.Length, indirectMembers, indirectMembers.IsEmpty ? null : context.Discovery.Driver.State.SignedEntries);
        var isSame = sources == _memberSources && !_haveVotersChanged;
        for (var i = 0; isSame && i < bonds.Length; i++)
            isSame = ReferenceEquals(bonds[i].Peer, knownMembers[i].Entry) && CanVote(bonds[i]) == knownMembers[i].CanVote;
        if (!isSame)
        {
            _members = [.. Array.ConvertAll(bonds.ToArray(), ReadUsage), .. ReadUsages(indirectMembers)];
            (_memberSources, _haveVotersChanged) = (sources, false);
        }

        // Use only the size that the leader reports, because a stale member may still hold removed data. A suspended replica has no
        // connections to members, so it reads the last known leader's reports from the discovery catalog.
        if (_suspension is null)
            _leaderUsage = FindLeaderUsage();
        else if (_leaderUsage is null || !context.Discovery.Driver.State.SignedEntries.TryGetValue(_leaderUsage.Entry.Id, out var entry))
            _leaderUsage = null;
        else if (entry.Version.IsNewerThan(_leaderUsage.Entry.Version))
            _leaderUsage = MemberUsage.FromPeerEntry(entry, context.GroupId);
    }

    private MemberUsage ReadUsage(BondConnection bond) => MemberUsage.FromPeerEntry(bond.Peer, context.GroupId) with
    {
        CanVote = CanVote(bond),
        IsDurableVoter = bond.Extension?.StartId is not null && _voters.Contains(bond.Member), // only a member with a disk has a start id
        Name = bond.Extension?.Profile.Name,
    };

    // Every announcement in the network changes the catalog, but only one of its entries, so the other results are reused.
    private IEnumerable<MemberUsage> ReadUsages(ImmutableArray<ListedMember> indirectMembers)
    {
        var previous = indirectMembers == _memberSources.IndirectMembers ? _members[_memberSources.BondCount..] : [];
        return indirectMembers.Select((member, i) => ReadUsage(member, previous.ElementAtOrDefault(i))).OfType<MemberUsage>();
    }

    private MemberUsage? ReadUsage(ListedMember member, MemberUsage? previous) => context.NodeContext.FindPeerEntry(member.Peer) switch
    {
        null => null,
        var entry when ReferenceEquals(entry, previous?.Entry) => previous,
        var entry => MemberUsage.FromPeerEntry(entry, context.GroupId) with { CanVote = member.CanVote, Name = $"{member.Peer:N}" },
    };

    private MemberUsage? FindLeaderUsage()
    {
        foreach (var member in _members)
        {
            if (member.Entry.Id == _leader)
                return member;
        }

        return null;
    }

    // A group without a quorum has no learners. In other groups, the member states its role in the handshake's extension.
    private bool CanVote(BondConnection bond) => !context.RequiresQuorum || bond.Extension?.Role == GroupRole.Voter;

    private void RecordSizes(long stateBytes, long historyBytes, long snapshotBytes)
    {
        Budget.State.Set(ref _stateBytes, stateBytes);
        Budget.History.Set(ref _historyBytes, historyBytes);
        Budget.Snapshots.Set(ref _snapshotBytes, snapshotBytes);
        Budget.InitialState.Set(ref _initialStateBytes, _hasSettled ? Math.Min(_initialStateBytes, stateBytes) : stateBytes);
        Budget.InitialSnapshots.Set(ref _initialSnapshotBytes, _hasSettled ? Math.Min(_initialSnapshotBytes, snapshotBytes) : snapshotBytes);
    }
}
