using System.Buffers.Binary;
using System.Collections.Immutable;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol;

/// <summary>The state machine of a table: an ordered key-value store of opaque bytes, with transactions (docs/protocol/tables.md).</summary>
/// <remarks>
/// <para>Keys and values are never deserialized, so the state machine behaves the same in every application version.</para>
/// <para>Each client process has a session, and sends numbered batches of transactions (called proposals on the wire). Concurrency is
/// optimistic: a transaction's writes are applied only if the rows that it has read (its conditions) are unchanged. A transaction can also
/// enqueue jobs, which stay in the outbox until their work queue acknowledges them.</para>
/// <para>A transaction's changes share one new revision. A reader of the change feed asks for all changes after a revision, so a removed row
/// leaves a tombstone.</para>
/// <para>A row can have an expiration time or an owner (a session); 0 means none. An owned row is ephemeral, as in ZooKeeper: it is removed
/// when its session closes. If the session's lease expires instead, the row is only <i>suspended</i>: it becomes a tombstone that keeps its
/// value and owner, and the session's next batch restores it.</para>
/// <para>A database is the same state machine with a catalog of several tables (docs/protocol/databases.md).</para>
/// </remarks>
internal sealed partial class TableCore(TableLimits limits, bool isDatabase = false)
{
    private const int MinUpdateBytesToShareWithLog = 512, CommandBytesPerReclaimedRow = 16;

    private readonly SortedDictionary<ulong, ulong> _leases = [];

    // An epoch is the range of revisions that one Raft term has assigned. Epochs let the change feed reject a reader that has seen writes
    // which were later lost, for example in a restore from a backup.
    private ImmutableArray<Epoch> _epochs = [Epoch.First];
    private ulong _term;
    private TableChangeTracker _tracker = new(isDatabase ? [] : [new(limits)]);

    /// <summary>The tables, in the order of the catalog.</summary>
    public TableRows[] Tables => _tracker.Tables;

    /// <summary>The rows of a standalone table.</summary>
    public TableRows Rows => isDatabase ? throw new InvalidOperationException("A database has several tables.") : Tables[0];

    public SessionTable Sessions { get; } = new();

    public TableOutbox Outbox { get; private set; } = new();

    /// <summary>Called for each rejected transaction, with its session, the failed condition and the start of its first outdated range.</summary>
    /// <remarks>The start is empty in a standalone table, and if all ranges are valid.</remarks>
    public Action<ulong, EncodedProposal, EncodedCondition, ReadOnlySpan<byte>>? OnRejected { get; init; }

    /// <summary>Called for each transaction that was applied or refused after earlier conflicts, with its session.</summary>
    public Action<ulong, EncodedProposal>? OnRetryFinished { get; init; }

    /// <summary>Called for each batch of a database that has retries, links of a chain or a turn marker, with its session and the new revision.</summary>
    public Action<ulong, RetryTally, ulong>? OnRetriesApplied { get; init; }

    /// <summary>
    /// Called for each write that sets an expiration time. The arguments are the row's revision, and whether the lifetime is a duration
    /// (true) or an absolute time (false).
    /// </summary>
    public Action<ulong, bool>? OnExpirationScheduled { get; init; }

    public ulong Revision { get; private set; }

    public int Count => _tracker.Totals.Rows;

    /// <summary>The timestamp of the last command, in Unix milliseconds. It comes from the log, so it is the same on all members.</summary>
    public long Time { get; private set; }

    /// <summary>How many rows this instance has expired. It is not part of the replicated state.</summary>
    public long ExpiredRowCount => _expiredRowsOfDroppedTables + _tracker.Totals.ExpiredRows;

    /// <inheritdoc cref="TableRows.NextExpiry"/>
    public long NextExpiry => _tracker.NextExpiry;

    /// <summary>Maps each session that owns ephemeral rows to the sequence number of its last batch.</summary>
    public IReadOnlyDictionary<ulong, ulong> Leases => _leases;

    /// <summary>If set, collects the contents of written rows, so that the Raft log can share these bytes instead of keeping a copy.</summary>
    public List<SharedValue>? ValuesToShareWithLog { get; init; }

    /// <summary>
    /// Reads one transaction's result from a batch reply: null if the transaction was rejected, 0 if it changed nothing, and otherwise its
    /// revision. The reply stores 0 for a rejection, and otherwise the result plus 1. A database can also return a <see cref="Refusal"/>.
    /// </summary>
    public static ulong? ReadOutcome(byte[] reply, int proposal)
    {
        var encodedOutcome = BinaryPrimitives.ReadUInt64LittleEndian(reply.AsSpan(proposal * sizeof(ulong)));
        return encodedOutcome == 0 ? null : Refusal.From(encodedOutcome)?.Outcome ?? (encodedOutcome - 1);
    }

    /// <summary>Returns the row with the condition's key (<c>From</c>), if the row still has the condition's revision.</summary>
    public TableItem? FindUnchangedRow(ReadCondition condition) => FindUnchangedRow(condition, out _);

    public bool HasSuspendedRows(ulong session)
    {
        foreach (var table in _tracker.Totals.SuspendedRows > 0 ? Tables : [])
        {
            if (table.HasSuspendedRows && table.FindSuspendedRow(session) is not null)
                return true;
        }

        return false;
    }

    /// <summary>Returns an immutable view of the current state, for readers. The view of a database is a <see cref="DatabaseState"/>.</summary>
    public TableState Freeze() => isDatabase ? FreezeDatabase() : Freeze(Rows);

    /// <exception cref="InvalidDataException">The command is malformed.</exception>
    public void Apply(ReadOnlySpan<byte> command, ulong term, long time)
    {
        _term = term;
        Time = time;
        if (IsReclaiming) // free more memory than the command can add, because no driver reclaims rows while a log is replayed
            Reclaim(Math.Min(command.Length / CommandBytesPerReclaimedRow, TableLimits.MaxTransactionRows));
        if (EncodedProposal.IsValidBatch(command))
            ApplyBatch(command);
        else
            ApplyNonBatch(TableCommand.Decode(command, isDatabase));
        while (_tracker.TryTakeChangedInCommand(out var position))
        {
            Tables[position].TrimTombstones();
            foreach (var index in Tables[position].Indexes)
                index.UpdateEnforcement();
        }

        Invariant.Holds(_leases.Count <= _tracker.Totals.OwnedRows);
    }

    /// <summary>
    /// Skips revision numbers after a restore. Clients may have seen the revisions of writes that the restore has lost, so those numbers
    /// must not be reused. Existing rows keep their revisions (docs/protocol/histories.md#skipped-numbers).
    /// </summary>
    public void SkipNumbers(NumberSkip skip)
    {
        // End the current epoch before the gap. Otherwise the change feed would let a reader resume from the revision of a lost write.
        BeginEpoch(skip.RecoveryEntry.Term.Value, skip.StartedAt);
        _skippedTo = Revision = skip.AdvanceCounter(Revision);
    }

    private TableState Freeze(TableRows table) => new(Revision, table.Freeze(), table.FreezeTombstones(), table.Horizon, _epochs)
    { RepairCount = RepairCount, NextExpiry = table.NextExpiry, HeapBytes = table.HeapBytes, IndexCount = table.Indexes.Length, LastWriteRevision = table.LastWriteRevision };

    private TableItem? FindUnchangedRow(ReadCondition condition, out TableRows? table)
    {
        table = isDatabase ? FindTable(WireKey.ReadId(condition.From)) : Rows;
        var row = table is { Access: TableAccess.Open } ? table.Find(condition.From.AsSpan(isDatabase ? WireKey.IdBytes : 0)) : null;
        return row?.Revision == condition.Revision ? row : null;
    }

    private void ApplyNonBatch(TableCommand? command)
    {
        switch (command)
        {
            case TableCommand.Acknowledge acknowledge:
                Outbox.Acknowledge(acknowledge.Ack);
                break;
            case TableCommand.Expire:
                UpdateRowsUpToLimit(table => table.FindOverdueRow(Time), Expire);
                break;
            case TableCommand.ExpireRows expire: // names the rows, because their stored times are too late after the clock was set back
                foreach (var condition in expire.Rows)
                {
                    if (FindUnchangedRow(condition, out var table) is { } overdueRow)
                        Expire(table!, overdueRow); // the row was found in that table
                }

                break;
            case TableCommand.Revoke revoke when _leases.GetValueOrDefault(revoke.Owner) == revoke.Renewal: // lease expired, and no batch since
                UpdateRowsUpToLimit(table => table.FindOwnedRow(revoke.Owner), SuspendRow);
                break;
            case TableCommand.Release release: // the session has closed
                UpdateRowsUpToLimit(table => table.FindOwnedRow(release.Owner), Expire);
                break;
            case TableCommand.Copy copy: // a migration copies a row from an older collection
                WriteMigratedRow(copy.Write);
                break;
            case TableCommand.CopyExpiring expiringCopy:
                WriteMigratedRow(expiringCopy.Write);
                break;
            case TableCommand.Clear:
                while (Rows.Count > 0)
                {
                    Store(Rows, ((TableItem)Rows.Current[0]).ToTombstone(TableChangeKind.Removed, AllocateRevision()));
                    Rows.TrimTombstones(); // a tombstone for every row might not fit in memory
                }

                break;
            case null:
                throw new InvalidDataException("A committed command of the table is malformed.");
            default:
                ApplyDatabaseCommand(command);
                break;
        }
    }

    private void ApplyBatch(ReadOnlySpan<byte> batch)
    {
        var reader = EncodedProposal.OpenBatch(batch, out var number, out var proposalCount);
        if (!Sessions.IsNew(number))
            return; // a retry of a batch that was already applied
        var session = number.Session;
        if (HasSuspendedRows(session))
            UpdateRowsUpToLimit(table => table.FindSuspendedRow(session), RestoreSuspendedRow);
        var reply = new byte[proposalCount * sizeof(ulong)];
        var isApplied = false;
        RetryTally tally = default;
        for (var i = 0; i < proposalCount; i++)
        {
            var proposal = new EncodedProposal(ref reader, batch);
            var outcome = isDatabase ? ApplyDatabaseTransaction(proposal, session, isApplied) : ApplyTransaction(proposal, session);
            if (outcome is not null && proposal.PriorConflictCount > 0)
                OnRetryFinished?.Invoke(session, proposal);
            if (isDatabase)
                tally = tally.Add(proposal, isRejected: outcome is null);
            isApplied = outcome is not null && Refusal.From(outcome) is null;
            BinaryPrimitives.WriteUInt64LittleEndian(reply.AsSpan(i * sizeof(ulong)), (isApplied ? outcome + 1 : outcome) ?? 0);
        }

        if (tally != default)
            OnRetriesApplied?.Invoke(session, tally, Revision);
        Sessions.Record(number, reply);
        if (OwnsRows(session))
            _leases[session] = number.Number; // every batch renews the lease
    }

    /// <summary>Applies a transaction. Returns its revision, 0 if it changed no row, or null if a condition failed.</summary>
    private ulong? ApplyTransaction(EncodedProposal proposal, ulong session)
    {
        if (Rows.NextExpiry <= Time)
            ExpireAccessedRows(proposal);
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            var condition = new EncodedCondition(ref reader);
            if (condition.HoldsIn(Rows.Current, Rows))
                continue;
            CountConflict(proposal, condition);
            OnRejected?.Invoke(session, proposal, condition, []);
            return null;
        }

        return ApplyWrites(proposal, session);
    }

    private ulong ApplyWrites(EncodedProposal proposal, ulong session)
    {
        ulong? revision = null;
        var tombstoneBudget = limits.MaxFeedChanges - proposal.RowWriteCount;
        for (var reader = new PostcardReader(proposal.Writes); !reader.IsAtEnd;)
        {
            var write = new EncodedWrite(ref reader);
            if (write.Kind == WriteKind.Enqueue)
            {
                Outbox.Add(write.Decode(), Time);
                continue;
            }

            var table = GetTable(write);
            if (isDatabase)
                write = write.WithoutId();
            revision = write.Kind == WriteKind.RemoveRange
                ? RemoveRange(table, write.Decode().Range, revision, ref tombstoneBudget)
                : WriteRow(table, write, session, revision);
        }

        return revision ?? 0;
    }

    /// <inheritdoc cref="WriteRow"/>
    private ulong? RemoveRange(TableRows table, ReadCondition range, ulong? revision, ref int tombstoneBudget)
    {
        if (!table.RemoveRange(range, revision ?? (Revision + 1), Time, ref tombstoneBudget, RemoveLeaseIfUnused))
            return revision;
        revision ??= AllocateRevision();
        table.Activity.OnWritten(Revision, oldRow: null, Time);
        return revision;
    }

    private void WriteMigratedRow(RowWrite write)
    {
        if (isDatabase)
        {
            // A delayed copy must not overwrite a row of a table that is in use.
            if (FindTable(WireKey.ReadId(write.SortKey)) is { Access: TableAccess.Filling } table)
                WriteRow(table, new EncodedWrite(write).WithoutId(), session: 0, revision: null);
            return;
        }

        if (Rows.NextExpiry <= Time)
            ExpireOverdueRows(ReadCondition.FromKey(write.SortKey, revision: 0));
        WriteRow(Rows, new EncodedWrite(write), session: 0, revision: null);
    }

    /// <summary>Applies one write. Returns the transaction's revision, which is null until one of its writes has changed a row.</summary>
    private ulong? WriteRow(TableRows table, EncodedWrite write, ulong session, ulong? revision)
    {
        if (CreateResultingRow(table, write, session, revision ?? (Revision + 1)) is not { } row)
            return revision;
        revision ??= AllocateRevision();
        var previousCount = table.Count;
        table.Activity.OnWritten(row.Revision, oldRow: Store(table, row), Time);

        // Do not share small updates with the log. Such rows are likely to be updated again, and the log would then keep one object alive
        // per version instead of one per batch, which slows down the garbage collector.
        var isInsert = table.Count > previousCount;
        if (write.Kind == WriteKind.Set && (isInsert || row.Size >= MinUpdateBytesToShareWithLog))
            ValuesToShareWithLog?.Add(new(row));
        if (row.ExpiresAt != 0)
            OnExpirationScheduled?.Invoke(row.Revision, write.Lifetime == LifetimeKind.Duration);
        return revision;
    }

    /// <summary>
    /// Expires the overdue rows that a transaction reads or writes. The leader's periodic expiration may lag, and a transaction must never
    /// see an expired row.
    /// </summary>
    private void ExpireAccessedRows(EncodedProposal proposal)
    {
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
            ExpireOverdueRows(new EncodedCondition(ref reader).Decode());
        for (var reader = new PostcardReader(proposal.Writes); !reader.IsAtEnd;)
            ExpireOverdueRows(ReadCondition.FromKey(new EncodedWrite(ref reader).SortKey.ToArray(), revision: 0));
    }

    private void ExpireOverdueRows(ReadCondition keys) => ExpireOverdueRows(Rows, Rows.Current, keys);

    private void ExpireOverdueRows(TableRows table, Tree<StoredItem> rowsOrEntries, ReadCondition keys)
    {
        foreach (var row in rowsOrEntries.GetOverdueRows(keys, Time).ToList())
            Expire(table, row);
    }

    /// <summary>Returns the row or tombstone that a write produces. Returns null if the write is not a Set and the row does not exist.</summary>
    private TableItem? CreateResultingRow(TableRows table, EncodedWrite write, ulong session, ulong revision)
    {
        var needsOldRow = write.Kind != WriteKind.Set || write.Lifetime == LifetimeKind.Unchanged;
        var oldRow = needsOldRow ? table.Find(write.SortKey) : null;
        if (write.Kind == WriteKind.Remove)
        {
            // A suspended row that is removed must not be restored when its process reconnects.
            return (oldRow ?? table.FindSuspendedRow(write.SortKey))?.ToTombstone(TableChangeKind.Removed, revision);
        }

        // An expiration time is at least 1, because 0 means that the row never expires.
        var (expiresAt, owner) = write.Lifetime switch
        {
            LifetimeKind.Duration => (Math.Clamp(Time + write.LifetimeMilliseconds, 1, AgreedClock.MaxTimestamp), 0UL),
            LifetimeKind.Until => (Math.Max(1, write.LifetimeMilliseconds), 0UL),
            LifetimeKind.Process => (0L, session),
            LifetimeKind.Unchanged when oldRow is not null => (oldRow.ExpiresAt, oldRow.Owner),
            _ => (0L, 0UL),
        };
        return write.Kind == WriteKind.Set
            ? TableItem.Create(write, revision, expiresAt, owner, table)
            : oldRow?.WithMetadata(revision, expiresAt, owner, TableChangeKind.Set); // WriteKind.Touch changes only the lifetime
    }

    // The tables that have such rows share the limit equally, so that a mass expiration in one table does not delay the other tables.
    private void UpdateRowsUpToLimit(Func<TableRows, TableItem?> getNextRow, Action<TableRows, TableItem> updateRow)
    {
        var tables = Array.FindAll(Tables, table => getNextRow(table) is not null);
        foreach (var table in tables)
        {
            for (var i = Math.Max(1, limits.MaxSweepRows / tables.Length); i > 0 && getNextRow(table) is { } row; i--)
                updateRow(table, row);
        }
    }

    private void Expire(TableRows table, TableItem row) => Store(table, row.ToTombstone(TableChangeKind.Expired, AllocateRevision()));

    private void SuspendRow(TableRows table, TableItem row) =>
        Store(table, row.WithMetadata(AllocateRevision(), row.ExpiresAt, row.Owner, TableChangeKind.Expired));

    // A row that cannot be restored keeps its revision, because the change feed has already reported the row as expired.
    private void RestoreSuspendedRow(TableRows table, TableItem row) => Store(table, HasLostUniqueKey(table, row)
        ? row.ToTombstone(TableChangeKind.Expired, row.Revision)
        : row.WithMetadata(AllocateRevision(), row.ExpiresAt, row.Owner, TableChangeKind.Set));

    private ulong AllocateRevision()
    {
        if (_epochs[^1].Term != _term)
            BeginEpoch(_term, Time);
        return ++Revision;
    }

    // The id combines the term (high bits) with the time, because terms can repeat after a table is recreated or restored from a backup.
    private void BeginEpoch(ulong term, long time) =>
        _epochs = [.. _epochs.TakeLast(TableLimits.MaxEpochs - 1), new Epoch((term << 48) ^ (ulong)time, term, Revision)];

    private TableItem? Store(TableRows table, TableItem row)
    {
        var oldRow = table.Store(row);
        if (oldRow is { Owner: not 0 })
            RemoveLeaseIfUnused(oldRow.Owner);
        return oldRow;
    }

    private bool OwnsRows(ulong session)
    {
        foreach (var table in _tracker.Totals.OwnedRows > 0 ? Tables : [])
        {
            if (table.OwnedCount > 0 && table.FindOwnedRow(session) is not null)
                return true;
        }

        return false;
    }

    private void RemoveLeaseIfUnused(ulong owner)
    {
        if (!OwnsRows(owner))
            _leases.Remove(owner);
    }
}
