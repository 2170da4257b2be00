using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

// Decides when this process renews its lease, and when it expires the leases of others. An idle process switches to a long lease. It first
// offers zero slots (capacity for concurrent jobs). Once its replica confirms that the process has no slots and no jobs, no job can be
// assigned to the process, so the long lease cannot delay a job. The process offers its slots again when its replica shows work.
internal sealed partial class JobSessionCore
{
    private static readonly TimeSpan EarlyRenewalInterval = TimeSpan.FromSeconds(1);

    // The idle queues of a node renew their leases together, so that the renewals share wake-ups and packets.
    private static readonly TimeSpan IdleRenewalAlignment = TimeSpan.FromSeconds(10);

    private TimeSpan? _leaderSince, _lastBusyAt;
    private long _lastEnqueuedCount;
    private bool _isIdle;

    private bool IsIdleConfirmed => _isIdle && Replica.FindProcess(_sessionId)?.HasNoSlotsOrJobs == true;

    private long LeaseMs => Math.Max((long)Math.Ceiling(_settings.Lease.TotalMilliseconds), IsIdleConfirmed ? JobLimits.MinIdleLeaseMs : 0);

    private TimeSpan GetRenewalTime(WorkerProcess localProcess) => IsIdleConfirmed && localProcess.Heartbeat.LeaseMs == LeaseMs
        ? RoundDown(TimeSpan.FromTicks(localProcess.Heartbeat.RenewalTicks) + TimeSpan.FromMilliseconds(LeaseMs / 2), IdleRenewalAlignment)
        : Min(_leases.RenewAt, HasFreeSlotForReadyJob(localProcess) ? TimeSpan.FromTicks(localProcess.Heartbeat.RenewalTicks) + EarlyRenewalInterval : TimeSpan.MaxValue);

    // A job can stay unassigned despite a free slot: the queue assigns an interrupted job only to the sender of a command, and a clock jump
    // makes every process look unresponsive. This process then renews early, so that the job need not wait for a long lease.
    private bool HasFreeSlotForReadyJob(WorkerProcess localProcess) => Array.Exists(localProcess.Heartbeat.Offers, offer =>
        Replica.FindGroup(offer.Group) is { Policy.IsPaused: false, OldestReadyAt: not long.MaxValue } && offer.Slots > localProcess.CountRunning(offer.Group));

    // A new leader waits for a quarter of each lease, so that live processes can renew their leases after an outage.
    private TimeSpan GetExpirationTime(WorkerProcess process) => _leaderSince is { } leaderSince
        ? Max(_leases.GetExpiration(process.Session), leaderSince + TimeSpan.FromMilliseconds(_leases.SoleHolder is null ? process.Heartbeat.LeaseMs / 4 : 0))
        : TimeSpan.MaxValue;

    private void DetectIdleness(TimeSpan now)
    {
        var (enqueuedCount, hasWork) = (0L, _attempts.Count > 0 || _workers.Count == 0 || _requests.HasJobs);
        foreach (var worker in _workers)
        {
            if (Replica.FindGroup(worker.Offer.Group) is { Policy.IsPaused: false } group)
                (enqueuedCount, hasWork) = (enqueuedCount + group.Counters.EnqueuedCount, hasWork || group.OldestReadyAt != long.MaxValue);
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
