using Mosaik.Waiting;

namespace Mosaik.Jobs.Protocol;

// Assigns jobs to workers, and handles reported job results (settlements) and expired leases. A holder is a process that has workers or
// assigned jobs.
internal sealed partial class JobTableCore
{
    /// <summary>
    /// A job that was running during this many process crashes is suspected of causing them. A process is assigned only one suspect job at
    /// a time, so that the real cause is isolated and the other suspects can finish.
    /// </summary>
    public const int SuspectCrashes = 2;

    private static bool IsSuspect(StoredJob job) => job.History?.Crashes >= SuspectCrashes;

    private Holder Renew(ulong session, Presence presence)
    {
        if (!_holders.TryGetValue(session, out var holder))
            _holders.Add(session, holder = new Holder(session, presence));
        (holder.Presence, holder.SeenAt) = (presence, Time);
        foreach (var offer in presence.Offers)
            TryAddGroup(offer.Group); // on failure, the sender sees that the group is missing and fails its worker
        return holder;
    }

    private int Settle(Holder sender, Settlement settlement)
    {
        if (!sender.Running.Remove(settlement.Token, out var attempt))
            return JobReply.Ignored;
        var (group, job, history) = (GroupOf(attempt), attempt.Job, attempt.Job.History ?? JobHistory.None);
        if (settlement.Outcome == Outcome.Completed)
        {
            group.Totals.Completed++;
            group.ReleaseKey(job);
            Release(job);
            return JobReply.Accepted;
        }

        if (settlement.Outcome != Outcome.Returned)
        {
            group.Totals.Failed++;
            history = settlement.Outcome == Outcome.Declined ? history with { Declines = history.Declines + 1 } : history with { Failures = history.Failures + 1 };
        }

        // A job that is returned without a delay keeps its due time, and thus its position at the front of the queue.
        var dueAt = settlement is { Outcome: Outcome.Returned, DelayMs: 0 } ? job.DueAt : Time + settlement.DelayMs;
        if (settlement.Outcome == Outcome.Dead)
            DeadLetter(group, job, history with { Error = settlement.Error });
        else
            group.Add(Replace(job, dueAt, history), Time);
        return JobReply.Accepted;
    }

    private void Expire(Expiration expiration)
    {
        if (FindHolder(expiration.Session) is not { } holder || holder.Presence.Renewal != expiration.Renewal)
            return;
        _holders.Remove(holder.Session);
        foreach (var attempt in holder.Running.Values)
        {
            var (group, job, history) = (GroupOf(attempt), attempt.Job, attempt.Job.History ?? JobHistory.None);
            history = history with { Crashes = history.Crashes + 1 };
            group.Totals.Failed++;
            if (history.Crashes < attempt.MaxCrashes)
            {
                group.Add(Replace(job, job.DueAt, history), Time);
                continue;
            }

            var error = FormattableString.Invariant(
                $"The process that ran this job crashed or lost its lease {history.Crashes} times. The last node was {holder.Presence.Node}.");
            DeadLetter(group, job, history with { Error = error });
        }
    }

    private void DeadLetter(Backlog group, StoredJob job, JobHistory history)
    {
        group.Dead.Add(job.Number, Replace(job, Time, history));
        group.ReleaseKey(job);
    }

    private void Dispatch(Backlog group, Holder? sender)
    {
        // Assign previously interrupted jobs only to the sender of the current command, which is known to be alive. Any other process may
        // have crashed already, and that crash would wrongly be counted against the job.
        if (group.Interrupted.Count > 0 && sender?.OfferFor(group.Name) is { } own)
            DispatchInterrupted(group, sender, own);
        if (!group.HasReady)
            return;
        var turns = new Queue<(Holder Holder, Offer Offer, int Free)>();
        foreach (var holder in Holders.OrderBy(holder => holder.Session <= group.Totals.LastSession))
        {
            var isResponsive = Time - holder.SeenAt <= holder.Presence.LeaseMs / 4;
            if (isResponsive && holder.OfferFor(group.Name) is { } offer && offer.Slots - holder.CountRunning(group.Name) is > 0 and var free)
                turns.Enqueue((holder, offer, free));
        }

        while (group.HasReady && turns.TryDequeue(out var turn))
        {
            Assign(turn.Holder, turn.Offer, group.TakeReady());
            group.Totals.LastSession = turn.Holder.Session;
            if (--turn.Free > 0)
                turns.Enqueue(turn);
        }
    }

    private void DispatchInterrupted(Backlog group, Holder holder, Offer offer)
    {
        var free = offer.Slots - holder.CountRunning(group.Name);
        var hasSuspect = holder.Running.Values.Any(static attempt => IsSuspect(attempt.Job));
        foreach (var job in free > 0 ? group.Interrupted.ToArray() : [])
        {
            if (free == 0 || (hasSuspect && IsSuspect(job)))
                continue;
            group.Interrupted.Remove(job);
            Assign(holder, offer, job);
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
