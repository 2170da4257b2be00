using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Schedules this node's promotion from learner to voter, for example when it opens a writer for a collection that it only read. New commands
/// wait while pending calls complete and the bonds reconnect (docs/protocol/groups.md#majority).
/// </summary>
internal sealed class VoterPromotion
{
    private static readonly TimeSpan LongestRenewal = TimeSpan.FromSeconds(5);

    private bool _isWanted;

    /// <summary>Until when calls wait at most for the bonds that are made anew.</summary>
    public TimeSpan? RenewedBy { get; private set; }

    /// <summary>This node is a voter from now on; without effect if it is one. From any thread.</summary>
    public void Request() => Volatile.Write(ref _isWanted, true);

    /// <summary>Whether calls wait: who was online when it became a voter does not notice it.</summary>
    public bool HoldsCalls(TimeSpan now) => RenewedBy > now;

    /// <summary>Whether the core becomes a voter now, and all bonds are made anew.</summary>
    public bool IsDue(RaftCore core, TimeSpan now)
    {
        if (core.IsVoter)
        {
            if (core.Online)
                RenewedBy = null;
            return false;
        }

        if (!Volatile.Read(ref _isWanted))
            return false;
        if (core.Online)
            RenewedBy ??= now + LongestRenewal;

        // First come the answers to what was sent to the leader: on another bond they would not.
        return core.PendingCount == 0 || !HoldsCalls(now);
    }
}
