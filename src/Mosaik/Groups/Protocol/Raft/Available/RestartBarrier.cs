using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Keeps a restarted member out of elections until enough of its last known peers have a bond (connection) to it again. It also keeps a
/// member with an empty log from campaigning, unless that member may bootstrap the group.
/// </summary>
/// <remarks>
/// Available mode has no fixed quorum, so a member can elect itself. A member with outdated data could start first and accept a write in a
/// higher term. That would roll back the other members' newer entries (docs/protocol/groups.md#restarting-in-available).
/// </remarks>
internal sealed class RestartBarrier(RaftSettings settings, StepContext step, BondTable bonds)
{
    private TimeSpan _deadline; // when this node stops waiting for its peers; zero if it does not wait
    private bool _hasFollowedLeader;
    private bool _mustUpdateKnownPeers; // at the next commit
    private bool _hasReportedWaiting;

    /// <summary>
    /// The peers with a data directory that were connected at the last commit, in ascending order. The list is replaced when it changes.
    /// </summary>
    public IReadOnlyList<PeerId> KnownPeers { get; private set; } = [];

    /// <summary>Whether this node still waits for a majority of its last known members. It neither campaigns nor votes meanwhile.</summary>
    public bool IsWaiting => step.Now < _deadline && !IsMajorityConnected;

    private bool IsMajorityConnected => 1 + KnownPeers.Count(bonds.Contains) > (1 + KnownPeers.Count) / 2; // the 1 is this node

    /// <summary>Whether this node may campaign with a log that ends at the given entry. The first refusal raises an event.</summary>
    public bool AllowsCampaign(LogCursor lastEntry)
    {
        var isWaiting = IsWaiting;
        var mustWaitForData = lastEntry.Index.IsZero && !settings.AllowBootstrap && !_hasFollowedLeader;
        if (!isWaiting && !mustWaitForData)
            return true;
        if (_hasReportedWaiting)
            return false;
        step.RaiseEvent(isWaiting
            ? new RaftEvent.WaitsForKnownPeers([.. KnownPeers.Where(peer => !bonds.Contains(peer))])
            : new RaftEvent.WaitsForData());
        _hasReportedWaiting = true;
        return false;
    }

    /// <summary>Starts waiting for the peers that were saved on disk before the restart. A negative timeout waits indefinitely.</summary>
    public void Restore(IReadOnlyList<PeerId> knownPeers)
    {
        KnownPeers = knownPeers;
        _deadline = settings.RejoinTimeout < TimeSpan.Zero ? TimeSpan.MaxValue : step.Now + settings.RejoinTimeout;
    }

    /// <summary>Lifts the barrier, because this node's log matches a leader's.</summary>
    public void OnLogVerified()
    {
        _deadline = TimeSpan.Zero;
        _hasFollowedLeader = true;
    }

    /// <summary>Lifts the barrier, because this node has become the leader.</summary>
    public void OnElected()
    {
        _deadline = TimeSpan.Zero;
        _mustUpdateKnownPeers = true;
    }

    /// <summary>Lifts the barrier early. Returns false unless this node has restarted, and has not led or followed since.</summary>
    public bool TryLift()
    {
        var hasRestarted = _deadline != TimeSpan.Zero;
        _deadline = TimeSpan.Zero;
        return hasRestarted;
    }

    public void OnBondsChanged() => _mustUpdateKnownPeers = true;

    /// <summary>
    /// Updates <see cref="KnownPeers"/> after a commit. A disconnect alone must not remove a peer: until this node commits without that
    /// peer, the peer has all of this node's data and possibly more.
    /// </summary>
    public void OnCommitted()
    {
        if (!_mustUpdateKnownPeers || settings.IsMajorityMode)
            return;
        _mustUpdateKnownPeers = false;

        // A peer without a disk is not worth waiting for: it is either running and will connect soon, or has lost its state.
        var connectedPeers = bonds.Where(static bond => bond.IsDurable).Select(static bond => bond.Peer).ToList();
        if (!connectedPeers.SequenceEqual(KnownPeers))
            KnownPeers = connectedPeers;
    }
}
