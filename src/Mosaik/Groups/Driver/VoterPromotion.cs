using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Schedules this node's promotion from learner to voter, for example when the application opens a writer for a collection that it had only
/// been reading. The promotion requires reconnecting all bonds (connections to other members). New commands wait until pending calls have
/// completed and the bonds have reconnected (docs/protocol/groups.md#majority).
/// </summary>
internal sealed class VoterPromotion
{
    private static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(5);

    private bool _isRequested;

    /// <summary>The time until which calls wait for the bonds to reconnect.</summary>
    public TimeSpan? ReconnectDeadline { get; private set; }

    /// <summary>Requests the promotion. Has no effect if the node is already a voter. Thread-safe.</summary>
    public void Request() => Volatile.Write(ref _isRequested, true);

    /// <summary>Returns whether new calls must wait. Otherwise they would fail while the node is briefly offline during the promotion.</summary>
    public bool ShouldPauseCalls(TimeSpan now) => ReconnectDeadline > now;

    /// <summary>Updates <see cref="ReconnectDeadline"/>, and returns whether the node should be promoted now.</summary>
    public bool CheckIfDue(RaftCore core, TimeSpan now)
    {
        if (core.CanVote)
        {
            if (core.IsOnline)
                ReconnectDeadline = null;
            return false;
        }

        if (!Volatile.Read(ref _isRequested))
            return false;
        if (core.IsOnline)
            ReconnectDeadline ??= now + ReconnectTimeout;

        // Wait for the leader's responses to pending calls first, because reconnecting would lose those responses.
        return core.PendingCount == 0 || !ShouldPauseCalls(now);
    }
}
