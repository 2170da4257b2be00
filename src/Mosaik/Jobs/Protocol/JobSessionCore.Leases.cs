using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

// Each process of a work queue (identified by a session id) holds a lease, which every command of that process renews. When a lease expires,
// the queue reassigns the jobs of that process. This file decides when this process renews and, on the leader, when other leases expire.
//
// Replica is the local copy of the queue's state. It stores each process's last heartbeat. A heartbeat has the lease duration and one offer
// per consumer group: the number of jobs that the process can run at a time (its slots).
//
// An idle process saves renewals by switching to a long lease:
// 1. After one lease period without work (_isIdle), the process offers zero slots.
// 2. Once its replica shows it without slots and jobs (IsIdleConfirmed), the process requests the long lease, which now cannot delay a job.
// 3. When its replica shows work, the process offers its slots again, unless enough other processes are spare: they run no job.
//    If a ready job is still waiting after WakeDelay, those processes are too few or dead, and every process offers its slots.
internal sealed partial class JobSessionCore
{
    // Every awake process renews through the log, which every member stores. The number of them must follow the load, not the cluster's size.
    private const int SpareProcessCount = 3;

    private static readonly TimeSpan EarlyRenewalInterval = TimeSpan.FromSeconds(1);

    // The spare processes need about two round trips to see a job and take it.
    private static readonly TimeSpan WakeDelay = TimeSpan.FromMilliseconds(200);

    // The idle queues of a node renew their leases together, so that the renewals share wake-ups and packets.
    private static readonly TimeSpan IdleRenewalAlignment = TimeSpan.FromSeconds(10);

    private TimeSpan? _leaderSince, _lastBusyAt, _jobsReadySince;
    private long _lastEnqueuedCount, _lastFailedCount;
    private bool _isIdle;

    private bool IsIdleConfirmed => _isIdle && Replica.FindProcess(_sessionId) is { HasNoSlotsOrJobs: true };

    private TimeSpan WakeDeadline => _isIdle && _jobsReadySince is { } since ? since + WakeDelay : TimeSpan.MaxValue;

    private long LeaseMs => Math.Max((long)Math.Ceiling(_settings.Lease.TotalMilliseconds), IsIdleConfirmed ? JobLimits.MinIdleLeaseMs : 0);

    private TimeSpan GetRenewalTime(WorkerProcess localProcess)
    {
        var renewedAt = TimeSpan.FromTicks(localProcess.Heartbeat.RenewalTicks);
        var hasLongLease = IsIdleConfirmed && localProcess.Heartbeat.LeaseMs == LeaseMs;
        if (hasLongLease) // renew halfway through it
            return RoundDown(renewedAt + TimeSpan.FromMilliseconds(LeaseMs / 2), IdleRenewalAlignment);
        return HasFreeSlotForReadyJob(localProcess) ? Min(_leases.RenewAt, renewedAt + EarlyRenewalInterval) : _leases.RenewAt;
    }

    // A ready job can stay unassigned despite a free slot, because the queue assigns jobs only to processes that it considers alive. After a
    // clock jump, no process qualifies. For the job of a crashed process, only the sender of the current command does. In both cases, an
    // early renewal proves that this process is alive, and gets the job assigned.
    private bool HasFreeSlotForReadyJob(WorkerProcess localProcess) => Array.Exists(localProcess.Heartbeat.Offers, offer =>
        Replica.FindGroup(offer.Group) is { Policy.IsPaused: false, OldestReadyAt: not long.MaxValue } // MaxValue: no job is ready
        && offer.Slots > localProcess.CountRunning(offer.Group));

    // A new leader waits for a quarter of each lease, so that live processes can renew their leases after an outage.
    // SoleHolder is set if this process is the only possible member, so there is no other process to wait for.
    private TimeSpan GetExpirationTime(WorkerProcess process) => _leaderSince is { } leaderSince
        ? Max(
            _leases.GetExpiration(process.Session),
            leaderSince + TimeSpan.FromMilliseconds(_leases.SoleHolder is null ? process.Heartbeat.LeaseMs / 4 : 0))
        : TimeSpan.MaxValue; // only the leader expires leases

    private void DetectIdleness(TimeSpan now)
    {
        // The counters reveal jobs that other processes have taken.
        var (enqueuedCount, failedCount, hasReadyJobs) = (0L, 0L, false);
        foreach (var worker in _workers)
        {
            if (Replica.FindGroup(worker.Offer.Group) is not { Policy.IsPaused: false } group)
                continue;
            enqueuedCount += group.Counters.EnqueuedCount;
            failedCount += group.Counters.FailedCount;
            hasReadyJobs |= group.OldestReadyAt != long.MaxValue;
        }

        // A failure wakes every process, because the retry may need another one, such as a process of a newer release.
        _jobsReadySince = hasReadyJobs ? _jobsReadySince ?? now : null;
        var hasWork = _attempts.Count > 0 || _requests.HasJobs || hasReadyJobs;
        var hasBacklog = hasReadyJobs && (!_isIdle || now >= WakeDeadline);
        var isNeeded = (hasWork || enqueuedCount != _lastEnqueuedCount) && !HasEnoughSpareProcesses();
        if (isNeeded || hasBacklog || failedCount != _lastFailedCount || _workers.Count == 0 || _lastBusyAt is null)
            _lastBusyAt = now;
        (_lastEnqueuedCount, _lastFailedCount) = (enqueuedCount, failedCount);
        _isIdle = _attempts.Count == 0 && now - _lastBusyAt >= _settings.Lease;
    }

    // All processes apply this rule in the order of their sessions, so exactly the first spare ones offer their slots.
    private bool HasEnoughSpareProcesses()
    {
        var processes = Replica.Processes;
        foreach (var worker in _workers)
        {
            var spareCount = 0;
            for (var i = 0; i < processes.Count && processes[i].Session < _sessionId && spareCount < SpareProcessCount; i++)
                spareCount += processes[i].RunningJobs.Count == 0 && processes[i].FindOffer(worker.Offer.Group) is not null ? 1 : 0;
            if (spareCount < SpareProcessCount)
                return false;
        }

        return true;
    }

    private void TrackLease(ulong session, TimeSpan now)
    {
        _hasReplicaChanged = true;
        if (Replica.FindProcess(session)?.Heartbeat is { } heartbeat)
            _leases.OnRenewed(session, TimeSpan.FromTicks(heartbeat.RenewalTicks), TimeSpan.FromMilliseconds(heartbeat.LeaseMs), now);
        else
            _leases.Remove(session);
    }
}
