using System.Diagnostics;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// The methods that every input to the core calls on entry and exit, including the invariant checks.
internal sealed partial class RaftCore
{
    /// <summary>Starts processing an input. Every path must finish with <see cref="Exit"/>.</summary>
    private void Enter(TimeSpan now, RaftEffects effects) => _step.Begin(now, effects);

    /// <summary>
    /// Stops the group before corrupted state is persisted or sent. This check also runs in release builds, once per <see cref="Flush"/>.
    /// </summary>
    private void CheckSafety()
    {
        var last = _log.Last;
        Invariant.Always(_log.Committed <= last, "the commit index is within the log");
        Invariant.Always(_log.Stored <= last.Index, "the durable index is within the log");
        Invariant.Always(last.Term <= _term, "no entry is from a future term");
        Invariant.Always((_leading is null && _election is null) || _vote == _settings.Member, "a leader or candidate has voted for itself");
    }

    /// <summary>Checks the invariants that hold between any two inputs.</summary>
    [Conditional("CHECKED")]
    private void Exit()
    {
        CheckSafety();
        Invariant.Holds(_log.Configs.LastIndex <= _log.Last.Index.Value);
        Invariant.Holds(_leading is null || (_election is null && _following is null));
        Invariant.Holds(_election is null || _following is null);
        Invariant.Holds(_leading is null || _preVote is null);
        Invariant.Holds((_leading is not null) == (_timer.Deadline == TimeSpan.MaxValue));
        Invariant.Holds(_following is null || _following.Term == _term);
        Invariant.Holds(!IsQuiescent || (_leading?.Waiting == 0 && _log.Committed == _log.Last) || _following is { CatchUp: null });
        Invariant.Holds(CatchUp is null || _following is { IsVerified: false });
    }
}
