using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

// Decides when this process renews its lease, and when it expires the leases of others.
//
// An idle process first offers zero slots. Once its replica confirms that the process has no slots and no jobs, no job can be assigned to
// the process, so a long lease cannot delay a job. The process offers its slots again when its replica shows work.
internal sealed partial class JobSessionCore
{
    private static readonly TimeSpan ClaimInterval = TimeSpan.FromSeconds(1);

    private TimeSpan? _leaderSince, _busyAt;
    private long _seenEnqueued;
    private bool _isIdle;

    private bool IsDormant => _isIdle && Table.FindHolder(_id)?.HasNoSlotsOrJobs == true;

    private long LeaseMs => Math.Max((long)Math.Ceiling(_settings.Lease.TotalMilliseconds), IsDormant ? JobLimits.IdleLeaseMs : 0);

    private TimeSpan GetRenewalTime(Holder own) => IsDormant && own.Presence.LeaseMs == LeaseMs
        ? TimeSpan.FromTicks(own.Presence.Renewal) + TimeSpan.FromMilliseconds(LeaseMs / 2)
        : Min(_leases.RenewAt, IsOverlooked(own) ? TimeSpan.FromTicks(own.Presence.Renewal) + ClaimInterval : TimeSpan.MaxValue);

    // A job can stay unassigned despite a free slot: the queue assigns an interrupted job only to the sender of a command, and a clock jump
    // makes every process look unresponsive. This process then renews early, so that the job need not wait for a long lease.
    private bool IsOverlooked(Holder own) => Array.Exists(own.Presence.Offers, offer =>
        Table.FindGroup(offer.Group) is { Policy.IsPaused: false, OldestReady: not long.MaxValue } && offer.Slots > own.CountRunning(offer.Group));

    // A new leader waits for a quarter of each lease, so that live processes can renew their leases after an outage.
    private TimeSpan GetExpirationTime(Holder holder) => _leaderSince is { } since
        ? Max(_leases.GetExpiration(holder.Session), since + TimeSpan.FromMilliseconds(_leases.SoleHolder is null ? holder.Presence.LeaseMs / 4 : 0))
        : TimeSpan.MaxValue;

    private void DetectIdleness(TimeSpan now)
    {
        var (enqueued, hasWork) = (0L, _attempts.Count > 0 || _workers.Count == 0 || _requests.HasJobs);
        foreach (var worker in _workers)
        {
            if (Table.FindGroup(worker.Offer.Group) is { Policy.IsPaused: false } group)
                (enqueued, hasWork) = (enqueued + group.Totals.Enqueued, hasWork || group.OldestReady != long.MaxValue);
        }

        if (hasWork || enqueued != _seenEnqueued || _busyAt is null)
            (_busyAt, _seenEnqueued) = (now, enqueued);
        _isIdle = now - _busyAt >= _settings.Lease;
    }

    private void TrackLease(ulong session, TimeSpan now)
    {
        _hasTableChanged = true;
        if (Table.FindHolder(session)?.Presence is { } presence)
            _leases.OnRenewed(session, TimeSpan.FromTicks(presence.Renewal), TimeSpan.FromMilliseconds(presence.LeaseMs), now);
        else
            _leases.Remove(session);
    }
}
