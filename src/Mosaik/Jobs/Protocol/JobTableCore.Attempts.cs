using Mosaik.Waiting;

namespace Mosaik.Jobs.Protocol;

// Assigns jobs to workers, and handles reported job results (settlements) and expired leases.
internal sealed partial class JobTableCore
{
    /// <summary>
    /// A job that was running during this many process crashes is suspected of causing them. A process is assigned only one suspect job at
    /// a time, so that the real cause is isolated and the other suspects can finish.
    /// </summary>
    public const int SuspectCrashes = 2;

    private static bool IsSuspect(StoredJob job) => job.History?.Crashes >= SuspectCrashes;

    private Holder Renew(ulong session, Presence presence, Subscription[]? subscriptions)
    {
        var previousOffers = FindHolder(session)?.Presence.Offers ?? [];
        if (!_holders.TryGetValue(session, out var holder))
            _holders.Add(session, holder = new Holder(session, presence));
        (holder.Presence, holder.SeenAt, holder.Subscriptions) = (presence, Time, subscriptions ?? holder.Subscriptions);
        foreach (var offer in presence.Offers)
            TryAddGroup(offer.Group); // on failure, the sender sees that the group is missing and fails its worker
        UpdateSubscriptions(previousOffers, presence.Offers, subscriptions is not null);
        return holder;
    }

    private int Settle(Holder sender, Settlement settlement, Admission admission)
    {
        if (!sender.Running.Remove(settlement.Token, out var attempt))
            return JobReply.Ignored;
        var (group, job, history) = (GroupOf(attempt), attempt.Job, attempt.Job.History ?? JobHistory.None);
        var isWithdrawn = sender.Withdrawn.Remove(settlement.Token);
        if (settlement.Outcome == Outcome.Completed)
        {
            group.Totals.Completed++;
            group.RecentFailures = (0, "");
            Finish(group, job, JobState.Completed, isWithdrawn);
            return JobReply.Accepted;
        }

        if (settlement.Outcome != Outcome.Returned)
        {
            history = settlement.Outcome == Outcome.Declined ? history with { Declines = history.Declines + 1 } : history with { Failures = history.Failures + 1 };
            history = history with { Error = RecordFailure(group, job, settlement.Error, settlement.Outcome == Outcome.Dead, admission) };
        }

        // A job that is returned without a delay keeps its due time, and thus its position at the front of the queue.
        var dueAt = settlement is { Outcome: Outcome.Returned, DelayMs: 0 } ? job.DueAt : Time + settlement.DelayMs;
        if (isWithdrawn || settlement.Outcome == Outcome.Discarded)
            Finish(group, Replace(group, job, Time, history), isWithdrawn ? JobState.Canceled : JobState.Discarded, isWithdrawn);
        else if (settlement.Outcome == Outcome.Dead)
            DeadLetter(group, job, history);
        else
            group.Add(Replace(group, job, dueAt, history), Time);
        return JobReply.Accepted;
    }

    private void Expire(Expiration expiration, Admission admission)
    {
        if (FindHolder(expiration.Session) is not { } holder || holder.Presence.Renewal != expiration.Renewal)
            return;
        _holders.Remove(holder.Session);
        UpdateSubscriptions(holder.Presence.Offers, [], hasNewSubscriptions: false);
        foreach (var attempt in holder.Running.Values)
        {
            var (group, job, history) = (GroupOf(attempt), attempt.Job, attempt.Job.History ?? JobHistory.None);
            history = history with { Crashes = history.Crashes + 1 };
            var isRetried = history.Crashes < attempt.MaxCrashes;
            var times = history.Crashes == 1 && isRetried ? "once" : FormattableString.Invariant($"{history.Crashes} times");
            var error = $"The process that ran this job crashed or lost its lease {times}. The last node was {holder.Presence.Node}.";
            history = history with { Error = RecordFailure(group, job, error, !isRetried, admission) };
            if (holder.Withdrawn.ContainsKey(attempt.Token))
                Finish(group, job, JobState.Canceled, isWithdrawn: true);
            else if (isRetried)
                group.Add(Replace(group, job, job.DueAt, history), Time);
            else
                DeadLetter(group, job, history);
        }
    }

    /// <summary>Counts a failed attempt, and returns the part of the error that is stored with the job.</summary>
    private string RecordFailure(Backlog group, StoredJob job, string error, bool isDeadLetter, Admission admission)
    {
        group.Totals.Failed++;
        group.RecentFailures = (group.RecentFailures.Count + 1, error.Length > 0 ? error : group.RecentFailures.LastError);
        _ids.RecordError(job, error);
        return Level > 1 ? FitError(error, admission.MaxBytes) : isDeadLetter ? error : "";
    }

    /// <summary>Removes a job after its last attempt, and unblocks the jobs that were waiting for that attempt.</summary>
    private void Finish(Backlog group, StoredJob job, JobState outcome, bool isWithdrawn)
    {
        group.ReleaseKey(job);
        Release(group, job, outcome);
        if (isWithdrawn && _ids.Find(job.ReadId()) is { } entry && group.Find(entry.Number) is { } successor && group.GetPlace(successor) == JobPlace.Successor)
            group.Add(group.Take(JobPlace.Successor, successor), Time);
    }

    private void DeadLetter(Backlog group, StoredJob job, JobHistory history)
    {
        group.Put(JobPlace.Dead, Replace(group, job, Time, history));
        group.ReleaseKey(job);
        if (job.ReadId() is { } id)
            EndedIds.Add(id);
    }

    /// <summary>Returns how many more jobs the pause and the concurrency limit allow a group to run.</summary>
    private int CountPermits(Backlog group) =>
        group.Policy.IsPaused ? 0 : ConcurrencyLimit == 0 ? int.MaxValue : ConcurrencyLimit - Holders.Sum(holder => holder.CountRunning(group.Name));

    private void Dispatch(Backlog group, Holder? sender)
    {
        // Assign previously interrupted jobs only to the sender of the current command, which is known to be alive. Any other process may
        // have crashed already, and that crash would wrongly be counted against the job.
        if (group[JobPlace.Interrupted].Count > 0 && sender?.OfferFor(group.Name) is { } own)
            DispatchInterrupted(group, sender, own);
        if (!group.HasReady)
            return;
        var turns = new Queue<(Holder Process, Offer Offer, int FreeSlots)>();
        foreach (var holder in Holders.OrderBy(holder => holder.Session <= group.Totals.LastSession))
        {
            var isResponsive = Time - holder.SeenAt <= holder.Presence.LeaseMs / 4;
            if (isResponsive && holder.OfferFor(group.Name) is { } offer && offer.Slots - holder.CountRunning(group.Name) is > 0 and var free)
                turns.Enqueue((holder, offer, free));
        }

        for (var permits = CountPermits(group); permits > 0 && group.HasReady && turns.TryDequeue(out var turn); permits--)
        {
            Assign(turn.Process, turn.Offer, group.TakeFirst(JobPlace.Ready));
            group.Totals.LastSession = turn.Process.Session;
            if (--turn.FreeSlots > 0)
                turns.Enqueue(turn);
        }
    }

    private void DispatchInterrupted(Backlog group, Holder holder, Offer offer)
    {
        var free = Math.Min(CountPermits(group), offer.Slots - holder.CountRunning(group.Name));
        var hasSuspect = holder.Running.Values.Any(static attempt => IsSuspect(attempt.Job));
        foreach (var job in free > 0 ? group[JobPlace.Interrupted].ToArray() : [])
        {
            if (free == 0 || (hasSuspect && IsSuspect(job)))
                continue;
            Assign(holder, offer, group.Take(JobPlace.Interrupted, job));
            (free, hasSuspect) = (free - 1, hasSuspect || IsSuspect(job));
        }
    }

    private void Assign(Holder holder, Offer offer, StoredJob job)
    {
        // Fencing tokens are based on the clock, so that they keep increasing even if the queue is restored from a backup or bootstrapped
        // again.
        _lastToken = Math.Max(_lastToken + 1, Time * 1000);
        holder.Running.Add(_lastToken, new Assignment(_lastToken, holder.Session, offer.Group, job, Time, offer.MaxCrashes));
    }

    private Backlog GroupOf(Assignment attempt) =>
        FindGroup(attempt.Group) ?? throw new InvariantException("a consumer group exists while it has running jobs");
}
