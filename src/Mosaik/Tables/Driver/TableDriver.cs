using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>Owns the replica of a table on this node: publishes its states, renews this process's lease, and expires rows as the leader.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and calls may keep its token beyond the end.")]
internal sealed class TableDriver
{
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(100), ReleaseTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly CollectionInstance _instance;
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly UpkeepCore _upkeep = new();
    private readonly Action<long> _countExpired;
    private TableCore _core;
    private CancellationTokenSource _discarded = new();
    private bool _wasSuspended;
    private volatile bool _isSweeping;

    public TableDriver(CollectionInstance instance, GroupsContext context, ILogger logger)
    {
        (_instance, _context, _logger) = (instance, context, logger);
        Session = context.Random.NextUInt64() | 1; // 0 means that a row has no owner
        Writer = new TableWriter(this, instance, context);
        Contention = new Contention(context);
        _core = NewCore();
        _countExpired = instance.Metrics.AddCounter(
            context.Meter.CreateCounter<long>("mosaik.collections.table.expired", null, "Rows that expired on this replica."));
        CountConflicts = instance.Metrics.AddCounter(context.Meter.CreateCounter<long>(
            "mosaik.collections.table.conflicts", null, "Attempts of this node's transactions that were rejected because of a conflict."));
    }

    public ulong Session { get; }

    public TableWriter Writer { get; }

    public Contention Contention { get; }

    /// <inheritdoc cref="TableCore.CopiedValues"/>
    public List<ReadOnlyMemory<byte>> CopiedValues { get; } = [];

    public Action<long> CountConflicts { get; }

    public TableLimits Limits => _instance.Options.MachineSettings as TableLimits ?? TableLimits.Default;

    /// <summary>
    /// Canceled when the current history is discarded in favor of another, in which the same revisions stand for other values.
    /// </summary>
    public CancellationToken Discarded => Volatile.Read(ref _discarded).Token;

    /// <summary>Completes after the group has stopped.</summary>
    public Task Completion => Writer.Completion;

    /// <summary>Starts the session, once the instance has its group.</summary>
    public void Start() => Writer.Start(_instance.Group);

    public T Read<T>(Func<TableCore, T> read)
    {
        lock (_lock)
            return read(_core);
    }

    /// <summary>Applies commands, on the group's loop.</summary>
    public void Apply(ReadOnlySpan<byte[]> commands, in ApplyContext context)
    {
        lock (_lock)
        {
            var (revision, expiry, expired, hadLeases) = (_core.Revision, _core.NextExpiry, _core.ExpiredRows, _core.Leases.Count > 0);
            var time = _core.Time;
            foreach (var command in commands)
                _core.Apply(command, context.Term.Value, context.Time.ToUnixTimeMilliseconds());
            if (_core.Time < time)
            {
                TablesLog.TimeRewound(_logger, _instance.StoreId, DateTimeOffset.FromUnixTimeMilliseconds(time), context.Time);
                _upkeep.Ttls.OnRewound(_core, _context.Now);
                Writer.Wake();
            }

            _upkeep.Ttls.Prune(_core);
            if (_core.Revision != revision)
                _instance.Publish(_core.Freeze());
            if (_core.ExpiredRows != expired)
                _countExpired(_core.ExpiredRows - expired);
            if (_core.NextExpiry >= expiry && !hadLeases && _core.Leases.Count == 0)
                return;
        }

        Writer.Wake();
    }

    /// <summary>Replaces the replica with a snapshot or an empty table, on the group's loop.</summary>
    public void Replace(Queue<ReadOnlyMemory<byte>>? snapshot)
    {
        var core = NewCore();
        if (snapshot is not null)
            core.Load(snapshot);
        _instance.Publish(core.Freeze());
        lock (_lock)
            (_core, _upkeep.Ttls) = (core, new());
        if (snapshot is null)
            Interlocked.Exchange(ref _discarded, new()).Cancel();
        Writer.Wake();
    }

    /// <summary>Releases the rows until a snapshot replaces them, on the group's loop.</summary>
    public bool TryUnload()
    {
        lock (_lock)
        {
            if (_core.Count == 0)
                return false;
            _instance.Publish(CollectionState.Unloaded);
            _core.Unload();
            return true;
        }
    }

    /// <summary>Removes the rows of this process before it leaves. If that fails, they expire with its lease.</summary>
    public async Task ReleaseRowsAsync()
    {
        if (!OwnsRows())
            return;
        using var limit = new CancellationTokenSource(ReleaseTimeout, _context.TimeProvider);
        var (release, retry) = (new TableCommand.Release(Session).Encode(), new CallOptions { Retry = RetryPolicy.Idempotent });
        try
        {
            while (OwnsRows())
                await Writer.Group.ExecuteAsync(release, retry, limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException or ObjectDisposedException)
        {
            TablesLog.UpkeepFailed(_logger, _instance.StoreId, error.Message);
        }

        bool OwnsRows() => Read(core => core.Leases.ContainsKey(Session));
    }

    /// <summary>Starts the expiration that is due, on the session's loop. Returns when to run again.</summary>
    public TimeSpan RunUpkeep(out bool needsLease)
    {
        var status = _instance.Group.When.Status.Current;
        lock (_lock)
        {
            var isSuspended = _core.HasSuspendedRows(Session);
            if (isSuspended && !_wasSuspended)
                TablesLog.LeaseExpired(_logger, _instance.StoreId);
            (_wasSuspended, needsLease) = (isSuspended, isSuspended || _core.Leases.ContainsKey(Session));
            if (!status.IsLeader || _isSweeping)
                return TimeSpan.MaxValue;

            // A sealed table accepts no command. A migration counts the rows that it has copied, so none may expire before it is complete.
            if (status.Core.IsSealed || _instance.Gate is { IsOpen: false, IsCopied: false })
            {
                _upkeep.Pause();
                return _context.Now + TimeSpan.FromSeconds(1);
            }

            var command = _upkeep.TakeCommand(_core, status.Core.Term.Value, _instance.Group.Time.NextStamp, _context.Now, out var next);
            if (command is not null)
                _ = SweepAsync(command, status.Core.Term); // beside the batches, so that a mass expiration does not delay them
            return next;
        }
    }

    private TableCore NewCore() => new(Limits)
    {
        CopiedValues = CopiedValues,
        Rejected = (proposal, condition) => Contention.OnRejected(proposal, condition, Writer.RoundTrip),
        Scheduled = (revision, isRelative) => _upkeep.Ttls.OnScheduled(revision, isRelative, _core.Time, _context.Now),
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
            // The command is not retried as it was: the next leader decides from its own state.
            TablesLog.UpkeepFailed(_logger, _instance.StoreId, error.Message);
            await new Signal(_context.Scheduler, _context.TimeProvider).WaitAsync(FailurePause).ConfigureAwait(false);
        }

        _isSweeping = false;
        Writer.Wake();
    }
}
