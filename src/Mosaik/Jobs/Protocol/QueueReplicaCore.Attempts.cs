using Mosaik.Waiting;

namespace Mosaik.Jobs.Protocol;

// The part of a work queue's state machine that tracks attempts, which are the individual runs of a job:
// 1. RenewLease records a worker process (identified by a session id) and its offers: how many jobs it can run per consumer group.
// 2. Dispatch assigns ready jobs to processes with free slots. A fencing token identifies each attempt.
// 3. Settle applies the outcome that the process reports.
// 4. If the process stops renewing its lease instead, ExpireLease counts a crash against each of its jobs.
//
// A withdrawn job was canceled or replaced while running, and is not retried. Its replacement, the successor, waits for the attempt to end.
// Time is the queue's replicated clock in Unix milliseconds.
internal sealed partial class QueueReplicaCore
{
    /// <summary>
    /// A job that was running during this many process crashes is suspected of causing them. A process is assigned only one suspect job at
    /// a time, so that the real cause is isolated and the other suspects can finish.
    /// </summary>
    public const int SuspectCrashThreshold = 2;

    private static bool IsSuspect(StoredJob job) => job.History?.CrashCount >= SuspectCrashThreshold;

    private WorkerProcess RenewLease(ulong session, WorkerHeartbeat heartbeat, Subscription[]? subscriptions)
    {
        var previousOffers = FindProcess(session)?.Heartbeat.Offers ?? [];
        if (!_processes.TryGetValue(session, out var process))
            _processes.Add(session, process = new WorkerProcess(session, heartbeat));
        process.Heartbeat = heartbeat;
        process.LastSeenAt = Time;
        process.Subscriptions = subscriptions ?? process.Subscriptions;
        foreach (var offer in heartbeat.Offers)
            TryEnsureGroup(offer.Group); // on failure, the sender sees that the group is missing and fails its worker
        UpdateSubscriptions(previousOffers, heartbeat.Offers, hasNewSubscriptions: subscriptions is not null);
        return process;
    }

    private int Settle(WorkerProcess sender, Settlement settlement, AdmissionSettings admission)
    {
        if (!sender.RunningJobs.Remove(settlement.Token, out var attempt))
            return JobReply.Ignored;
        var group = GetGroup(attempt);
        var job = attempt.Job;
        var history = job.History ?? JobHistory.None;
        var isWithdrawn = sender.WithdrawnJobs.Remove(settlement.Token);
        if (settlement.Outcome == Outcome.Completed)
        {
            group.Counters.CompletedCount++;
            group.RecentFailures = (0, "");
            Finish(group, job, JobState.Completed, isWithdrawn);
            return JobReply.Accepted;
        }

        // Returned means that the job was not started, was canceled or was postponed. Declined means that the worker cannot deserialize
        // the job. Neither uses up an attempt. Discarded is a final failure that leaves no dead letter.
        if (settlement.Outcome != Outcome.Returned)
        {
            history = settlement.Outcome == Outcome.Declined
                ? history with { DeclineCount = history.DeclineCount + 1 }
                : history with { FailureCount = history.FailureCount + 1 };
            history = history with { Error = RecordFailure(group, job, settlement.Error, settlement.Outcome == Outcome.DeadLetter, admission) };
        }

        // A job that is returned without a delay keeps its due time, and thus its position at the front of the queue.
        var dueAt = settlement is { Outcome: Outcome.Returned, DelayMs: 0 } ? job.DueAt : Time + settlement.DelayMs;
        if (isWithdrawn || settlement.Outcome == Outcome.Discarded)
            Finish(group, UpdateJob(group, job, Time, history), isWithdrawn ? JobState.Canceled : JobState.Discarded, isWithdrawn);
        else if (settlement.Outcome == Outcome.DeadLetter)
            MoveToDeadLetters(group, job, history);
        else
            group.Add(UpdateJob(group, job, dueAt, history), Time);
        return JobReply.Accepted;
    }

    private void ExpireLease(LeaseExpiration expiration, AdmissionSettings admission)
    {
        // RenewalTicks identifies a heartbeat. Ignore the expiration if the process has sent another heartbeat in the meantime.
        if (FindProcess(expiration.Session) is not { } process || process.Heartbeat.RenewalTicks != expiration.RenewalTicks)
            return;
        _processes.Remove(process.Session);
        UpdateSubscriptions(process.Heartbeat.Offers, [], hasNewSubscriptions: false);
        foreach (var attempt in process.RunningJobs.Values)
        {
            var group = GetGroup(attempt);
            var job = attempt.Job;
            var history = job.History ?? JobHistory.None;
            history = history with { CrashCount = history.CrashCount + 1 };
            var isRetried = history.CrashCount < attempt.MaxCrashes;
            var times = history.CrashCount == 1 && isRetried ? "once" : FormattableString.Invariant($"{history.CrashCount} times");
            var error = $"The process that ran this job crashed or lost its lease {times}. The last node was {process.Heartbeat.Node}.";
            history = history with { Error = RecordFailure(group, job, error, isDeadLetter: !isRetried, admission) };
            if (process.WithdrawnJobs.ContainsKey(attempt.FencingToken))
                Finish(group, job, JobState.Canceled, isWithdrawn: true);
            else if (isRetried)
                group.Add(UpdateJob(group, job, job.DueAt, history), Time);
            else
                MoveToDeadLetters(group, job, history);
        }
    }

    /// <summary>Counts a failure, and returns the error text to store with the job.</summary>
    private string RecordFailure(ConsumerGroupState group, StoredJob job, string error, bool isDeadLetter, AdmissionSettings admission)
    {
        group.Counters.FailedCount++;
        group.RecentFailures = (group.RecentFailures.Count + 1, error.Length > 0 ? error : group.RecentFailures.LastError);
        _ids.RecordError(job, error); // for status queries by the application's job id

        // The first version of the state machine (feature level 1) stores errors only for dead letters.
        if (FeatureLevel > 1)
            return TruncateError(error, admission.MaxBytes);
        return isDeadLetter ? error : "";
    }

    /// <summary>Removes a job after its last attempt, and unblocks the jobs that were waiting for that attempt.</summary>
    private void Finish(ConsumerGroupState group, StoredJob job, JobState outcome, bool isWithdrawn)
    {
        group.ReleaseKey(job);
        ReleaseBytesAndId(group, job, outcome);
        if (!isWithdrawn || _ids.Find(job.ReadId()) is not { } entry)
            return;

        // If the job was replaced, its id now refers to the successor.
        if (group.Find(entry.Number) is { } successor && group.GetListKind(successor) == JobListKind.Successor)
            group.Add(group.Take(JobListKind.Successor, successor), Time);
    }

    private void MoveToDeadLetters(ConsumerGroupState group, StoredJob job, JobHistory history)
    {
        group.AddToList(JobListKind.DeadLetters, UpdateJob(group, job, Time, history));
        group.ReleaseKey(job);
        if (job.ReadId() is { } id)
            FinishedIds.Add(id);
    }

    /// <summary>Returns how many more jobs the pause and the concurrency limit allow a group to run.</summary>
    private int CountPermits(ConsumerGroupState group)
    {
        if (group.Policy.IsPaused)
            return 0;
        return ConcurrencyLimit == 0 ? int.MaxValue : ConcurrencyLimit - Processes.Sum(process => process.CountRunning(group.Name));
    }

    private void Dispatch(ConsumerGroupState group, WorkerProcess? sender)
    {
        // Assign jobs that an expired lease interrupted only to the sender of the current command, which is known to be alive. Any other
        // process may have crashed already, and that crash would wrongly be counted against the job.
        if (group[JobListKind.Interrupted].Count > 0 && sender?.FindOffer(group.Name) is { } senderOffer)
            DispatchInterrupted(group, sender, senderOffer);
        if (!group.HasReadyJobs)
            return;
        var candidates = new Queue<(WorkerProcess Process, WorkerOffer Offer, int FreeSlots)>();
        // Round robin: start after the process that received the last job (false sorts before true).
        foreach (var process in Processes.OrderBy(process => process.Session <= group.Counters.LastAssignedSession))
        {
            // A process that has been silent for a quarter of its lease may have crashed, so it gets no new jobs.
            var isResponsive = Time - process.LastSeenAt <= process.Heartbeat.LeaseMs / 4;
            if (!isResponsive || process.FindOffer(group.Name) is not { } offer)
                continue;
            var freeSlots = offer.Slots - process.CountRunning(group.Name);
            if (freeSlots > 0)
                candidates.Enqueue((process, offer, freeSlots));
        }

        for (var permits = CountPermits(group); permits > 0 && group.HasReadyJobs && candidates.TryDequeue(out var candidate); permits--)
        {
            Assign(candidate.Process, candidate.Offer, group.TakeFirst(JobListKind.Ready));
            group.Counters.LastAssignedSession = candidate.Process.Session;
            if (--candidate.FreeSlots > 0)
                candidates.Enqueue(candidate);
        }
    }

    private void DispatchInterrupted(ConsumerGroupState group, WorkerProcess process, WorkerOffer offer)
    {
        var freeSlots = Math.Min(CountPermits(group), offer.Slots - process.CountRunning(group.Name));
        var hasSuspect = process.RunningJobs.Values.Any(static attempt => IsSuspect(attempt.Job));
        foreach (var job in freeSlots > 0 ? group[JobListKind.Interrupted].ToArray() : [])
        {
            if (freeSlots == 0 || (hasSuspect && IsSuspect(job)))
                continue;
            Assign(process, offer, group.Take(JobListKind.Interrupted, job));
            freeSlots--;
            hasSuspect = hasSuspect || IsSuspect(job);
        }
    }

    private void Assign(WorkerProcess process, WorkerOffer offer, StoredJob job)
    {
        // Fencing tokens follow the clock in microseconds, so that they keep increasing after a restore or a new bootstrap.
        _lastFencingToken = Math.Max(_lastFencingToken + 1, Time * 1000);
        process.RunningJobs.Add(_lastFencingToken, new Assignment(_lastFencingToken, process.Session, offer.Group, job, Time, offer.MaxCrashes));
    }

    private ConsumerGroupState GetGroup(Assignment attempt) =>
        FindGroup(attempt.Group) ?? throw new InvariantException("a consumer group exists while it has running jobs");
}
