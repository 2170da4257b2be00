using Mosaik.Groups;
using Mosaik.Groups.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>Decides when the leader expires rows, and the leases that keep ephemeral rows alive (docs/protocol/tables.md#expiration).</summary>
/// <remarks>
/// <para>Rows expire by the table's clock, which is the timestamp of the last applied command. The clock of an idle table stands still, so
/// the leader must issue an Expire command (a sweep) when a row is due.</para>
/// <para>If the table's clock has run far ahead of the wall clock, the leader rewinds it with a flag in a command's timestamp. The stored
/// expiration times are then too late, so TTLs are also tracked on the leader's monotonic clock.</para>
/// <para>An ephemeral row lives only as long as the process that owns it. Each write batch of the owner renews the owner's lease, and the table
/// stores the number of the last batch. If that number stays the same for a lease duration, the leader revokes the lease.</para>
/// </remarks>
internal sealed class TableExpirationCore
{
    // MinInterval lets one command cover rows that expire in quick succession. MaxInterval limits how long a wall-clock jump goes
    // unnoticed.
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(10), MaxInterval = TimeSpan.FromSeconds(5);

    // Only watches the owners' leases. The tracker holds no lease of its own, so its session id is a placeholder.
    private readonly LeaseTracker _leaseTracker = new(session: 0, TableLimits.LeaseDuration);
    private TimeSpan _nextSweepAt;
    private bool _wasBuilding;
    private ulong? _term; // the Raft term in which the lease timeouts were started; null forces a restart

    /// <summary>The rows' deadlines on the monotonic clock.</summary>
    public TtlTracker Ttls { get; set; } = new();

    /// <summary>Exempts this process's lease from expiring while no other process can be a member. Null ends the exemption.</summary>
    public void SetSoleHolder(ulong? session) => _leaseTracker.SoleHolder = session;

    /// <summary>
    /// Restarts all lease timeouts at the next <see cref="GetNextCommand"/> call. Used while the table rejects writes, because owners cannot
    /// renew their leases during that time.
    /// </summary>
    public void ResetLeaseTimeouts() => _term = null;

    /// <summary>The command that the leader should execute now, or null.</summary>
    /// <param name="table">The leader's replica.</param>
    /// <param name="term">The leader's term.</param>
    /// <param name="timestamp">The Unix milliseconds that the leader would assign to a command now, flagged if the clock must rewind.</param>
    /// <param name="now">The leader's monotonic time.</param>
    /// <param name="nextCheckAt">When to call this method again if the table does not change.</param>
    public TableCommand? GetNextCommand(TableCore table, ulong term, long timestamp, TimeSpan now, out TimeSpan nextCheckAt)
    {
        // The steps of an index build alternate with expiration, so that neither starves.
        var build = table.GetNextBuildCommand();
        nextCheckAt = now;
        var command = build is null || _wasBuilding ? GetNextExpiration(table, term, timestamp, now, out nextCheckAt) ?? build : build;
        _wasBuilding = command is TableCommand.BuildIndex;
        return command;
    }

    private TableCommand? GetNextExpiration(TableCore table, ulong term, long timestamp, TimeSpan now, out TimeSpan nextCheckAt)
    {
        // Restart all lease timeouts in a new term, because no process could renew its lease while there was no leader.
        if (_term != term)
            _leaseTracker.Clear();
        _term = term;

        // First, revoke an expired lease. The tracker expects a TimeSpan to tell renewals apart. The batch number serves that purpose here, so it
        // is passed as ticks, and converted back for the Revoke command. That suffices, because these leases provide no mutual exclusion.
        foreach (var (owner, batchNumber) in table.Leases)
            _leaseTracker.OnRenewed(owner, new TimeSpan((long)batchNumber), TableLimits.LeaseDuration, now);
        nextCheckAt = now;
        foreach (var (owner, renewal) in _leaseTracker.GetExpired(now).ToArray())
        {
            if (table.Leases.ContainsKey(owner))
                return new TableCommand.Revoke(owner, (ulong)renewal.Ticks);
            _leaseTracker.Remove(owner);
        }

        // Second, handle a rewind. Expire the rows whose TTL has elapsed although the table's clock has not reached their stored time.
        if (Ttls.NextDeadline <= now)
            return new TableCommand.ExpireRows(Ttls.GetOverdueRows(now));
        var hasRewindFlag = timestamp != AgreedClock.ClearRewindFlag(timestamp);
        if (hasRewindFlag)
            return new TableCommand.Expire(); // issued only to carry the flagged timestamp to the replicas

        // Third, expire rows at their stored times.
        nextCheckAt = Ttls.NextDeadline < _leaseTracker.NextExpiration ? Ttls.NextDeadline : _leaseTracker.NextExpiration;
        if (table.NextExpiry == long.MaxValue)
            return null;
        var remainingMs = table.NextExpiry - timestamp;
        var isOverdueByTableClock = table.NextExpiry <= table.Time; // one sweep removes a limited number of rows, so continue without a pause
        if (isOverdueByTableClock || (remainingMs <= 0 && now >= _nextSweepAt))
        {
            _nextSweepAt = now + MinInterval;
            return new TableCommand.Expire();
        }

        var sweepAt = remainingMs <= 0 ? _nextSweepAt : now + TimeSpan.FromMilliseconds(Math.Min(remainingMs, MaxInterval.TotalMilliseconds));
        nextCheckAt = sweepAt < nextCheckAt ? sweepAt : nextCheckAt;
        return null;
    }
}
