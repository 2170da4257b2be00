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
// 3. When its replica shows work, the process offers its slots again.
internal sealed partial class JobSessionCore
{
    private static readonly TimeSpan EarlyRenewalInterval = TimeSpan.FromSeconds(1);

    // The idle queues of a node renew their leases together, so that the renewals share wake-ups and packets.
    private static readonly TimeSpan IdleRenewalAlignment = TimeSpan.FromSeconds(10);

    private TimeSpan? _leaderSince, _lastBusyAt;
    private long _lastEnqueuedCount;
    private bool _isIdle;

    private bool IsIdleConfirmed => _isIdle && Replica.FindProcess(_sessionId) is { HasNoSlotsOrJobs: true };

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
        // The process is not idle while it runs jobs (_attempts), has no workers, or has jobs to enqueue (_requests).
        var hasWork = _attempts.Count > 0 || _workers.Count == 0 || _requests.HasJobs;

        // Nor is it idle if one of its groups has a ready job. A change in the enqueued count reveals jobs that other processes have taken.
        var enqueuedCount = 0L;
        foreach (var worker in _workers)
        {
            if (Replica.FindGroup(worker.Offer.Group) is not { Policy.IsPaused: false } group)
                continue;
            enqueuedCount += group.Counters.EnqueuedCount;
            hasWork = hasWork || group.OldestReadyAt != long.MaxValue;
        }

        if (hasWork || enqueuedCount != _lastEnqueuedCount || _lastBusyAt is null)
            (_lastBusyAt, _lastEnqueuedCount) = (now, enqueuedCount);
        _isIdle = now - _lastBusyAt >= _settings.Lease;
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
