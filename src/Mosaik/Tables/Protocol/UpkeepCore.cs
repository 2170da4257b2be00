using Mosaik.Groups;
using Mosaik.Groups.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>Decides when the leader expires rows and leases (docs/protocol/tables.md#expiration).</summary>
internal sealed class UpkeepCore
{
    // MinInterval lets one command cover rows that expire in quick succession. MaxInterval limits how long a wall-clock jump goes
    // unnoticed.
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(10), MaxInterval = TimeSpan.FromSeconds(5);

    private readonly LeaseTracker _tracker = new(session: 0, TableLimits.Lease);
    private TimeSpan _sweepAt;
    private ulong? _term;

    public TtlTracker Ttls { get; set; } = new();

    /// <inheritdoc cref="LeaseTracker.SoleHolder"/>
    public void SetSoleHolder(ulong? session) => _tracker.SoleHolder = session;

    /// <summary>
    /// Restarts all lease timeouts at the next <see cref="TakeCommand"/> call. Used while the table rejects writes, because owners cannot
    /// renew their leases during that time.
    /// </summary>
    public void Pause() => _term = null;

    /// <summary>The command that the leader should execute now, or null.</summary>
    /// <param name="table">The leader's replica.</param>
    /// <param name="term">The leader's term.</param>
    /// <param name="stamp">The timestamp that the leader would assign to a command now.</param>
    /// <param name="now">The leader's monotonic time.</param>
    /// <param name="next">When to call this method again if the table does not change.</param>
    public TableCommand? TakeCommand(TableCore table, ulong term, long stamp, TimeSpan now, out TimeSpan next)
    {
        // Restart all lease timeouts in a new term, because no process could renew its lease while there was no leader.
        if (_term != term)
            _tracker.Clear();
        _term = term;

        // The tracker expects a renewal time, but receives the owner's batch number. That is sufficient, because these leases are not used
        // for mutual exclusion.
        foreach (var (owner, renewal) in table.Leases)
            _tracker.OnRenewed(owner, new TimeSpan((long)renewal), TableLimits.Lease, now);
        next = now;
        foreach (var (owner, renewal) in _tracker.GetExpired(now).ToArray())
        {
            if (table.Leases.ContainsKey(owner))
                return new TableCommand.Revoke(owner, (ulong)renewal.Ticks);
            _tracker.Remove(owner);
        }

        if (Ttls.NextDeadline <= now)
            return new TableCommand.ExpireRows(Ttls.GetDue(now));
        if (stamp != AgreedClock.TimeOf(stamp))
            return new TableCommand.Expire(); // the table's clock must be set back, which only a command's timestamp can do
        next = Ttls.NextDeadline < _tracker.NextExpiration ? Ttls.NextDeadline : _tracker.NextExpiration;
        if (table.NextExpiry == long.MaxValue)
            return null;
        var left = table.NextExpiry - stamp;
        if (table.NextExpiry <= table.Time || (left <= 0 && now >= _sweepAt))
        {
            _sweepAt = now + MinInterval;
            return new TableCommand.Expire();
        }

        var due = left <= 0 ? _sweepAt : now + TimeSpan.FromMilliseconds(Math.Min(left, MaxInterval.TotalMilliseconds));
        next = due < next ? due : next;
        return null;
    }
}
