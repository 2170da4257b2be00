using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

// Runs the jobs that a replicated work queue assigns to this process. Each worker offers the queue a number of slots (concurrent jobs) in
// one consumer group. This class does no I/O: it lists the handlers to start or cancel in Effects, and its caller carries them out.
//
// An attempt is one run of a job, and is identified by its fencing token:
// 1. The assignment appears in Replica, the local copy of the queue's state.
// 2. The handler starts once a slot is free. This process's lease must be not just valid but fresh, that is, not about to expire.
//    attempt.Worker is set while the handler runs.
// 3. The attempt is settled: its result is sent to the queue, which removes the assignment. Outcome.Returned gives the job back unfinished.
// A handler that keeps running after its assignment was removed is lingering, and its slot is not offered.
//
// A handler that was refused after it has enqueued jobs is postponed locally: the process keeps the attempt, because only this process knows
// which jobs the handler must not enqueue again. It offers one more slot meanwhile, so that other jobs can run and free the space.
//
// A stopping worker lets its handlers run until DrainDeadline, and then cancels them. Postponed handlers start again during that time. The
// worker then waits until LeaveDeadline for the queue to confirm that it has given back its jobs.
internal sealed partial class JobSessionCore
{
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    // Most handlers exit right after completing their job explicitly. Their slot is still offered as free during this time, which
    // saves a round trip per job.
    private static readonly TimeSpan HandlerExitTimeout = TimeSpan.FromMilliseconds(100);

    // A drain can be shorter than the pause of a postponed handler, so a stopping worker shortens that pause by this time.
    private static readonly TimeSpan DrainHeadStart = TimeSpan.FromMilliseconds(JobLimits.BackpressureDelayMs * 3 / 4);

    private readonly List<LocalWorker> _workers = [];
    private readonly List<LocalAttempt> _attempts = [];
    private readonly HashSet<long> _attemptFencingTokens = [];
    private readonly Queue<LocalAttempt> _attemptsToSettle = [];
    private bool _hasReplicaChanged;
    private TimeSpan _nextHandlerExitDeadline = TimeSpan.MaxValue;

    public IReadOnlyList<LocalWorker> Workers => _workers;

    /// <summary>Whether the workers take no new jobs, because data that their handlers may need is not ready on this node.</summary>
    public bool IsSuspended { get; set; }

    private TimeSpan NextWorkerDeadline => _workers.Aggregate(
        Min(_nextHandlerExitDeadline, _attempts.Exists(DependsOnLease) ? _leases.ValidUntil : TimeSpan.MaxValue),
        static (next, worker) => Min(next, worker.LeaveDeadline ?? worker.DrainDeadline ?? TimeSpan.MaxValue));

    /// <summary>Adds a worker. This process must not already have a worker in the same consumer group.</summary>
    public void AddWorker(LocalWorker worker) => _workers.Add(worker);

    /// <summary>Queues the result of a job attempt for sending. Returns false if a result was already reported for the attempt.</summary>
    public bool Settle(LocalAttempt attempt, Outcome outcome, TimeSpan delay = default, string error = "")
    {
        if (attempt.Settlement is not null)
            return false;
        attempt.Settlement = new Settlement(attempt.Assignment.FencingToken, outcome, (long)Math.Ceiling(delay.TotalMilliseconds), error);
        _attemptsToSettle.Enqueue(attempt);
        return true;
    }

    /// <summary>Frees the slot of a handler that has exited. If the handler reported no result, the job is given back to the queue.</summary>
    public void OnHandlerExited(LocalAttempt attempt)
    {
        Settle(attempt, Outcome.Returned);
        attempt.Worker?.RunningHandlerCount -= 1;
        attempt.Worker = null;
    }

    /// <summary>Frees the slot of a handler that has exited, and starts it again at <paramref name="resumeAt"/>. Returns false if that is impossible.</summary>
    /// <param name="attempt">The attempt, which has no result yet.</param>
    /// <param name="resumeAt">The earliest time of the next start.</param>
    /// <param name="awaitsOwnQueue">Whether the handler can continue only after other jobs of this queue have run.</param>
    public bool TryPostponeLocally(LocalAttempt attempt, TimeSpan resumeAt, bool awaitsOwnQueue)
    {
        if (attempt is not { Worker: ({ IsStopping: false } or { DrainDeadline: not null }) and { } worker, IsAssigned: true, Settlement: null, IsHandlerCanceled: false })
            return false;
        var blocksOtherJobs = CountPostponed(worker) + 1 >= JobLimits.MaxConcurrency
            || (Replica.ConcurrencyLimit > 0 && Replica.Processes.Sum(process => process.CountRunning(worker.Offer.Group)) >= Replica.ConcurrencyLimit);
        if (awaitsOwnQueue && blocksOtherJobs)
            return false;
        worker.RunningHandlerCount--;
        (attempt.Worker, attempt.ResumeAt) = (null, resumeAt);
        return true;
    }

    // A running handler needs the lease until the queue accepts its result. IsSettlementAccepted is null until the queue has replied.
    private static bool DependsOnLease(LocalAttempt attempt) => attempt is { Worker: not null, IsLeaseLost: false, IsSettlementAccepted: not true };

    // Each step calls this method, so it allocates no delegates.
    private IEnumerable<WorkerOffer> GetOffers()
    {
        foreach (var worker in _workers)
        {
            if (!worker.IsStopping && !IsRefused(worker))
                yield return worker.Offer with { Slots = CountOfferedSlots(worker) };
        }

        foreach (var placeholder in GetPlaceholders())
            yield return new WorkerOffer(placeholder.Group, Slots: 0, MaxCrashes: 1);
    }

    private int CountOfferedSlots(LocalWorker worker)
    {
        // After a whole lease period without work, the process is idle. It then offers no slots, so that it can switch to a long lease.
        if (_isIdle || IsSuspended)
            return 0;
        var lingeringCount = _attempts.Count(attempt => attempt.Worker == worker && attempt.IsLingering);
        return Math.Min(JobLimits.MaxConcurrency, worker.Offer.Slots - lingeringCount + CountPostponed(worker));
    }

    private int CountPostponed(LocalWorker worker)
    {
        var count = 0;
        foreach (var attempt in _attempts)
            count += attempt is { ResumeAt: not null, Settlement: null } && attempt.Assignment.Group == worker.Offer.Group ? 1 : 0;
        return count;
    }

    private void AdvanceWorkers(TimeSpan now)
    {
        if (_workers.Count + _attempts.Count == 0 && Replica.FindProcess(_sessionId) is null)
            return;
        if (_hasReplicaChanged)
            ReadAssignments();
        MarkLingeringHandlers(now);
        foreach (var worker in _workers)
        {
            if (worker.DrainDeadline is { } drainDeadline && now >= drainDeadline)
                worker.DrainDeadline = null; // for a stopping worker, null means that the deadline has passed
        }

        var (isLeaseValid, isLeaseFresh) = (now < _leases.ValidUntil, now < _leases.FreshUntil);
        foreach (var attempt in _attempts)
        {
            if (attempt.Worker is { } worker)
                CancelIfNeeded(attempt, worker, isLeaseValid);
            else if (attempt is { IsAssigned: true, Settlement: null })
                StartOrReturnJob(attempt, isLeaseFresh, now);
        }

        _attempts.RemoveAll(attempt =>
        {
            var isFinished = attempt is { IsAssigned: false, Worker: null };
            return isFinished && _attemptFencingTokens.Remove(attempt.Assignment.FencingToken);
        });
        RemoveStoppedWorkers(now);
    }

    private void RemoveStoppedWorkers(TimeSpan now)
    {
        foreach (var worker in _workers.FindAll(worker => worker is { IsStopping: true, RunningHandlerCount: 0 } && (worker.DrainDeadline is null || CountPostponed(worker) == 0)))
        {
            worker.LeaveDeadline ??= now + LeaveTimeout;
            if (now < worker.LeaveDeadline && HasOfferOrRunningJobs(worker.Offer.Group))
                continue;
            _workers.Remove(worker);
            Effects.StoppedWorkers.Add(worker);
        }
    }

    private void ReadAssignments()
    {
        _hasReplicaChanged = false;
        var localProcess = Replica.FindProcess(_sessionId);
        var runningJobs = localProcess?.RunningJobs;
        foreach (var attempt in _attempts)
            attempt.IsAssigned = runningJobs?.ContainsKey(attempt.Assignment.FencingToken) == true;
        foreach (var assignment in runningJobs?.Values ?? [])
        {
            if (_attemptFencingTokens.Add(assignment.FencingToken))
                _attempts.Add(new LocalAttempt(assignment));
        }

        // A withdrawn job was canceled or replaced while it was running. Only a cancellation stops the handler.
        if (localProcess is not { WithdrawnJobs.Count: > 0 })
            return;
        foreach (var attempt in _attempts)
        {
            attempt.IsJobCanceled |=
                localProcess.WithdrawnJobs.GetValueOrDefault(attempt.Assignment.FencingToken) == WithdrawalReason.Canceled;
        }
    }

    private void MarkLingeringHandlers(TimeSpan now)
    {
        _nextHandlerExitDeadline = TimeSpan.MaxValue;
        foreach (var attempt in _attempts)
        {
            if (attempt is not { Worker: not null, IsAssigned: false, IsLingering: false })
                continue;

            // Only a handler that has reported its result is expected to exit soon, and gets a grace period.
            var unassignedAt = attempt.UnassignedAt ??= now;
            attempt.IsLingering = attempt.IsLeaseLost || attempt.Settlement is null || now - unassignedAt >= HandlerExitTimeout;

            // Track the earliest end of a grace period. Subtracting avoids an overflow when Close passes TimeSpan.MaxValue as the time.
            if (!attempt.IsLingering && unassignedAt < _nextHandlerExitDeadline - HandlerExitTimeout)
                _nextHandlerExitDeadline = unassignedAt + HandlerExitTimeout;
        }
    }

    private void CancelIfNeeded(LocalAttempt attempt, LocalWorker worker, bool isLeaseValid)
    {
        // The queue has revoked the job if it removed the assignment before there was a result, or if it rejected the result.
        var isRevoked = attempt is { IsAssigned: false, Settlement: null } or { IsSettlementAccepted: false };
        var isLost = DependsOnLease(attempt) && (isRevoked || !isLeaseValid);
        var isDrainTimeOver = worker is { IsStopping: true, DrainDeadline: null };
        var isStopRequested = isDrainTimeOver || attempt.IsJobCanceled;
        if (isLost || (isStopRequested && !attempt.IsHandlerCanceled))
        {
            attempt.IsHandlerCanceled = true;
            attempt.IsLeaseLost = isLost;
            Effects.AttemptsToCancel.Add(attempt);
        }
    }

    private bool IsDue(LocalAttempt attempt, TimeSpan now) =>
        attempt.ResumeAt is not { } resumeAt || (now >= resumeAt && Replica.FindGroup(attempt.Assignment.Group) is { Policy.IsPaused: false });

    private void StartOrReturnJob(LocalAttempt attempt, bool isLeaseFresh, TimeSpan now)
    {
        var worker = _workers.Find(candidate => candidate.Offer.Group == attempt.Assignment.Group);
        var isDraining = attempt.ResumeAt is not null && worker is { IsStopping: true, DrainDeadline: not null };
        if (worker is null || ((worker.IsStopping || IsSuspended) && !isDraining) || IsRefused(worker) || attempt.IsJobCanceled
            || (attempt.ResumeAt is null && IsOverbooked(worker)))
        {
            Settle(attempt, Outcome.Returned);
        }
        else if (isLeaseFresh && IsDue(attempt, isDraining ? now + DrainHeadStart : now) && worker.RunningHandlerCount < worker.Offer.Slots)
        {
            (attempt.Worker, attempt.ResumeAt) = (worker, null);
            worker.RunningHandlerCount++;
            Effects.AttemptsToStart.Add(attempt);
        }
    }

    // Whether all slots are taken and no handler is about to exit. A job must not wait here then, because another worker may be free.
    private bool IsOverbooked(LocalWorker worker) => worker.RunningHandlerCount >= worker.Offer.Slots
        && !_attempts.Exists(attempt => attempt.Worker == worker && attempt is { IsAssigned: false, IsLingering: false });

    private bool HasOfferOrRunningJobs(string group)
    {
        if (_inFlightCommand is { } command && command.WorkerHeartbeat.Offers.Any(offer => offer.Group == group))
            return true; // the offer is still on its way to the queue
        return Replica.FindProcess(_sessionId) is { } process && (process.FindOffer(group) is not null || process.CountRunning(group) > 0);
    }

    // Handles the queue's reply codes, one for each settlement that was sent, in the same order.
    private void OnSettled(ReadOnlySpan<int> results)
    {
        foreach (var result in results)
        {
            var attempt = _attemptsToSettle.Dequeue();
            attempt.IsSettlementAccepted = result == JobReply.Accepted;
            Effects.SettledAttempts.Add(attempt);
        }
    }
}
