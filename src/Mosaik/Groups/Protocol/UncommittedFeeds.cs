using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// Tracks <c>FeedAsync</c> commands that the leader has appended but that are not known to be committed. Their calls have completed, but
/// they still count as in flight. Without that backpressure, a fast caller would force every follower into catch-up, and commits would
/// stop.
/// </summary>
/// <remarks>
/// Entries of one leader and term are either committed in order or replaced by a later leader, so a change of the leader or term releases
/// all of them. Only the group's loop uses this class.
/// </remarks>
internal sealed class UncommittedFeeds
{
    private readonly Queue<(LogIndex End, int Commands, long Bytes)> _appended = new();
    private (PeerId? Leader, Term Term) _leaderTerm;

    /// <summary>Records that the commands of a call have been appended.</summary>
    public void Appended(LogIndex end, int commands, long bytes) => _appended.Enqueue((end, commands, bytes));

    /// <summary>Removes the commands that are no longer in flight.</summary>
    /// <param name="committed">The local commit index.</param>
    /// <param name="leader">The current leader.</param>
    /// <param name="term">Its term.</param>
    /// <returns>The number and total size of the removed commands.</returns>
    public (long Commands, long Bytes) RemoveCompleted(LogIndex committed, PeerId? leader, Term term)
    {
        var hasLeaderChanged = _leaderTerm != (leader, term);
        _leaderTerm = (leader, term);
        var (commands, bytes) = (0L, 0L);
        while (_appended.TryPeek(out var next) && (hasLeaderChanged || next.End <= committed))
        {
            _appended.Dequeue();
            commands += next.Commands;
            bytes += next.Bytes;
        }

        return (commands, bytes);
    }
}
