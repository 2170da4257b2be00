using Mosaik.Groups.Protocol.Calls;
using Mosaik.Postcard;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Protocol;

/// <summary>The replicated state of a work queue (docs/protocol/jobs.md). Applying a command also assigns ready jobs to workers.</summary>
/// <param name="promotionLimit">The maximum number of delayed jobs per consumer group that become ready when one command is applied.</param>
internal sealed partial class JobTableCore(int promotionLimit = JobLimits.BatchItems)
{
    private readonly List<Backlog> _groups = [];
    private readonly SortedList<ulong, Holder> _holders = [];
    private readonly SortedList<string, Occurrence> _schedules = new(StringComparer.Ordinal);
    private readonly JobIds _ids = new();
    private long _lastNumber, _lastToken, _jobBytes;

    public SessionTable Sessions { get; } = new();

    /// <summary>The leader's timestamp on the last applied command, in Unix milliseconds.</summary>
    public long Time { get; private set; }

    /// <summary>The size of the queue, as counted against the <c>MaxBytes</c> limit.</summary>
    public long Bytes => _jobBytes + _ids.Bytes;

    public IReadOnlyList<Backlog> Groups => _groups;

    public IList<Holder> Holders => _holders.Values;

    /// <summary>When the next delayed job is due, or <see cref="long.MaxValue"/> if there is no delayed job.</summary>
    public long NextDue => _groups.Count == 0 ? long.MaxValue : _groups.Min(static group => group.NextDue);

    public Holder? FindHolder(ulong session) => _holders.GetValueOrDefault(session);

    public Backlog? FindGroup(string name) => _groups.Find(group => group.Name == name);

    /// <summary>
    /// Returns the progress of a recurring job: the time up to which occurrences have been enqueued, and the schedule that was used most
    /// recently. Returns null if the job is unknown.
    /// </summary>
    public Occurrence? FindSchedule(string name) => _schedules.GetValueOrDefault(name);

    /// <summary>Returns the number of bytes that a new job would add to the queue's size.</summary>
    public long BytesOf(NewJob job) =>
        (Math.Max(1L, _groups.Count) * (JobLimits.Overhead + job.Body.Length)) + JobIds.BytesOf(JobBody.TextOf(new JobBody(job.Body).Id));

    public void Apply(JobCommand command, long time)
    {
        if (!Sessions.IsNew(command.Number))
            return;
        Time = Math.Max(Time, time);
        var sender = Renew(command.Number.Session, command.Presence);
        var hasGroups = Array.TrueForAll(command.Admission.Groups, TryAddGroup);
        _ids.Expire(Time);
        foreach (var group in _groups)
        {
            group.Totals.Sample(Time);
            group.Promote(Time, promotionLimit);
        }

        var results = new List<int>(command.Settlements.Length + command.Jobs.Length);
        foreach (var settlement in command.Settlements)
            results.Add(Settle(sender, settlement));
        var isFull = false;
        foreach (var job in command.Jobs)
            results.Add(hasGroups ? Enqueue(job, command.Admission, ref isFull) : JobReply.TooManyGroups);
        results.AddRange(command.Operations.Select(Operate));
        if (sender is { Presence.Offers: [], Running.Count: 0 })
            _holders.Remove(sender.Session);
        foreach (var expiration in command.Expirations)
            Expire(expiration);
        foreach (var group in _groups)
            Dispatch(group, FindHolder(sender.Session));
        Sessions.Record(command.Number, PostcardSerializer.Default.Encode(new JobReply([.. results])));
        Invariant.Always(_jobBytes >= 0, "a job is released only once");
    }

    private bool TryAddGroup(string name)
    {
        if (FindGroup(name) is not null)
            return true;
        if (_groups.Count == JobLimits.Groups)
            return false;
        if (_groups is not [{ Name: "" }])
            _groups.Add(new Backlog(new GroupTotals()));
        _groups[^1].Totals.Name = name;
        _groups[^1].Totals.Sample(Time);
        return true;
    }

    private int Enqueue(NewJob job, Admission admission, ref bool isFull)
    {
        var id = JobBody.TextOf(new JobBody(job.Body).Id);
        if (id is not null && _ids.Contains(id))
            return JobReply.Ignored;
        if (job.Occurrence is { } due && (due.At > Time || due.At <= FindSchedule(due.Name)?.At))
            return JobReply.Ignored;

        // Once a job does not fit, reject the remaining jobs of the command too, so that a smaller job cannot overtake it.
        isFull = isFull || Bytes + BytesOf(job) > admission.MaxBytes;
        if (isFull)
            return JobReply.Full;
        if (_groups.Count == 0)
            TryAddGroup("");
        if (id is not null)
            _ids.Add(new KnownId(id, _groups.Count, admission.IdWindowMs));
        if (job.Occurrence is { } occurrence)
            SetSchedule(occurrence.Name, occurrence.Definition);
        var stored = new StoredJob(++_lastNumber, Time + job.DelayMs, job.Body, null);
        foreach (var group in _groups)
        {
            group.Add(stored, Time);
            group.Totals.Enqueued++;
            _jobBytes += stored.CountBytes();
        }

        return JobReply.Accepted;
    }

    /// <summary>
    /// Marks all occurrences of a recurring job up to the current time as enqueued. Occurrences that were missed during an outage therefore
    /// result in a single run.
    /// </summary>
    private void SetSchedule(string name, string definition)
    {
        if (_schedules.Count == JobLimits.Schedules && !_schedules.ContainsKey(name) && _schedules.Values.MinBy(static last => last.At) is { } oldest)
            _schedules.Remove(oldest.Name);
        _schedules[name] = new Occurrence(name, definition, Time);
    }

    private int Operate(Operation operation)
    {
        switch (operation.Verb)
        {
            case Verb.AddSchedule when FindSchedule(operation.Name) is null:
                SetSchedule(operation.Name, operation.Definition);
                return JobReply.Accepted;
            case Verb.RemoveGroup when FindGroup(operation.Name) is { } group:
                return RemoveGroup(group);
            case Verb.Requeue or Verb.Remove:
                return _groups.Where(group => operation.Name == "" || group.Name == operation.Name).Sum(group => TakeDead(group, operation));
            default:
                return JobReply.Ignored;
        }
    }

    private int RemoveGroup(Backlog group)
    {
        if (Holders.Any(holder => holder.OfferFor(group.Name) is not null || holder.CountRunning(group.Name) > 0))
            return JobReply.GroupInUse;
        foreach (var job in group.Copy().SelectMany(static part => part.Jobs))
            Release(job);
        _groups.Remove(group);
        return JobReply.Accepted;
    }

    private int TakeDead(Backlog group, Operation operation)
    {
        StoredJob[] selected = operation.Number == 0 ? [.. group.Dead.Values] : group.Dead.TryGetValue(operation.Number, out var one) ? [one] : [];
        foreach (var job in selected)
        {
            group.Dead.Remove(job.Number);
            if (operation.Verb == Verb.Remove)
                Release(job);
            else
                group.Add(Replace(job, Time, null), Time);
        }

        return selected.Length;
    }

    private StoredJob Replace(StoredJob job, long dueAt, JobHistory? history)
    {
        var next = job with { DueAt = dueAt, History = history };
        _jobBytes += next.CountBytes() - job.CountBytes();
        return next;
    }

    private void Release(StoredJob job)
    {
        _jobBytes -= job.CountBytes();
        if (JobBody.TextOf(new JobBody(job.Body).Id) is { } id)
            _ids.Release(id, Time);
    }
}
