using Mosaik.EndToEnd.Tests;
using Mosaik.Groups;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// Records the calls of a group's clients, their results, and the commands that members applied. Checks each step immediately where
/// possible, and the whole history against the final log.
/// </summary>
internal sealed class GroupLedger(GroupsWorld world, GroupPlan plan)
{
    private readonly Dictionary<Note, Submission> _submissions = [];
    private readonly List<Submission> _inOrder = [];
    private readonly Dictionary<ulong, (Term Term, Note Note, Membership By)> _agreed = [];
    private readonly HashSet<Answer> _states = [new Answer(0, 0)];
    private readonly List<(Answer State, Membership By)> _reads = [];
    private readonly GroupHistory _history = new();
    private long _clock;

    /// <summary>Writes that were acknowledged.</summary>
    public int Acknowledged => _history.Acknowledged;

    /// <summary>Strong reads that were answered.</summary>
    public int Reads => _reads.Count;

    /// <summary>A call is about to be made.</summary>
    public Submission Begin(Membership member, Note[] notes, bool isExecute, bool isRetried = false)
    {
        var submission = new Submission(member, notes, ++_clock, isExecute) { IsRetried = isRetried };
        _inOrder.Add(submission);
        foreach (var note in notes)
        {
            _submissions.Add(note, submission);
            _history.Tried(note.ToString(), submission.Order);
        }

        return submission;
    }

    /// <summary>A call has succeeded.</summary>
    public void Done(Submission submission, LogRange range)
    {
        submission.Assigned = range;
        _clock++;
        if (range.Count != (ulong)submission.Notes.Length)
            world.Fail("call-outcome", $"{submission}: the range has another length");
        if (!submission.IsExecute)
            return;
        foreach (var note in submission.Notes)
            _history.WasAcknowledged(note.ToString(), _clock);
        submission.Member.CheckApplied(submission, range);
    }

    /// <summary>A call has failed.</summary>
    public void Failed(Submission submission, GroupOfflineException<Note> error)
    {
        submission.Failure = error.Outcome;
        _clock++;
        var expected = error.Reason switch
        {
            OfflineReason.NoLeader or OfflineReason.Candidate or OfflineReason.Unauthorized or OfflineReason.TooLarge
                or OfflineReason.Diverged => OfflineOutcome.NotSubmitted,
            OfflineReason.Overwritten when error.Outcome == OfflineOutcome.Lost => OfflineOutcome.Lost,
            OfflineReason.DiskUnavailable when error.Outcome == OfflineOutcome.NotSubmitted => OfflineOutcome.NotSubmitted,
            _ => OfflineOutcome.Unknown,
        };
        if (error.Outcome != expected || !error.Commands.SequenceEqual(submission.Notes))
        {
            world.Fail(
                "call-outcome", $"{submission} was told {error.Reason}, which is not {error.Outcome}, "
                + $"of {string.Join(',', error.Commands)}");
        }

        if (error.Outcome == OfflineOutcome.NotSubmitted)
            Refused(submission);
        if (error.Reason != OfflineReason.ReplyLost)
            return;
        foreach (var note in submission.Notes)
            _history.WasAcknowledged(note.ToString(), _clock);
    }

    /// <summary>Records a rejected call. Its notes must not appear in any log.</summary>
    public void Refused(Submission submission)
    {
        submission.Failure = OfflineOutcome.NotSubmitted;
        foreach (var note in submission.Notes)
            _history.WasRefused(note.ToString());
    }

    /// <summary>Advances the logical clock, to timestamp the start of a read.</summary>
    public long Tick() => ++_clock;

    /// <summary>A strong read was answered.</summary>
    public void OnRead(Membership member, Answer answer, long start)
    {
        _reads.Add((answer, member));
        _history.Read(answer.Count, start, ++_clock);
        if (!_states.Contains(answer))
            world.Fail("linearizable", $"{member} was answered a state that no member ever had: {answer}");
    }

    /// <summary>Records a state that some member has reached.</summary>
    public void OnState(Answer state) => _states.Add(state);

    /// <summary>A member applies a note.</summary>
    public void OnApplied(Membership member, Journal journal, Journal.Line line)
    {
        world.Record(member.Node.Index, "applies", (long)line.Index);
        if (!_submissions.TryGetValue(line.Note, out var submission))
            world.Fail("state-is-log", $"{member} applies {line.Note}, which nobody has submitted");
        else if (submission.Failure == OfflineOutcome.NotSubmitted)
            world.Fail("call-outcome", $"{member} applies {line.Note}, which was refused: {submission}");
        if (line.Index <= journal.Last || (!plan.IsMajority && line.Index != journal.Last + 1))
            world.Fail("state-is-log", $"{member} applies {line} after index {journal.Last}");
        if (journal.Lines.Count > 0 && line.Term < journal.Lines[^1].Term)
            world.Fail("state-is-log", $"{member} applies {line} after term {journal.Lines[^1].Term}");
        if (!plan.IsMajority)
            return;
        if (!_agreed.TryGetValue(line.Index, out var first))
            _agreed.Add(line.Index, (line.Term, line.Note, member));
        else if (first.Term != line.Term || first.Note != line.Note)
            world.Fail("one-command", $"{member} applies {line}, {first.By} has {first.Note} of term {first.Term} there");
    }

    /// <summary>Checks that a loaded snapshot extends the member's own state. Only Majority groups use snapshots here.</summary>
    public void OnLoaded(Membership member, Journal journal, IReadOnlyList<Journal.Line> lines)
    {
        world.Record(member.Node.Index, "loads", lines.Count);
        if (!journal.Lines.SequenceEqual(lines.Take(journal.Lines.Count)))
            world.Fail("commits-stay", $"{member} takes over {lines.Count} notes that lack some of its own {journal.Lines.Count}");
        foreach (var line in lines)
        {
            if (!_agreed.TryGetValue(line.Index, out var first) || first.Term != line.Term || first.Note != line.Note)
                world.Fail("one-command", $"{member} takes over {line}, which nobody has applied there");
        }
    }

    /// <summary>Checks the results that clients received against the final log of all members.</summary>
    public void Verify(Journal final)
    {
        var places = new Dictionary<Note, Journal.Line>();
        foreach (var line in final.Lines)
        {
            if (!places.TryAdd(line.Note, line))
                world.Fail("call-outcome", $"{line.Note} is in the log twice");
        }

        foreach (var submission in _inOrder)
            VerifyOutcome(submission, places);
        VerifyOrder(places);
        if (!plan.IsMajority)
            return;
        foreach ((var state, var by) in _reads)
        {
            if (state.Count > final.Lines.Count || final.StateAfter(state.Count) != state)
                world.Fail("linearizable", $"a strong read of {by} saw {state.Count} notes that are no beginning of the log");
        }

        if (_history.Violations([.. final.Lines.Select(static line => line.Note.ToString())]) is [var violation, ..])
            world.Fail("linearizable", violation);
    }

    private void VerifyOutcome(Submission submission, Dictionary<Note, Journal.Line> places)
    {
        var isThere = submission.Notes.Any(places.ContainsKey);
        if (submission.Failure is OfflineOutcome.NotSubmitted or OfflineOutcome.Lost && isThere)
            world.Fail("call-outcome", $"is in the log: {submission}");
        if (submission.Assigned is not { } range)
            return;
        for (var i = 0; i < submission.Notes.Length; i++)
        {
            var note = submission.Notes[i];
            if (places.TryGetValue(note, out var line))
            {
                if (line.Index != range.Start.Value + (ulong)i)
                    world.Fail("call-outcome", $"{note} is at {line.Index}: {submission}");
            }
            else if (submission.IsExecute && (plan.IsMajority || !submission.Member.MayHaveLost(note)))
            {
                world.Fail("call-outcome", $"{note} was acknowledged and is lost, without a word: {submission}");
            }
        }
    }

    /// <summary>Checks that the commands that one member submits in one term stay in order.</summary>
    private void VerifyOrder(Dictionary<Note, Journal.Line> places)
    {
        var last = new Dictionary<(Membership, Term), Journal.Line>();
        foreach (var submission in _inOrder.Where(static s => !s.IsRetried))
        {
            foreach (var note in submission.Notes)
            {
                if (!places.TryGetValue(note, out var line))
                    continue;
                if (last.TryGetValue((submission.Member, line.Term), out var before)
                    && before.Index > line.Index)
                    world.Fail("call-outcome", $"{line} stands before {before}, which {submission.Member} submitted earlier");
                last[(submission.Member, line.Term)] = line;
            }
        }
    }
}
