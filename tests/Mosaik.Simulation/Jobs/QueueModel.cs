using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Postcard;
using static Mosaik.Simulation.Jobs.LogWorld;

namespace Mosaik.Simulation.Jobs;

/// <summary>
/// The documented behavior of a queue, as a flat list of jobs. The model takes from the real queue only whether a job fits, which types are
/// subscribed, and which jobs are assigned. The model checks those assignments, and predicts everything else.
/// </summary>
internal sealed class QueueModel
{
    private readonly SortedDictionary<string, (long Number, JobState Outcome, long EndedAt)> _ids = new(StringComparer.Ordinal);
    private readonly Dictionary<ulong, long> _renewals = [];
    private readonly SortedSet<string> _groups = new(StringComparer.Ordinal);
    private readonly HashSet<string> _canceledIds = new(StringComparer.Ordinal);
    private long _time, _limit, _windowMs;
    private ulong _outboxToken;

    public List<ModelJob> Jobs { get; } = [];

    public HashSet<int> Enqueued { get; } = [];

    public HashSet<string> Paused { get; } = [];

    public long LastNumber { get; private set; }

    /// <summary>Whether a group certainly has a job that any free worker may run. A job after two crashes may have to wait for isolation.</summary>
    public bool HasRunnableJob(string group, long now)
    {
        var busyKeys = Jobs.Where(job => job.Group == group && job is { HasStarted: true, IsDead: false, Key: not null }).Select(static job => job.Key).ToHashSet();
        return HasPermit(group) && Jobs.Exists(job => job.Group == group && job.GetState(now) == JobState.Waiting
            && job.Crashes < QueueReplicaCore.SuspectCrashThreshold && (job.HasStarted || !busyKeys.Contains(job.Key)));
    }

    /// <summary>Applies a command that the real queue has just applied, and compares the results.</summary>
    public void Follow(JobCommand command, QueueReplicaCore table)
    {
        var results = new Queue<int>(PostcardSerializer.Default.Decode<JobReply>(table.Sessions.FindReply(command.Number)).Results);
        (_time, _windowMs, _renewals[command.Number.Session]) = (table.Time, command.AdmissionSettings.DeduplicationWindowMs, command.WorkerHeartbeat.RenewalTicks);
        _groups.UnionWith(command.AdmissionSettings.Groups);
        foreach (var id in _ids.Where(entry => entry.Value.EndedAt + _windowMs <= _time && !Jobs.Exists(job => job.Id == entry.Key)).Select(static entry => entry.Key).ToList())
            _ids.Remove(id);
        foreach (var settlement in command.Settlements)
            Check(results.Dequeue() == Change(job => job.Attempt?.FencingToken == settlement.Token, job => Settle(job, settlement)), "replies match the model", settlement);
        foreach (var (i, job) in command.Jobs.Index())
            Enqueue(job, command.Extension?.Details[i] ?? default, results.Dequeue(), table);
        foreach (var operation in command.Operations)
            Check(results.Dequeue() == Operate(operation), "replies match the model", operation);
        foreach (var control in command.Extension?.Controls ?? [])
            Check(results.Dequeue() == Control(control, command.AdmissionSettings, table), "replies match the model", control);
        foreach (var expiration in command.Expirations.Where(item => _renewals[item.Session] == item.RenewalTicks))
            Change(job => job.Attempt?.Session == expiration.Session, job => Settle(job, new(0, ++job.Crashes < job.Attempt?.MaxCrashes ? Outcome.Retry : Outcome.DeadLetter, 0, "")));
        foreach (var attempt in table.RunningJobs)
            Assign(attempt);
        Compare(table);
    }

    private bool HasPermit(string group) => !Paused.Contains(group) && (_limit == 0 || Jobs.Count(job => job.Group == group && job.Attempt is not null) < _limit);

    private int Change(Predicate<ModelJob> isSelected, Action<ModelJob> change)
    {
        var selected = Jobs.FindAll(isSelected);
        selected.ForEach(change);
        return selected.Count;
    }

    private void End(ModelJob job, JobState outcome)
    {
        Jobs.RemoveAll(other => ReferenceEquals(other, job));
        if (job.Id is { } id && _ids[id] is var entry)
            _ids[id] = (entry.Number, entry.Number == job.Number && outcome > entry.Outcome ? outcome : entry.Outcome, _time);
    }

    private void Settle(ModelJob job, Settlement settlement)
    {
        if (settlement.Outcome is Outcome.Completed or Outcome.Discarded || job.IsWithdrawn)
            End(job, settlement.Outcome == Outcome.Completed ? JobState.Completed : job.IsWithdrawn ? JobState.Canceled : JobState.Discarded);
        (job.Attempt, job.DueAt, job.IsDead) = (null, _time + settlement.DelayMs, settlement.Outcome == Outcome.DeadLetter);
    }

    private void Withdraw(ModelJob job, bool cancels)
    {
        (job.IsWithdrawn, job.IsCanceled) = (true, job.IsCanceled || cancels);
        if (job.Attempt is null)
            End(job, job.IsDead ? JobState.Discarded : JobState.Canceled);
    }

    private void Enqueue(NewJob added, JobDetails details, int result, QueueReplicaCore table)
    {
        var body = new JobBody(added.Body);
        var (id, key) = (JobBody.ToStringOrNull(body.Id), JobBody.ToStringOrNull(body.Key));
        var isDuplicate = id is not null && _ids.ContainsKey(id) && !_canceledIds.Contains(id)
            && (details.IfExists == JobConflict.Ignore || (details.IfExists == JobConflict.ReplaceIfFinished && Jobs.Exists(job => job.Id == id && !job.IsDead)));
        Check((result == JobReply.Ignored) == (isDuplicate || added.ScheduleOccurrence is not null), "exactly the duplicates are ignored", details);
        Check(result != JobReply.GroupFull || IsSubscribed("b"), "a quota blocks only subscribed types", details);
        if (result != JobReply.Accepted)
            return;
        Check(Enqueued.Add(BitConverter.ToInt32(body.Payload)), "a job is enqueued once", ++LastNumber);
        if (id is not null)
        {
            Change(job => job.Id == id, job => Withdraw(job, cancels: false));
            _ids[id] = (LastNumber, JobState.Completed, 0);
            _canceledIds.Remove(id);
        }

        foreach (var group in _groups.Where(IsSubscribed))
        {
            var predecessor = id is null ? null : Jobs.Find(job => (job.Group, job.Id) == (group, id) && (key is null || key != job.Key));
            Jobs.Add(new ModelJob(group, LastNumber, id, key, predecessor) { DueAt = _time + added.DelayMs });
        }

        bool IsSubscribed(string group) => group != "b" || details.Type != "other" || table.FindGroup(group)?.Policy.Subscription.Types is [];
    }

    private int Operate(QueueOperation operation)
    {
        if (operation.Verb == Verb.RemoveGroup)
        {
            Change(job => job.Group == operation.Name, job => End(job, JobState.Canceled));
            return _groups.Remove(operation.Name) ? 1 : 0;
        }

        return Change(Select(operation.Name == "" ? null : operation.Name, JobState.DeadLetter, operation.Number), operation.Verb == Verb.Remove
            ? job => End(job, JobState.Discarded)
            : job => (job.IsDead, job.HasStarted, job.Crashes, job.DueAt) = (false, false, 0, _time));
    }

    private Predicate<ModelJob> Select(string? group, JobState state, long number) =>
        job => (group ?? job.Group) == job.Group && (number == 0 || number == job.Number) && job.GetState(_time) == state && !job.IsCanceled;

    private int Control(JobControl control, AdmissionSettings admission, QueueReplicaCore table)
    {
        string[] groups = control.Group is { } name ? [name] : ["a", "b"];
        switch (control.Verb)
        {
            case ControlVerb.Cancel:
                var canceled = Change(job => job.Id == control.Id && !job.IsCanceled, job => Withdraw(job, cancels: true));
                if (canceled > 0 && control.Id is { } id)
                    _canceledIds.Add(id);
                return canceled;
            case ControlVerb.Remove:
                return Change(Select(control.Group, control.State, control.Number), job => Withdraw(job, cancels: true));
            case ControlVerb.RunNow:
                return Change(Select(control.Group, JobState.Delayed, control.Number), job => job.DueAt = _time);
            case ControlVerb.Pause:
                Paused.UnionWith(groups);
                break;
            case ControlVerb.Resume:
                Paused.ExceptWith(groups);
                break;
            case ControlVerb.LimitConcurrency:
                _limit = control.Number;
                break;
            case ControlVerb.Forward when control.Batch is { } batch && batch.ExpectedToken == _outboxToken:
                _groups.UnionWith(admission.Groups);
                if (table.Receipts.Find(batch.OutboxId) is not { } receipt || (receipt.Token ^ batch.Token) >> ControlWorld.BatchNumberShift != 0)
                    break;
                _outboxToken = receipt.Token;
                foreach (var row in batch.Jobs.Take(receipt.Ids.Length))
                    Enqueue(new(PreparedJob.Decode(row.Job)?.Body ?? [], 0, null), default, JobReply.Accepted, table);
                break;
        }

        return control.Verb == ControlVerb.Barrier ? JobReply.Ignored : JobReply.Accepted;
    }

    private void Assign(Assignment attempt)
    {
        var job = Jobs.Find(job => job.Number == attempt.Job.Number && job.Group == attempt.Group)
            ?? throw new InvariantViolationException("only queued jobs are assigned", $"{attempt}");
        if (job.Attempt?.FencingToken == attempt.FencingToken)
            return;
        Check(job.GetState(_time) == JobState.Waiting, "only due jobs are assigned", job);
        Check(HasPermit(job.Group), "pauses and limits hold", job);
        Check(
            !Jobs.Exists(other => other.Attempt is not null && other.Group == job.Group && ((job.Id is not null && other.Id == job.Id) || (job.Key is not null && other.Key == job.Key))),
            "attempts do not overlap", job);
        (job.Attempt, job.HasStarted) = (attempt, true);
    }

    private void Compare(QueueReplicaCore table)
    {
        foreach (var group in table.Groups)
        {
            var counts = new int[4];
            foreach (var job in Jobs)
                counts[(int)job.GetState(_time)] += job.Group == group.Name ? 1 : 0;
            int[] actual = [group.Delayed, group.WaitingCount, table.RunningJobs.Count(attempt => attempt.Group == group.Name), group.DeadLetters.Count];
            Check(counts.SequenceEqual(actual), "the backlog matches the model", group.Name);
        }

        foreach (var (id, entry) in _ids)
        {
            var copies = Jobs.FindAll(job => job.Id == id);
            var states = copies.Where(job => job.Number == entry.Number).Select(job => job.GetState(_time)).DefaultIfEmpty(JobState.Running);
            var expected = copies.Count == 0 ? entry.Outcome : states.Where(static state => state != JobState.DeadLetter).DefaultIfEmpty(JobState.DeadLetter).Max();
            Check(JobQueries.FindStatus(table, id)?.State == expected, "the status matches the model", (id, expected));
        }
    }
}

/// <summary>The copy of a job in one consumer group. <c>Predecessor</c> is the running job that this job has replaced.</summary>
internal sealed record ModelJob(string Group, long Number, string? Id, string? Key, ModelJob? Predecessor)
{
    public long DueAt { get; set; }

    public Assignment? Attempt { get; set; }

    public int Crashes { get; set; }

    public bool HasStarted { get; set; }

    public bool IsDead { get; set; }

    public bool IsWithdrawn { get; set; }

    public bool IsCanceled { get; set; }

    public JobState GetState(long now) => Attempt is not null ? JobState.Running
        : IsDead ? JobState.DeadLetter : DueAt > now || Predecessor?.Attempt is not null ? JobState.Delayed : JobState.Waiting;
}
