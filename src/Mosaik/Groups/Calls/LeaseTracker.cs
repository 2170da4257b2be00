using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Tracks leases that are stored in a state machine, without comparing the clocks of different nodes. The tracker computes when this
/// process must renew its own lease, how long that lease remains valid, and when to propose that other leases expire.
/// </summary>
/// <remarks>
/// <para>A renewal is a command that contains a session id, the holder's monotonic timestamp and the lease duration. Once a renewal is
/// applied, the holder treats its lease as valid for 80% of the duration, measured from when it <i>sent</i> the renewal. Other members wait
/// for the full duration, measured from when they <i>applied</i> the renewal, and then propose an expiration command that contains the
/// renewal's timestamp. The state machine must ignore that command if a later renewal has been applied.</para> <para>Unless stated
/// otherwise, times are from this process's monotonic clock, which starts at zero. The class is not thread-safe.</para>
/// </remarks>
/// <param name="session">The id of this process's session, which must be different after each restart.</param>
/// <param name="duration">The duration of this process's lease.</param>
public sealed class LeaseTracker(ulong session, TimeSpan duration)
{
    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(1);

    private readonly SortedDictionary<ulong, (TimeSpan Renewal, TimeSpan ExpiresAt)> _leases = [];
    private TimeSpan _lastRenewal = TimeSpan.MinValue;
    private bool _hasHadPeers;

    /// <summary>Gets the time at which this process must stop the work that its lease protects.</summary>
    public TimeSpan ValidUntil => SoleHolder is not null ? TimeSpan.MaxValue : _lastRenewal + (duration * 0.8);

    /// <summary>
    /// Gets the latest time at which enough of the lease remains to start new work. This is half the lease duration after the last renewal.
    /// </summary>
    public TimeSpan FreshUntil => _lastRenewal + (duration / 2);

    /// <summary>
    /// Gets the time at which this process should send its next renewal. This is one tenth of the lease duration after the last renewal.
    /// </summary>
    public TimeSpan RenewAt => _lastRenewal + (duration / 10);

    /// <summary>
    /// Gets the earliest time at which <see cref="GetExpired"/> returns a lease, or <see cref="TimeSpan.MaxValue"/> if no lease is tracked.
    /// </summary>
    public TimeSpan NextExpiration
    {
        get
        {
            var next = TimeSpan.MaxValue;
            foreach (var holder in _leases.Keys)
                next = TimeMath.Min(next, GetExpiration(holder));
            return next;
        }
    }

    /// <summary>
    /// This process's session while no other process can be a member of the group; otherwise null. Nobody could take over a sole holder's
    /// work, so its lease never expires, even during a pause such as a breakpoint.
    /// </summary>
    internal ulong? SoleHolder
    {
        get;
        set
        {
            field = value;
            _hasHadPeers |= value is null;
        }
    }

    /// <summary>
    /// Records a renewal that the state machine has applied or loaded from a snapshot. A duplicate renewal does not extend the lease.
    /// </summary>
    /// <param name="holder">The session that holds the lease.</param>
    /// <param name="renewal">The timestamp of the holder's latest renewal, from the holder's clock.</param>
    /// <param name="length">The duration of the holder's lease. Values above one day are treated as one day.</param>
    /// <param name="now">The current time.</param>
    public void OnRenewed(ulong holder, TimeSpan renewal, TimeSpan length, TimeSpan now)
    {
        if (holder == session && renewal > _lastRenewal)
            _lastRenewal = renewal;

        // The local lease is tracked too. If this process stops renewing it, its expiration removes what it left in the state machine.
        if (!_leases.TryGetValue(holder, out var trackedLease) || trackedLease.Renewal != renewal)
            _leases[holder] = (renewal, now + TimeMath.Min(length, MaxDuration));
    }

    /// <summary>Stops tracking a lease that the state machine has removed.</summary>
    /// <param name="holder">The session that held the lease.</param>
    public void Remove(ulong holder) => _leases.Remove(holder);

    /// <summary>Stops tracking all leases. Call this method before recording the leases from a snapshot.</summary>
    public void Clear() => _leases.Clear();

    /// <summary>Returns the leases whose expiration this process should propose, ordered by session.</summary>
    /// <param name="now">The current time.</param>
    /// <returns>For each expired lease, the holder and the renewal timestamp to include in the expiration command.</returns>
    public IEnumerable<(ulong Holder, TimeSpan Renewal)> GetExpired(TimeSpan now) =>
        _leases.Where(lease => GetExpiration(lease.Key) <= now).Select(static lease => (lease.Key, lease.Value.Renewal));

    internal TimeSpan GetExpiration(ulong holder)
    {
        if (holder == SoleHolder)
            return TimeSpan.MaxValue;

        // If this process has always been alone, other leases belong to its earlier runs, and expire immediately. Otherwise they may
        // belong to a disconnected process that still relies on them.
        var isFromEarlierRun = SoleHolder is not null && !_hasHadPeers;
        return isFromEarlierRun ? TimeSpan.Zero : _leases[holder].ExpiresAt;
    }
}
