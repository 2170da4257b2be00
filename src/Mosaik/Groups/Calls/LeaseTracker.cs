namespace Mosaik.Groups;

/// <summary>
/// Tracks leases that are stored in a state machine, without comparing the clocks of two nodes. It tells this process when to renew its own
/// lease and until when to rely on it, and when to propose the expiration of other leases.
/// </summary>
/// <remarks>
/// <para>A renewal is a command with a session id, the holder's monotonic time and the duration. The holder relies on its lease for four
/// fifths of the duration from the moment it <i>sent</i> the last applied renewal. Other members wait for the whole duration from the moment
/// they <i>applied</i> it, and then propose an expiration that names that renewal. The state machine must ignore the proposal if a later
/// renewal has been applied.</para>
/// <para>All times are from this process's monotonic clock, and start at zero. The class is not thread-safe.</para>
/// </remarks>
/// <param name="session">The id of this process's session, which must be different after each restart.</param>
/// <param name="duration">The duration of this process's lease.</param>
public sealed class LeaseTracker(ulong session, TimeSpan duration)
{
    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(1);

    private readonly SortedDictionary<ulong, (TimeSpan Renewal, TimeSpan ExpiresAt)> _leases = [];
    private TimeSpan _lastRenewal = TimeSpan.MinValue;

    /// <summary>Gets the time at which this process must stop the work that its lease protects.</summary>
    public TimeSpan ValidUntil => _lastRenewal + (duration * 0.8);

    /// <summary>Gets the time until which enough of the lease remains to start new work: half of the duration.</summary>
    public TimeSpan FreshUntil => _lastRenewal + (duration / 2);

    /// <summary>Gets the time at which this process should send its next renewal: after a tenth of the duration.</summary>
    public TimeSpan RenewAt => _lastRenewal + (duration / 10);

    /// <summary>Gets the earliest time at which <see cref="GetExpired"/> returns a lease, or <see cref="TimeSpan.MaxValue"/>.</summary>
    public TimeSpan NextExpiration
    {
        get
        {
            var next = TimeSpan.MaxValue;
            foreach (var (_, expiresAt) in _leases.Values)
                next = expiresAt < next ? expiresAt : next;
            return next;
        }
    }

    /// <summary>Records a renewal that the state machine has applied or loaded from a snapshot. A repeated renewal extends nothing.</summary>
    /// <param name="holder">The session that holds the lease.</param>
    /// <param name="renewal">The latest time that the holder has sent, by its own clock.</param>
    /// <param name="length">The duration of its lease. At most one day counts.</param>
    /// <param name="now">The current time.</param>
    public void OnRenewed(ulong holder, TimeSpan renewal, TimeSpan length, TimeSpan now)
    {
        if (holder == session && renewal > _lastRenewal)
            _lastRenewal = renewal;

        // This process also expires its own session, which may own requests that it has already given up.
        if (!_leases.TryGetValue(holder, out var known) || known.Renewal != renewal)
            _leases[holder] = (renewal, now + (length < MaxDuration ? length : MaxDuration));
    }

    /// <summary>Stops tracking a lease that the state machine has removed.</summary>
    /// <param name="holder">The session that held the lease.</param>
    public void Remove(ulong holder) => _leases.Remove(holder);

    /// <summary>Stops tracking all leases, before those of a snapshot are recorded.</summary>
    public void Clear() => _leases.Clear();

    /// <summary>Returns the leases whose expiration this process should propose, ordered by session.</summary>
    /// <param name="now">The current time.</param>
    /// <returns>Each holder, and the renewal that the proposal must name.</returns>
    public IEnumerable<(ulong Holder, TimeSpan Renewal)> GetExpired(TimeSpan now) =>
        _leases.Where(lease => lease.Value.ExpiresAt <= now).Select(static lease => (lease.Key, lease.Value.Renewal));
}
