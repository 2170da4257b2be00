using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Finds and repairs a member whose state differs from the other members' states (docs/protocol/groups.md#verifying-the-state).
// A repair is an ordinary catch-up that insists on one member's snapshot. The log is kept, so the repaired member retracts no acknowledgement.
internal sealed partial class RaftCore
{
    private readonly StateVerifier _verifier;

    /// <inheritdoc cref="StateVerifier.IsPending"/>
    public bool IsVerificationPending => _verifier.IsPending;

    /// <inheritdoc cref="StateVerifier.Verdict"/>
    public StateVerdict? Verdict => _verifier.Verdict;

    /// <inheritdoc cref="RaftLog.RepairSource"/>
    public PeerId? RepairSource => _log.RepairSource;

    /// <inheritdoc cref="RaftLog.NeedsSnapshot"/>
    public bool NeedsSnapshot => _log.NeedsSnapshot;

    /// <inheritdoc cref="StateVerifier.Request"/>
    public void RequestVerification() => _verifier.Request();

    /// <summary>Starts to replace this follower's state with a member's state. Returns null on success, or the reason for a refusal.</summary>
    public string? StartRepair(PeerId source, TimeSpan now, RaftEffects effects)
    {
        if (_syncScheme.RetainsFullLog)
            return "it has no snapshots, so correct the state machine and restart the node, which replays the log";
        if (_acceptedLeader is null || !IsInSync || NeedsSnapshot)
            return "this node is not a follower that has caught up; try again";
        if (_bonds.Find(source) is not { SupportsExtensions: true })
            return "the source is not a connected .NET member";

        // A follower learns what is committed from the leader, and the leader may need this member for that.
        if (_settings.IsMajorityMode && IsCommittedVoter && source != Leader && _quorum.QuorumStatus is var quorum && quorum.PresentCount <= quorum.QuorumSize)
            return "its quorum needs this node, so start the missing voters first, or copy the state of the leader";
        BeginInput(now, effects);
        _log.RepairSource = source;
        EndQuiescence(); // the leader's next message starts the catch-up
        EndInput();
        return null;
    }

    /// <summary>Abandons a repair. The member continues with its own state.</summary>
    public void CancelRepair() => _log.RepairSource = null;

    bool ISyncHost.TryDeferSnapshot(PeerId requester) => _verifier.TryDeferSnapshot(requester);
}
