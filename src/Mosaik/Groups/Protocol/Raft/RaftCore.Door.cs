using System.Diagnostics;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// Both ends of every input.
internal sealed partial class RaftCore
{
    /// <summary>Begins an input. Whatever it does, <see cref="Leave"/> ends it.</summary>
    private void Enter(TimeSpan now, RaftEffects effects) => _turn.Begin(now, effects);

    /// <summary>What holds between two inputs, whoever sent them.</summary>
    [Conditional("CHECKED")]
    private void Leave()
    {
        Invariant.Holds(_log.Committed <= _log.Last);
        Invariant.Holds(_log.Stored <= _log.Last.Index);
        Invariant.Holds(_log.Last.Term <= _term);
        Invariant.Holds(_log.Rosters.LastIndex <= _log.Last.Index.Value);
        Invariant.Holds(_leading is null || (_election is null && _following is null));
        Invariant.Holds(_election is null || _following is null);
        Invariant.Holds((_leading is null && _election is null) || _vote == _settings.Member);
        Invariant.Holds((_leading is not null) == (_timer.Deadline == TimeSpan.MaxValue));
        Invariant.Holds(_following is null || _following.Term == _term);
        Invariant.Holds(!IsResting || (_leading?.Waiting == 0 && _log.Committed == _log.Last) || _following is { CatchUp: null });
        Invariant.Holds(CatchUp is null || _following is { IsVerified: false });
    }
}
