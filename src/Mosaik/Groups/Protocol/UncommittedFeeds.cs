using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// Tracks <c>FeedAsync</c> commands that the leader has appended but that are not known to be committed. These calls have already returned,
/// but their commands still count toward the in-flight limit. Without this backpressure, a fast caller would make all followers fall
/// behind, and nothing could be committed.
/// </summary>
/// <remarks>
/// A leader's entries are either committed in order or replaced by a later leader. When the leader or the term changes, all tracked
/// commands are therefore removed. Only the group's event loop uses this class.
/// </remarks>
internal sealed class UncommittedFeeds
{
    private readonly Queue<(LogIndex End, int Commands, long Bytes)> _calls = new();
    private (PeerId? Leader, Term Term) _leaderTerm;

    public void OnAppended(LogIndex end, int commands, long bytes) => _calls.Enqueue((end, commands, bytes));

    /// <summary>Removes the commands that are no longer in flight, and returns their number and total size.</summary>
    public (long Commands, long Bytes) RemoveCompleted(LogIndex commitIndex, PeerId? leader, Term term)
    {
        var hasLeaderChanged = _leaderTerm != (leader, term);
        _leaderTerm = (leader, term);
        var (commands, bytes) = (0L, 0L);
        while (_calls.TryPeek(out var next) && (hasLeaderChanged || next.End <= commitIndex))
        {
            _calls.Dequeue();
            commands += next.Commands;
            bytes += next.Bytes;
        }

        return (commands, bytes);
    }
}
