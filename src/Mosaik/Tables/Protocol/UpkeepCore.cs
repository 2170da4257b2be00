using Mosaik.Groups;

namespace Mosaik.Tables.Protocol;

/// <summary>Decides when the leader expires rows and leases (docs/protocol/tables.md#expiration).</summary>
internal sealed class UpkeepCore
{
    // MinInterval lets one command cover rows that expire in quick succession. MaxInterval limits how long a wall-clock jump goes
    // unnoticed.
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(10), MaxInterval = TimeSpan.FromSeconds(5);

    private readonly LeaseTracker _tracker = new(session: 0, TableLimits.Lease);
    private (long Time, TimeSpan At) _agreed;
    private TimeSpan _sweepAt;
    private ulong? _term;

    /// <summary>Returns the command that the leader should execute now, or null if nothing is due.</summary>
    /// <param name="table">The leader's replica.</param>
    /// <param name="term">The leader's term.</param>
    /// <param name="wall">The wall-clock time, in Unix milliseconds.</param>
    /// <param name="now">The monotonic time.</param>
    /// <param name="next">Receives the time at which to call this method again. Also call it when the table changes.</param>
    public TableCommand? TakeCommand(TableCore table, ulong term, long wall, TimeSpan now, out TimeSpan next)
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

        next = _tracker.NextExpiration;
        if (table.NextExpiry == long.MaxValue)
            return null;
        if (table.Time != _agreed.Time)
            _agreed = (table.Time, now);

        // This leader's wall clock may be behind the table's replicated time. So also extrapolate the replicated time, and use whichever is
        // later.
        var left = table.NextExpiry - Math.Max(wall, _agreed.Time + (long)(now - _agreed.At).TotalMilliseconds);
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
