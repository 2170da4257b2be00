using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Schedules this node's promotion from learner to voter, for example when it opens a writer for a collection that it only read. New commands
/// wait while pending calls complete and the bonds reconnect (docs/protocol/groups.md#majority).
/// </summary>
internal sealed class VoterPromotion
{
    private static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(5);

    private bool _isRequested;

    /// <summary>The time until which calls wait for the bonds to reconnect.</summary>
    public TimeSpan? ReconnectDeadline { get; private set; }

    /// <summary>Requests the promotion, which has no effect on a voter. Any thread may call it.</summary>
    public void Request() => Volatile.Write(ref _isRequested, true);

    /// <summary>Whether new calls must wait, so that a node that was online does not fail them during the promotion.</summary>
    public bool HoldsCalls(TimeSpan now) => ReconnectDeadline > now;

    /// <summary>Whether to promote the node now, which reconnects all bonds.</summary>
    public bool IsDue(RaftCore core, TimeSpan now)
    {
        if (core.IsVoter)
        {
            if (core.Online)
                ReconnectDeadline = null;
            return false;
        }

        if (!Volatile.Read(ref _isRequested))
            return false;
        if (core.Online)
            ReconnectDeadline ??= now + ReconnectTimeout;

        // Wait for the leader's responses to pending calls, because they would not arrive on a new bond.
        return core.PendingCount == 0 || !HoldsCalls(now);
    }
}
