using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>Makes every kind of call on one group handle until the group terminates or the simulation stops.</summary>
internal sealed class Client(GroupsWorld world, Membership member, Group<Note, Question, Answer, Note> handle, int id)
{
    private const int MaxBatchSize = 5;

    /// <summary>No partition, pause or election lasts longer than this.</summary>
    private const double LongestCallSeconds = 60;

    /// <summary>No sequence of consecutive faults lasts longer than this.</summary>
    private const double LongestRetrySeconds = 300;

    private static readonly TimeSpan CalmPause = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly SimulationRandom _random = world.RandomOf($"client/{member.Group.Plan.Index}/{id}");
    private int _notes;
    private (int Rebuilds, LogIndex Position) _seen;

    private GroupPlan Plan => member.Group.Plan;

    private GroupLedger Ledger => member.Group.Ledger;

    public Task RunAsync() => RunUntilTerminatedAsync(async () =>
    {
        while (!world.IsStopping)
        {
            await StepAsync(_random.NextBelow(14));
            var end = world.Now + ((world.IsQuiet ? CalmPause : Plan.Pause) * _random.NextDouble());
            while (world.Now < end && member.IsRunning)
                await world.DelayAsync(PollInterval);
        }
    });

    /// <summary>Makes one call of each kind concurrently.</summary>
    public Task CallAllAsync() => Task.WhenAll(((int[])[0, 3, 4, 5, 7, 9]).Select(
        kind => RunUntilTerminatedAsync(() => StepAsync(kind))));

    /// <summary>Executes one note, which has to succeed.</summary>
    public async Task ExecuteLastAsync()
    {
        var submission = Ledger.Begin(member, [new Note(id, _notes++, 0)], isExecute: true);
        Ledger.Done(submission, await ExecuteAsync(submission));
    }

    /// <summary>Feeds one note, which has to succeed.</summary>
    public async Task FeedLastAsync()
    {
        var submission = Ledger.Begin(member, [new Note(id, _notes++, 0)], isExecute: false);
        var index = await handle.FeedAsync(submission.Notes[0]);
        Ledger.Done(submission, new LogRange(index, index));
    }

    /// <summary>Makes one strong query, which has to succeed.</summary>
    public async Task ReadLastAsync()
    {
        var start = Ledger.Tick();
        Ledger.OnRead(member, await handle.QueryAsync(default, Consistency.Strong), start);
    }

    /// <summary>
    /// Runs <paramref name="body"/>. If the group terminates or the handle is disposed meanwhile, checks that this was expected.
    /// </summary>
    private async Task RunUntilTerminatedAsync(Func<Task> body)
    {
        try
        {
            await body();
        }
        catch (GroupTerminatedException e)
        {
            CheckTermination(e);
        }
        catch (ObjectDisposedException) when (member.IsStopping)
        {
            // The handle was closed.
        }
    }

    private Task StepAsync(int kind) => kind switch
    {
        2 when Plan.IsRepeatable => SubmitOnceAsync(),
        < 3 => SubmitAsync(1, isExecute: true),
        3 => SubmitAsync(1 + _random.NextBelow(MaxBatchSize), isExecute: true, isMany: true),
        4 => SubmitAsync(1, isExecute: false),
        5 => SubmitAsync(1 + _random.NextBelow(MaxBatchSize), isExecute: false, isMany: true),
        6 => Task.WhenAll(Enumerable.Range(0, 2 + _random.NextBelow(MaxBatchSize)).Select(
            i => SubmitAsync(1, isExecute: i % 3 < 2))),
        7 or 8 => ReadWeakAsync(),
        9 or 10 => ReadStrongAsync(),
        11 => SubmitAndCancelAsync(),
        12 => SubmitAndWaitAsync(),
        _ => SubmitOversizedAsync(),
    };

    private async Task<Submission> SubmitAsync(
        int count, bool isExecute, bool isMany = false, CancellationToken cancellationToken = default)
    {
        Note[] notes = [.. Enumerable.Range(0, count).Select(_ => NextNote())];
        var submission = Ledger.Begin(member, notes, isExecute);
        try
        {
            Ledger.Done(submission, await WithTimeoutAsync(Call(submission, isMany, cancellationToken), submission.ToString()));
        }
        catch (GroupOfflineException<Note> e)
        {
            Ledger.Failed(submission, e);
        }

        return submission;
    }

    /// <summary>Makes two retrying calls with the same id. The note must be executed once.</summary>
    private async Task SubmitOnceAsync()
    {
        var submission = Ledger.Begin(member, [NextNote()], isExecute: true, isRetried: true);
        var id = UniqueId.From($"{submission.Notes[0]}");
        var calls = Task.WhenAll(Enumerable.Range(0, 2).Select(
            _ => handle.ExecuteOnceAsync(submission.Notes[0], id).AsTask()));
        try
        {
            await world.ExpectAsync(calls, LongestRetrySeconds, "progress", submission.ToString());
            var answers = await calls;
            if (answers[0] != answers[1])
                world.Fail("own-reply", $"{member} was told {answers[0]} and {answers[1]} of one call");
            Ledger.Done(submission, Check(submission, [answers[0]]));
        }
        catch (GroupOfflineException<Note> e) when (Plan.RetainedCommands is not null && e.Reason == OfflineReason.ReplyLost)
        {
            // The note arrived in a snapshot, which does not contain the reply.
            Ledger.Failed(submission, e);
        }
    }

    private Task<LogRange> Call(Submission submission, bool isMany, CancellationToken cancellationToken)
    {
        if (submission.IsExecute)
            return isMany ? ExecuteManyAsync(submission, cancellationToken) : ExecuteAsync(submission, cancellationToken);
        return isMany
            ? handle.FeedManyAsync(submission.Notes, cancellationToken).AsTask()
            : OneAsync(handle.FeedAsync(submission.Notes[0], cancellationToken));

        static async Task<LogRange> OneAsync(ValueTask<LogIndex> call)
        {
            var index = await call;
            return new LogRange(index, index);
        }
    }

    private async Task<LogRange> ExecuteAsync(Submission submission, CancellationToken cancellationToken = default)
    {
        var answer = await handle.ExecuteAsync(submission.Notes[0], cancellationToken);
        return Check(submission, [answer]);
    }

    private async Task<LogRange> ExecuteManyAsync(Submission submission, CancellationToken cancellationToken) =>
        Check(submission, await handle.ExecuteManyAsync(submission.Notes, cancellationToken));

    /// <summary>Checks the replies. The state machine echoes each note.</summary>
    private LogRange Check(Submission submission, IReadOnlyList<ReplyAt<Note>> answers)
    {
        if (!answers.Select(a => a.Reply).SequenceEqual(submission.Notes))
            world.Fail("own-reply", $"{member} was told {string.Join(',', answers)} when it asked for {submission}");
        return new LogRange(answers[0].Index, answers[^1].Index);
    }

    private async Task<T> WithTimeoutAsync<T>(Task<T> call, string what)
    {
        await world.ExpectAsync(call, LongestCallSeconds, "progress", what);
        return await call;
    }

    private async Task ReadWeakAsync()
    {
        QueryResultAt<Answer> answer;
        try
        {
            answer = await WithTimeoutAsync(handle.QueryAsync(default).AsTask(), $"a weak read on {member}");
        }
        catch (GroupQueryOfflineException<Question> e) when (e.Reason == OfflineReason.NotYetOnline)
        {
            if (_seen.Position > LogIndex.Zero)
                world.Fail("reads-go-forward", $"{member} has shown {_seen.Position}, and now says that it was never online");
            return;
        }

        if (answer.Result.Count > 0 && member.Rebuilds == _seen.Rebuilds && answer.Position < _seen.Position)
            world.Fail("reads-go-forward", $"{member} has shown {_seen.Position}, and now {answer.Position}");
        if (member.Journal.Count(answer.Position.Value) is var count
            && (count != answer.Result.Count || member.Journal.StateAfter(count) != answer.Result) && !member.IsBroken
            && member.Rebuilds == _seen.Rebuilds)
        {
            world.Fail("state-is-log", $"{member} shows {answer.Result} at {answer.Position}, where it has {count} notes");
        }

        _seen = (member.Rebuilds, answer.Position);
    }

    private async Task ReadStrongAsync()
    {
        var start = Ledger.Tick();
        try
        {
            var answer = await WithTimeoutAsync(
                handle.QueryAsync(default, Consistency.Strong).AsTask(), $"a strong read on {member}");
            Ledger.OnRead(member, answer.Result, start);
        }
        catch (GroupQueryOfflineException<Question>)
        {
            // No leader could answer.
        }
    }

    /// <summary>Cancels the wait for a command, which does not cancel the command itself.</summary>
    private async Task SubmitAndCancelAsync()
    {
        using var cancel = new CancellationTokenSource();
        Task call = SubmitAsync(1, isExecute: true, cancellationToken: cancel.Token);
        await world.DelayAsync(TimeSpan.FromMilliseconds(_random.NextBelow(60)));
        cancel.Cancel();
        try
        {
            await call;
        }
        catch (OperationCanceledException)
        {
            // The outcome stays unknown.
        }
    }

    /// <summary>Feeds, and waits for the commit by its index.</summary>
    private async Task SubmitAndWaitAsync()
    {
        var submission = await SubmitAsync(1, isExecute: false);
        if (submission.Assigned is not { } range)
            return;
        using var cancel = new CancellationTokenSource();
        var reached = handle.When.Committed().Reaches(range).WaitAsync(cancel.Token).AsTask();
        var first = await Task.WhenAny(reached, world.DelayAsync(TimeSpan.FromSeconds(3)));
        if (first != reached)
            cancel.Cancel();
        try
        {
            if (await reached < range.End)
                world.Fail("call-outcome", $"{member} was to reach {range} and has reached {await reached}");
        }
        catch (OperationCanceledException)
        {
            // The command was lost, or there is no quorum.
        }
    }

    private async Task SubmitOversizedAsync()
    {
        var note = new Note(id, _notes++, Plan.MaxCommandBytes - Note.HeaderBytes + 1);
        var submission = Ledger.Begin(member, [note], isExecute: true);
        Ledger.Refused(submission);
        try
        {
            await handle.ExecuteAsync(note);
            world.Fail("call-outcome", $"{member} has taken {note}, which is too large");
        }
        catch (DatumTooLargeException)
        {
            // Expected.
        }
    }

    private void CheckTermination(GroupTerminatedException error)
    {
        if (member.IsRunning)
            world.Fail("progress", $"{member} ends without a cause: {error}");
        else if (member.IsBroken && !member.IsStopping && error.InnerException is not BrokenMachineException)
            world.Fail("RE-5", $"{member} does not say that its machine failed: {error}");
    }

    private Note NextNote() => new(
        id, _notes++, _random.NextBelow(4) == 0 ? _random.NextBelow(Plan.MaxCommandBytes - Note.HeaderBytes + 1) : 0);
}
