using System.Diagnostics;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// The methods that every input to the core calls on entry and exit, including the invariant checks.
internal sealed partial class RaftCore
{
    /// <summary>Starts processing an input. Every path must finish with <see cref="EndInput"/>.</summary>
    private void BeginInput(TimeSpan now, RaftEffects effects) => _step.Begin(now, effects);

    /// <summary>
    /// Stops the group before corrupted state is persisted or sent. This check also runs in release builds, once per <see cref="Flush"/>.
    /// </summary>
    private void CheckSafety()
    {
        var last = _log.Last;
        Invariant.Always(_log.KnownCommit <= last, "the commit index is within the log");
        Invariant.Always(_log.DurableIndex <= last.Index, "the durable index is within the log");
        Invariant.Always(last.Term <= _term, "no entry is from a future term");
        Invariant.Always((_leadership is null && _election is null) || _votedFor == _settings.Member, "a leader or candidate has voted for itself");
    }

    /// <summary>Checks the invariants that hold between any two inputs.</summary>
    [Conditional("CHECKED")]
    private void EndInput()
    {
        CheckSafety();
        Invariant.Holds(_log.Configs.LastIndex <= _log.Last.Index.Value);

        // A member is at most one of leader (_leadership), candidate (_election) and follower of a known leader (_acceptedLeader).
        Invariant.Holds(_leadership is null || (_election is null && _acceptedLeader is null));
        Invariant.Holds(_election is null || _acceptedLeader is null);
        Invariant.Holds(_leadership is null || _preVote is null);
        Invariant.Holds((_leadership is not null) == (_electionTimer.Deadline == TimeSpan.MaxValue)); // only a leader stops the timer
        Invariant.Holds(_acceptedLeader is null || _acceptedLeader.Term == _term);

        // Only an idle leader, or a follower that is not catching up, may be quiescent (pause the group's own heartbeats).
        Invariant.Holds(!IsQuiescent || (_leadership?.QueuedCount == 0 && _log.Committed == _log.Last) || _acceptedLeader is { CatchUp: null });
        Invariant.Holds(CatchUp is null || (_leadership is null && _acceptedLeader is not { IsLogVerified: true }));

        // Commits wait in the backlog only while the role lasts in which they were learned, and never during a catch-up.
        Invariant.Holds(KnownCommit == Committed || _leadership is not null || _acceptedLeader is { CatchUp: null });
    }
}
