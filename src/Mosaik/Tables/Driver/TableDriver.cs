using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Owns this node's replica of a table, a Raft-replicated key-value store with transactions. It applies committed commands to the
/// <see cref="TableCore"/>, publishes immutable states to readers, and expires rows.
/// </summary>
/// <remarks>
/// <para>An ephemeral row lives as long as the process that wrote it keeps renewing a lease. If the lease expires, the row is suspended:
/// hidden until the process reconnects. The leader expires overdue rows and leases by committing a command, which is called a sweep.</para>
/// <para>The driver has no loop. The loop of <see cref="Writer"/> submits transactions, calls <see cref="RunExpiration"/>, and starts forwarding
/// the jobs that transactions have enqueued (the outbox). The driver therefore wakes the writer whenever such work may be due.</para>
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The CancellationTokenSource has no timer, and calls may use its token after shutdown.")]
internal sealed class TableDriver
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100), ReleaseTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReclaimPause = TimeSpan.FromMilliseconds(1), LimitWarningInterval = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly CollectionInstance _instance;
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly TableExpirationCore _expiration = new();
    private readonly Action<long> _recordExpiredRows;
    private TableCore _core;
    private CancellationTokenSource _historyDiscarded = new();
    private TimeSpan _nextLimitWarningAt;
    private bool _wasSuspended;
    private bool _isReplaying;
    private volatile bool _isSweeping;

    public TableDriver(CollectionInstance instance, ServiceRegistry services, ILogger logger)
    {
        var context = services.Groups.Context;
        _instance = instance;
        _context = context;
        _logger = logger;
        SessionId = context.Random.NextUInt64() | 1; // never 0, which marks a row without an owner
        Writer = new TableWriter(this, instance, context);
        Scheduler = new TransactionScheduler(this, context, isDatabase: instance.Definition.Type is DatabaseKind);
        Outbox = new TableOutboxStore(this, instance, services, logger);
        Schemas = instance.Definition.Type is DatabaseKind ? new SchemaRegistry(instance, logger) : null;
        _core = CreateCore();
        _recordExpiredRows = instance.Metrics.AddCounter(
            context.Meter.CreateCounter<long>("mosaik.collections.table.expired", null, "Rows that expired on this replica."));
        RecordConflicts = instance.Metrics.AddCounter(context.Meter.CreateCounter<long>(
            "mosaik.collections.table.conflicts", null, "Attempts of this node's transactions that were rejected because of a conflict."));
        RecordCommit = instance.Metrics.AddHistogram(context.Meter.CreateHistogram(
            "mosaik.collections.table.commit.duration", "s", "Time until a batch of this node's writes is committed and applied here.",
            tags: null, GuardedHistogram.CommitBuckets));
        RecordTransaction = instance.Metrics.AddHistogram(context.Meter.CreateHistogram(
            "mosaik.collections.table.transaction.duration", "s", "Duration of this node's transactions, including their retries and failures.",
            tags: null, GuardedHistogram.CommitBuckets));
    }

    /// <summary>Identifies this process as the owner of a lease and of ephemeral rows.</summary>
    public ulong SessionId { get; }

    public TableWriter Writer { get; }

    public TransactionScheduler Scheduler { get; }

    public TableOutboxStore Outbox { get; }

    /// <summary>The schemas of a database, or null for a standalone table.</summary>
    public SchemaRegistry? Schemas { get; }

    public bool IsDatabase => Schemas is not null;

    public bool HasOutboxJobs => ReadLocked(static core => !core.Outbox.IsEmpty);

    /// <summary>The values that the table has copied out of applied commands. The Raft log shares these bytes to save memory.</summary>
    public List<SharedValue> CopiedValues { get; } = [];

    public Action<long> RecordConflicts { get; }

    public Action<TimeSpan> RecordCommit { get; }

    public Action<TimeSpan> RecordTransaction { get; }

    public TableLimits Limits => _instance.Options.StateMachineSettings as TableLimits ?? TableLimits.Default;

    /// <summary>
    /// A token that is canceled when this replica discards its log (its history) for a conflicting one. Revisions that were read earlier are
    /// then invalid, because the new log may use the same revisions for different values.
    /// </summary>
    public CancellationToken HistoryDiscarded => Volatile.Read(ref _historyDiscarded).Token;

    /// <summary>Completes after the group has stopped.</summary>
    public Task Completion => Task.WhenAll(Writer.Completion, Outbox.Completion);

    public static TableDriver Of(CollectionInstance instance) => ((TableMachine)instance.CustomStateMachine!).Driver; // set for tables and databases

    /// <summary>Call this after the group has been created.</summary>
    public void Start() => Writer.Start(_instance.Group);

    public T ReadLocked<T>(Func<TableCore, T> read)
    {
        lock (_lock)
            return read(_core);
    }

    /// <summary>Commits a change of a database's catalog. It must not reach another history, in which its expected version means another catalog.</summary>
    public async Task ExecuteAsync(TableCommand.Declare declaration, CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        using var stopSource = CancellationTokenSource.CreateLinkedTokenSource(historyDiscarded, cancellationToken);
        await Writer.Group.ExecuteAsync(declaration.Encode(), new CallOptions { Retry = RetryPolicy.Idempotent }, stopSource.Token).ConfigureAwait(false);
    }

    /// <inheritdoc cref="DatabaseState.EstimateGrowth"/>
    public long EstimateGrowth(Proposal proposal, bool isExact) => _instance.PublishedState is DatabaseState database
        ? database.EstimateGrowth(proposal, isExact)
        : TableCore.EstimateGrowth(proposal, isExact ? _instance.PublishedState.Items : default);

    /// <summary>Returns the exception for a transaction that a database has refused, or null for any other outcome.</summary>
    public Exception? CreateRefusal(ulong? outcome) => IsDatabase && Refusal.From(outcome) is { } refusal ? CreateException(refusal) : null;

    /// <summary>Applies committed commands. Runs on the group's event loop.</summary>
    public void Apply(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in ApplyContext context)
    {
        TableState? state;
        int rowCount;
        bool writerMayHaveWork;
        lock (_lock)
        {
            var previousRevision = _core.Revision;
            var previousExpiry = _core.NextExpiry;
            var previousExpiredCount = _core.ExpiredRowCount;
            var hadLeases = _core.Leases.Count > 0;
            var previousTime = _core.Time;
            foreach (var command in commands)
                _core.Apply(command.Span, context.Term.Value, context.Time.ToUnixTimeMilliseconds());
            if (_core.Time < previousTime)
            {
                // The group has set its replicated clock back, so rows would expire too late. Measure their TTLs on the monotonic clock instead.
                TablesLog.TimeRewound(_logger, _instance.StoreId, DateTimeOffset.FromUnixTimeMilliseconds(previousTime), context.Time);
                _expiration.Ttls.OnClockRewound(_core, _context.Now);
                Writer.Wake();
            }

            _expiration.Ttls.Prune(_core);
            state = _core.Revision != previousRevision && !_isReplaying ? _core.Freeze() : null;
            rowCount = _core.Count;
            if (state is not null && !IsDatabase)
                _instance.View.Publish(state);
            if (_core.ExpiredRowCount != previousExpiredCount)
                _recordExpiredRows(_core.ExpiredRowCount - previousExpiredCount);

            // Wake the writer if a row now expires sooner, a lease may need attention, the outbox has jobs, or rows await freeing or indexing.
            var involvesLeases = hadLeases || _core.Leases.Count > 0;
            writerMayHaveWork = _core.NextExpiry < previousExpiry || involvesLeases || !_core.Outbox.IsEmpty || _core.IsReclaiming || _core.IsBuildingIndex;
        }

        if (state is not null)
            Schemas?.Publish(state, rowCount, isReplacement: false);
        using (Scheduler.Enter(out var scheduler))
            scheduler.OnStatePublished(_context.Now);
        if (writerMayHaveWork)
            Writer.Wake();
    }

    /// <summary>The number of repairs that have started on this node. Used only on the group's event loop.</summary>
    public int RepairCount { get; set; }

    /// <summary>Starts to load a snapshot into a new core, which replaces the replica at the end. Runs on the group's event loop.</summary>
    public SnapshotLoad BeginLoad()
    {
        var core = CreateCore();
        var load = core.BeginLoad(LoadThreads.CreatePipeline(_context.Scheduler, _context.Memory.HeapLimit));
        return load with { Complete = load.Complete + (() => ReplaceCore(core)) + Writer.Wake };
    }

    /// <summary>Replaces the replica with an empty table. Runs on the group's event loop.</summary>
    public void Reset()
    {
        ReplaceCore(CreateCore());
        Interlocked.Exchange(ref _historyDiscarded, new()).Cancel();
        Writer.Wake();
    }

    /// <summary>
    /// While an empty replica starts from its disk, it publishes only its final state. Each publication would make the next command copy every
    /// tree node that it changes. Runs on the group's event loop.
    /// </summary>
    public void SetReplaying(bool isReplaying)
    {
        var isEmpty = ReadLocked(static core => core.Revision == 0);
        if (_isReplaying && !isEmpty)
            PublishReplacement(_core);
        _isReplaying = isReplaying && isEmpty;
    }

    /// <summary>Advances the revision after a restore from backup, so that revisions issued after the backup are not reused.</summary>
    public void SkipNumbers(NumberSkip skip)
    {
        lock (_lock)
        {
            _core.SkipNumbers(skip);
            if (!_isReplaying)
                _instance.View.Publish(_core.Freeze(), _core.Count);
        }
    }

    /// <summary>Releases the rows to free memory for an incoming snapshot. Runs on the group's event loop.</summary>
    public bool TryUnload()
    {
        lock (_lock)
        {
            if (_core.Count == 0)
                return false;
            _instance.View.Publish(CollectionState.Unloaded);
            _core.Unload();
            return true;
        }
    }

    /// <summary>
    /// Removes this process's ephemeral rows before the node leaves the group. If the removal fails, the rows expire when the lease does.
    /// </summary>
    public async Task RemoveEphemeralRowsAsync()
    {
        if (!OwnsRows())
            return;
        using var timeoutSource = new CancellationTokenSource(ReleaseTimeout, _context.TimeProvider);
        var releaseCommand = new TableCommand.Release(SessionId).Encode();
        var retryOptions = new CallOptions { Retry = RetryPolicy.Idempotent };
        try
        {
            while (OwnsRows()) // one command removes a limited number of rows
                await Writer.Group.ExecuteAsync(releaseCommand, retryOptions, timeoutSource.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException or ObjectDisposedException)
        {
            TablesLog.ExpirationFailed(_logger, _instance.StoreId, error.Message);
        }

        bool OwnsRows() => ReadLocked(core => core.Leases.ContainsKey(SessionId));
    }

    /// <summary>
    /// Checks whether this process needs a lease and, on the leader, starts expiring overdue rows and leases. Returns the time at which to
    /// call it again. Runs on the <see cref="TableWriter"/> loop.
    /// </summary>
    public TimeSpan RunExpiration(out bool needsLease)
    {
        var status = _instance.Group.When.Status.Current;
        lock (_lock)
        {
            var isSuspended = _core.HasSuspendedRows(SessionId);
            if (isSuspended && !_wasSuspended)
                TablesLog.LeaseExpired(_logger, _instance.StoreId);
            _wasSuspended = isSuspended;
            needsLease = isSuspended || _core.Leases.ContainsKey(SessionId); // renewing the lease also restores suspended rows
            if (!status.IsLeader || _isSweeping)
                return TimeSpan.MaxValue;

            // Pause expiration while a migration copies one table into another. The source is sealed (read-only) and rejects all commands.
            // The target must not lose rows until the copy is complete, because the migration tracks its progress by the row count.
            if (status.Core.IsSealed || _instance.MigrationGate is { IsOpen: false, IsCopyComplete: false })
            {
                _expiration.ResetLeaseTimeouts();
                return _context.Now + TimeSpan.FromSeconds(1);
            }

            // If no other process can be a member of the group, this process's lease never expires.
            _expiration.SetSoleHolder(Writer.IsSoleMember ? SessionId : null);
            var timestamp = _instance.Group.Time.NextTimestamp;
            var command = _expiration.GetNextCommand(_core, status.Core.Term.Value, timestamp, _context.Now, out var nextRunAt);
            if (command is TableCommand.Expire && _core.MayExpireRemovedRows(timestamp))
                return _context.Now + ReclaimPause; // the command might have to skip millions of removed rows
            if (command is not null)
                _ = SweepAsync(command, status.Core.Term); // not awaited, so that a mass expiration does not delay writes
            return nextRunAt;
        }
    }

    /// <summary>Frees some rows of removed ranges, and returns the time at which to continue. Runs on the <see cref="TableWriter"/> loop.</summary>
    public TimeSpan ReclaimRows()
    {
        lock (_lock)
        {
            if (!_core.IsReclaiming)
                return TimeSpan.MaxValue;
            _core.ReclaimStep();
        }

        _instance.Group.Loop.Wake(); // the group reports the new size to the quota
        return _context.Now + ReclaimPause;
    }

    public void WarnNearLimit(long amount, int limit, string unit)
    {
        lock (_lock)
        {
            if (_context.Now < _nextLimitWarningAt)
                return;
            _nextLimitWarningAt = _context.Now + LimitWarningInterval;
        }

        TablesLog.TransactionNearLimit(_logger, _instance.StoreId, amount, limit, unit);
    }

    private void ReplaceCore(TableCore core)
    {
        core.RepairCount = RepairCount;
        if (!_isReplaying)
            PublishReplacement(core);
        lock (_lock)
        {
            _core = core;
            _expiration.Ttls = new TtlTracker();
        }
    }

    private void PublishReplacement(TableCore core)
    {
        var (state, rowCount) = ReadLocked(_ => (core.Freeze(), core.Count));
        if (Schemas is null)
            _instance.View.Publish(state);
        else
            Schemas.Publish(state, rowCount, isReplacement: true);
    }

    private MosaikException CreateException(Refusal refusal)
    {
        var catalog = DatabaseState.From(_instance.PublishedState).Catalog;
        var index = catalog.Indexes.FirstOrDefault(index => refusal.Concerns(index.Id));
        var table = catalog.Tables.FirstOrDefault(table => table.Id == index?.TableId || refusal.Concerns(table.Id));
        if (refusal.Kind == RefusalKind.Duplicate && index is not null && table is not null)
        {
            Schemas?.RecordDuplicates(1);
            return new DuplicateKeyException(_instance.StoreId, Schemas?.Tables.FirstOrDefault(view => view.TableId == table.Id)?.DeclaredName ?? table.Name, index.Name);
        }

        var (kind, reason) = table is { Access: not TableAccess.Open }
            ? (OfflineReason.MigrationPending, $"a migration is filling the table '{table.Name}', or has sealed it as its source; finish the deployment or the rollback")
            : (OfflineReason.NotYetOnline, "a table or an index of this write was dropped, or is missing after a restore; retry when a replica has declared it again");
        return new CollectionOfflineException<Unit>(_instance.StoreId, default, kind, $"{reason}. Nothing was written");
    }

    private TableCore CreateCore() => new(Limits, IsDatabase)
    {
        ValuesToShareWithLog = CopiedValues,
        OnRejected = (session, proposal, condition, range) =>
        {
            using (Scheduler.Enter(out var scheduler))
                scheduler.OnRejected(session, proposal, condition, range, Writer.LastCommitLatency, _context.Now);
        },
        OnRetryFinished = (session, proposal) =>
        {
            using (Scheduler.Enter(out var scheduler))
                scheduler.OnRetryFinished(session, proposal);
        },
        OnRetriesApplied = (session, tally, revision) =>
        {
            using (Scheduler.Enter(out var scheduler))
                scheduler.OnRetriesApplied(session, tally, revision);
        },
        OnExpirationScheduled = (revision, isRelative) => _expiration.Ttls.OnExpirationScheduled(revision, isRelative, _core.Time, _context.Now),
    };

    private async Task SweepAsync(TableCommand command, Term term)
    {
        _isSweeping = true;
        try
        {
            await _instance.Group.ExecuteAsLeaderAsync([command.Encode()], term, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            // Do not retry the command. Whichever node leads next decides again what to expire.
            TablesLog.ExpirationFailed(_logger, _instance.StoreId, error.Message);
            await new Signal(_context.Scheduler, _context.TimeProvider).WaitAsync(RetryDelay).ConfigureAwait(false); // never set: a delay
        }

        _isSweeping = false;
        Writer.Wake();
    }
}
