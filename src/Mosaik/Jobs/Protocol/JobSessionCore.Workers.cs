namespace Mosaik.Jobs.Protocol;

// Manages the workers of this process. Job assignments are read from the local replica's state rather than from events, so installing a
// snapshot needs no special handling.
internal sealed partial class JobSessionCore
{
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    // Most handlers return right after completing their job explicitly. Their slot is still advertised as free during this time, which
    // saves a round trip per job.
    private static readonly TimeSpan ReturnTimeout = TimeSpan.FromMilliseconds(100);

    private readonly List<LocalWorker> _workers = [];
    private readonly List<LocalAttempt> _attempts = [];
    private readonly HashSet<long> _tokens = [];
    private readonly Queue<LocalAttempt> _settling = [];
    private bool _hasTableChanged;
    private TimeSpan _nextReturnDeadline = TimeSpan.MaxValue;

    public IReadOnlyList<LocalWorker> Workers => _workers;

    /// <summary>Whether the workers take no new jobs, because data that their handlers may need is not ready on this node.</summary>
    public bool IsSuspended { get; set; }

    private TimeSpan NextWorkerDeadline => _workers.Select(static worker => worker.LeavesAt ?? worker.DrainsUntil ?? TimeSpan.MaxValue)
        .Append(_nextReturnDeadline)
        .Append(_attempts.Exists(CanBeLost) ? _leases.ValidUntil : TimeSpan.MaxValue).Min();

    /// <summary>Adds a worker. This process must not already have a worker in the same consumer group.</summary>
    public void AddWorker(LocalWorker worker) => _workers.Add(worker);

    /// <summary>Queues the result of a job attempt for sending. Returns false if a result was already reported for the attempt.</summary>
    public bool Settle(LocalAttempt attempt, Outcome outcome, TimeSpan delay = default, string error = "")
    {
        if (attempt.Settlement is not null)
            return false;
        attempt.Settlement = new Settlement(attempt.Assignment.Token, outcome, (long)Math.Ceiling(delay.TotalMilliseconds), error);
        _settling.Enqueue(attempt);
        return true;
    }

    /// <summary>
    /// Frees the concurrency slot of a handler that has returned. If no result was reported, the job is returned to the queue.
    /// </summary>
    public void OnHandlerReturned(LocalAttempt attempt)
    {
        Settle(attempt, Outcome.Returned);
        attempt.Worker?.Executing -= 1;
        attempt.Worker = null;
    }

    private static bool CanBeLost(LocalAttempt attempt) => attempt is { Worker: not null, IsLost: false, IsAccepted: not true };

    // Returns the capacity that each worker offers to the queue. A handler that keeps running after its job was revoked or settled still
    // occupies a slot.
    private IEnumerable<Offer> Offers() => _workers.Where(static worker => !worker.IsStopping).Select(worker =>
        worker.Offer with { Slots = _isIdle || IsSuspended ? 0 : worker.Offer.Slots - _attempts.Count(attempt => attempt.Worker == worker && attempt.OutlivesJob) });

    private void AdvanceWorkers(TimeSpan now)
    {
        if (_workers.Count + _attempts.Count == 0 && Table.FindHolder(_id) is null)
            return;
        if (_hasTableChanged)
            ReadAssignments();
        FindLingeringHandlers(now);
        foreach (var worker in _workers)
            worker.DrainsUntil = now < worker.DrainsUntil ? worker.DrainsUntil : null;
        var (isValid, isFresh) = (now < _leases.ValidUntil, now < _leases.FreshUntil);
        foreach (var attempt in _attempts)
        {
            if (attempt.Worker is { } worker)
                CancelIfNeeded(attempt, worker, isValid);
            else if (attempt is { IsHeld: true, Settlement: null })
                TryStart(attempt, isFresh);
        }

        _attempts.RemoveAll(attempt => attempt is { IsHeld: false, Worker: null } && _tokens.Remove(attempt.Assignment.Token));
        foreach (var worker in _workers.FindAll(static worker => worker is { IsStopping: true, Executing: 0 }))
        {
            worker.LeavesAt ??= now + LeaveTimeout;
            if (now < worker.LeavesAt && IsRegistered(worker.Offer.Group))
                continue;
            _workers.Remove(worker);
            Effects.Stopped.Add(worker);
        }
    }

    private void ReadAssignments()
    {
        _hasTableChanged = false;
        var own = Table.FindHolder(_id);
        var running = own?.Running;
        foreach (var attempt in _attempts)
            attempt.IsHeld = running?.ContainsKey(attempt.Assignment.Token) == true;
        foreach (var assignment in running?.Values ?? [])
        {
            if (_tokens.Add(assignment.Token))
                _attempts.Add(new LocalAttempt(assignment));
        }

        if (own is not { Withdrawn.Count: > 0 })
            return;
        foreach (var attempt in _attempts)
            attempt.IsWithdrawn |= own.Withdrawn.GetValueOrDefault(attempt.Assignment.Token) == Withdrawal.Canceled;
    }

    private void FindLingeringHandlers(TimeSpan now)
    {
        _nextReturnDeadline = TimeSpan.MaxValue;
        foreach (var attempt in _attempts)
        {
            if (attempt is not { Worker: not null, IsHeld: false, OutlivesJob: false })
                continue;
            var releasedAt = attempt.ReleasedAt ??= now;
            attempt.OutlivesJob = attempt.IsLost || attempt.Settlement is null || now - releasedAt >= ReturnTimeout;
            if (!attempt.OutlivesJob && releasedAt < _nextReturnDeadline - ReturnTimeout)
                _nextReturnDeadline = releasedAt + ReturnTimeout;
        }
    }

    private void CancelIfNeeded(LocalAttempt attempt, LocalWorker worker, bool isLeaseValid)
    {
        var isRevoked = attempt is { IsHeld: false, Settlement: null } or { IsAccepted: false };
        var isLost = CanBeLost(attempt) && (isRevoked || !isLeaseValid);
        if (!isLost && (attempt.IsCanceled || !(worker is { IsStopping: true, DrainsUntil: null } || attempt.IsWithdrawn)))
            return;
        (attempt.IsCanceled, attempt.IsLost) = (true, isLost);
        Effects.Canceled.Add(attempt);
    }

    private void TryStart(LocalAttempt attempt, bool isLeaseFresh)
    {
        if (_workers.Find(worker => worker.Offer.Group == attempt.Assignment.Group) is not { IsStopping: false } worker || IsSuspended || attempt.IsWithdrawn || IsOverbooked(worker))
        {
            Settle(attempt, Outcome.Returned);
        }
        else if (isLeaseFresh && worker.Executing < worker.Offer.Slots)
        {
            attempt.Worker = worker;
            worker.Executing++;
            Effects.Started.Add(attempt);
        }
    }

    // A job must not wait on this process for a slot that a lingering handler occupies, because another worker may be idle.
    private bool IsOverbooked(LocalWorker worker) =>
        worker.Executing >= worker.Offer.Slots && !_attempts.Exists(attempt => attempt.Worker == worker && attempt is { IsHeld: false, OutlivesJob: false });

    private bool IsRegistered(string group) => _inFlight?.Presence.Offers.Any(offer => offer.Group == group) == true
        || (Table.FindHolder(_id) is { } own && (own.OfferFor(group) is not null || own.CountRunning(group) > 0));

    private void OnSettled(ReadOnlySpan<int> results)
    {
        foreach (var result in results)
        {
            var attempt = _settling.Dequeue();
            attempt.IsAccepted = result == JobReply.Accepted;
            Effects.Settled.Add(attempt);
        }
    }
}
