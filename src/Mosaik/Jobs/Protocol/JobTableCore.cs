using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Histories;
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
    private long _lastNumber, _lastToken;

    public SessionTable Sessions { get; } = new();

    /// <summary>The leader's timestamp on the last applied command, in Unix milliseconds.</summary>
    public long Time { get; private set; }

    /// <summary>The feature level. The first level 2 command raises it, so an offline replica can derive the level from the log alone.</summary>
    public int Level { get; private set; } = 1;

    public JobIds Ids => _ids;

    /// <summary>The ids of the jobs that the last command has removed from a consumer group or turned into dead letters.</summary>
    public List<string> EndedIds { get; } = [];

    public IEnumerable<Assignment> Running => Holders.SelectMany(static holder => holder.Running.Values);

    public IReadOnlyList<Backlog> Groups => _groups;

    public IList<Holder> Holders => _holders.Values;

    /// <summary>When the next delayed job is due or the next dead letter expires, or <see cref="long.MaxValue"/>.</summary>
    public long NextDue => _groups.Count == 0 ? long.MaxValue : _groups.Min(static group => Math.Min(group.NextDue, group.NextDeletion));

    public Holder? FindHolder(ulong session) => _holders.GetValueOrDefault(session);

    public Backlog? FindGroup(string name)
    {
        // A loop avoids allocating a predicate, because every replica calls this method for every job.
        foreach (var group in _groups)
        {
            if (group.Name == name)
                return group;
        }

        return null;
    }

    /// <summary>
    /// Returns the progress of a recurring job: the time up to which occurrences have been enqueued, and the schedule that was used most
    /// recently. Returns null if the job is unknown.
    /// </summary>
    public Occurrence? FindSchedule(string name) => _schedules.GetValueOrDefault(name);

    /// <summary>Prevents a restored queue from reusing job numbers, by which operators and handlers identify jobs.</summary>
    public void SkipNumbers(NumberSkip skip) => _lastNumber = (long)skip.Apply((ulong)_lastNumber);

    public void Apply(JobCommand command, long time)
    {
        if (!Sessions.IsNew(command.Number))
            return;
        Time = Math.Max(Time, time);
        EndedIds.Clear();
        var extension = command.Extension;
        if (extension is not null)
            Level = 2;
        var sender = Renew(command.Number.Session, command.Presence, extension?.Subscriptions);
        var hasGroups = Array.TrueForAll(command.Admission.Groups, TryAddGroup);
        _ids.Expire(Time);
        foreach (var group in _groups)
        {
            group.Totals.Sample(Time);
            group.Promote(Time, promotionLimit);
            EnforcePolicy(group);
        }

        var results = new List<int>(command.Settlements.Length + command.Jobs.Length);
        foreach (var settlement in command.Settlements)
            results.Add(Settle(sender, settlement, command.Admission));
        var isFull = false;
        var origin = extension?.Origin ?? JobOrigin.Publisher;
        for (var i = 0; i < command.Jobs.Length; i++)
            results.Add(hasGroups ? Enqueue(command.Jobs[i], extension?.Details[i] ?? default, origin, command.Admission, ref isFull) : JobReply.TooManyGroups);
        results.AddRange(command.Operations.Select(Operate));
        foreach (var control in extension?.Controls ?? [])
            results.Add(ApplyControl(control, command.Admission));
        if (sender is { Presence.Offers: [], Running.Count: 0 })
            _holders.Remove(sender.Session);
        foreach (var expiration in command.Expirations)
            Expire(expiration, command.Admission);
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
            _groups.Add(new Backlog(new GroupTotals()) { Policy = new(Subscription.Unrestricted, null, IsPaused, []) });
        _groups[^1].Totals.Name = name;
        _groups[^1].Totals.Sample(Time);
        return true;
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
            Release(group, job, group.Dead.ContainsKey(job.Number) ? JobState.Discarded : JobState.Canceled);
        _groups.Remove(group);
        return JobReply.Accepted;
    }

    private int TakeDead(Backlog group, Operation operation)
    {
        StoredJob[] selected = operation.Number == 0 ? [.. group.Dead.Values] : group.Dead.TryGetValue(operation.Number, out var one) ? [one] : [];
        foreach (var job in selected)
        {
            if (operation.Verb == Verb.Remove)
                Delete(group, job);
            else
                group.Add(Replace(group, group.Take(JobPlace.Dead, job), Time, null), Time);
        }

        return selected.Length;
    }
}
