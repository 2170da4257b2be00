using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// Sees calls through a time without a leader: each is submitted again if, and only if, it is known not to be in the log
/// (docs/protocol/groups.md#writes-during-a-failover). It needs nothing of the commands or of other members.
/// </summary>
/// <remarks>
/// <para>A command that was applied is never sent again, not even one that sets a value: somebody may have set another one in between,
/// and a reader would see the old one come back. Nor does a call go before one that was made earlier: while one waits, all later ones do,
/// and one that a later one has passed is not repeated.</para>
/// <para>Inputs: <see cref="Submit"/> instead of the core's; <see cref="TryEnd"/> with each completion; <see cref="Advance"/> when it
/// <see cref="HasWork"/>, and at <see cref="NextDeadline"/>. What ends here becomes a completion among the core's effects.</para>
/// </remarks>
/// <param name="core">The consensus core.</param>
/// <param name="isCommitFinal">Whether what is not in the log now can be in no other.</param>
internal sealed class RepeatedCalls(RaftCore core, bool isCommitFinal)
{
    // Each look costs a pass over all that wait.
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(50);

    private readonly List<Repetition> _line = [];
    private RaftCore _core = core;
    private long _lastNumber;

    // The latest call that was carried out, or may be.
    private long _passed;

    // How many the core has, all of them since one term.
    private int _submitted;
    private Term _submittedIn;
    private int _inDoubt;
    private TimeSpan _doubtedAt;
    private TimeSpan? _stalledSince;

    /// <summary>When one has waited long enough.</summary>
    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether those that wait can go on.</summary>
    public bool HasWork => _line.Count > 0 && _submitted == 0 && _core.Online && !_core.HoldsCalls
        && (_inDoubt == 0 || LeaderLives || _core.RemainsOf(_submittedIn) is not null);

    // It may still append what it has got, at any time.
    private bool LeaderLives => _core.Term == _submittedIn && _core.LeaderHeardAt > _doubtedAt;

    /// <summary>Another core has taken the place of the one that has failed all its calls. The calls that wait go to the new one.</summary>
    public void Attach(RaftCore next) => _core = next;

    /// <summary>A new call.</summary>
    public void Submit(Repetition call, TimeSpan now, RaftEffects effects)
    {
        call.Number = ++_lastNumber;
        if (_line.Count > 0 || (_submitted > 0 && _core.Term != _submittedIn))
            Hold(call, now);
        else
            Send(call, now, effects);
    }

    /// <summary>The core says how a call has ended. False: its caller is not told yet.</summary>
    public bool TryEnd(Repetition call, in CommandCompletion completion, TimeSpan now)
    {
        if (call.Phase == RepetitionPhase.Ended)
            return true;
        _submitted--;
        if (completion.Failure is not { } failure)
        {
            (call.Phase, _passed, _stalledSince) = (RepetitionPhase.Ended, Math.Max(_passed, call.Number), null);
            return true;
        }

        call.Failure = call.Failure.Outcome == OfflineOutcome.Unknown ? failure with { Outcome = OfflineOutcome.Unknown } : failure;
        call.Assigned = completion.Assigned?.End ?? default;
        call.Phase = RepetitionPhase.Waiting;
        if (failure.Outcome == OfflineOutcome.Unknown)
            (call.Phase, _inDoubt, _doubtedAt) = (RepetitionPhase.InDoubt, _inDoubt + 1, now);
        Hold(call, now);
        if (IsHopeless(call))
            NextDeadline = now;
        return false;
    }

    /// <summary>Lets those go on that can, and ends those that have waited long enough.</summary>
    public void Advance(TimeSpan now, RaftEffects effects)
    {
        if (HasWork)
            Resume(now, effects);
        else if (NextDeadline <= now)
            Expire(now, effects);
        Invariant.Holds(_submitted >= 0 && _inDoubt >= 0 && _inDoubt <= _line.Count);
        Invariant.Holds(_line.Count == 0 == (NextDeadline == TimeSpan.MaxValue));
    }

    private static bool IsHopeless(Repetition call) => call.Failure.Reason is OfflineReason.Diverged or OfflineReason.TooLarge;

    private void Send(Repetition call, TimeSpan now, RaftEffects effects)
    {
        // What is committed here says nothing about a leader with another history.
        call.After = Math.Min(call.After, isCommitFinal || _core.Online ? _core.Committed.Index.Value : 0);
        call.Term = _core.Term;
        OnSubmitted(call);
        var command = call.Command;
        _core.Submit(call.Token, new ReadOnlySpan<ReadOnlyMemory<byte>>(in command), SubmitMode.Execute, now, effects);
    }

    private void OnSubmitted(Repetition call) => (call.Phase, _submitted, _submittedIn) = (RepetitionPhase.Submitted, _submitted + 1, _core.Term);

    private void Hold(Repetition call, TimeSpan now)
    {
        call.StartWaiting(_stalledSince ??= now);
        _line.Add(call);
        if (call.GivesUpAt < NextDeadline)
            NextDeadline = call.GivesUpAt;
    }

    private void Resume(TimeSpan now, RaftEffects effects)
    {
        _line.Sort(static (one, other) => one.Number.CompareTo(other.Number));
        var remains = _core.RemainsOf(_submittedIn);
        var passed = _passed;
        foreach (var call in _line)
        {
            if (call.Phase == RepetitionPhase.InDoubt && !IsLost(call, remains, effects))
                passed = Math.Max(passed, call.Number);
        }

        foreach (var call in _line)
        {
            if (call.Phase != RepetitionPhase.Waiting)
                continue;
            if (call.Number < passed || call.IsAbandoned || IsHopeless(call))
                End(call, call.Failure, effects);
            else
                Send(call, now, effects);
        }

        _line.Clear();
        (_inDoubt, NextDeadline) = (0, TimeSpan.MaxValue);
    }

    /// <summary>Settles a doubt. A call that is not lost has ended, or is the core's again.</summary>
    private bool IsLost(Repetition call, EntrySearch? remains, RaftEffects effects)
    {
        if (!call.Assigned.IsZero && remains?.IsAt(new LogCursor(call.Term, call.Assigned), call.Command) == true)
        {
            if (call.Assigned <= _core.Committed.Index)
            {
                End(call, null, effects);
                return false;
            }

            OnSubmitted(call);
            _core.Await(call.Token, new LogRange(call.Assigned, call.Assigned), call.Term);
            return false;
        }

        // An equal entry may be another member's, from before this call was made.
        if ((call.Patience.AddsUp && !isCommitFinal) || remains?.IsAbsent(new LogIndex(call.After), call.Command) != true)
        {
            End(call, call.Failure, effects);
            return false;
        }

        (call.Phase, call.Assigned) = (RepetitionPhase.Waiting, default);
        if (isCommitFinal)
            call.Failure = call.Failure with { Outcome = OfflineOutcome.Lost };
        return true;
    }

    private void Expire(TimeSpan now, RaftEffects effects)
    {
        var next = TimeSpan.MaxValue;
        foreach (var call in _line)
        {
            if (call.GivesUpAt > now && !IsHopeless(call))
            {
                next = call.GivesUpAt < next ? call.GivesUpAt : next;
                continue;
            }

            _inDoubt -= call.Phase == RepetitionPhase.InDoubt ? 1 : 0;
            End(call, call.Failure, effects);
        }

        _line.RemoveAll(static call => call.Phase == RepetitionPhase.Ended);
        NextDeadline = next > now + LookInterval ? next : now + LookInterval;
    }

    private void End(Repetition call, CommandFailure? failure, RaftEffects effects)
    {
        call.Phase = RepetitionPhase.Ended;
        if (failure is null or { Outcome: OfflineOutcome.Unknown })
            _passed = Math.Max(_passed, call.Number);
        effects.Commands.Add(new CommandCompletion(call.Token, failure, call.Assigned.IsZero ? null : new LogRange(call.Assigned, call.Assigned)));
    }
}
