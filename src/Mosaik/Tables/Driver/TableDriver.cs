using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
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
    private readonly UpkeepCore _upkeep;
    private readonly Signal _signal;
    private readonly Action<long> _countExpired;
    private TableCore _core;
    private CancellationTokenSource _discarded = new();
    private bool _wasSuspended;

    public TableDriver(CollectionInstance instance, GroupsContext context, ILogger logger)
    {
        (_instance, _context, _logger) = (instance, context, logger);
        Session = context.Random.NextUInt64() | 1; // 0 means that a row has no owner
        Writer = new TableWriter(this, instance, context);
        Contention = new Contention(context);
        _upkeep = new UpkeepCore(Session);
        _signal = new Signal(context.Scheduler, context.TimeProvider);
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
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <summary>Starts the loops, once the instance has its group.</summary>
    public void Start() => Completion = Task.WhenAll(_context.Scheduler.Start(RunAsync), _context.Scheduler.Start(WatchLeadershipAsync));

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
            foreach (var command in commands)
                _core.Apply(command, context.Term.Value, context.Time.ToUnixTimeMilliseconds());
            if (_core.Revision != revision)
                _instance.Publish(_core.Freeze());
            if (_core.ExpiredRows != expired)
                _countExpired(_core.ExpiredRows - expired);
            if (_core.NextExpiry >= expiry && !hadLeases && _core.Leases.Count == 0)
                return;
        }

        _signal.Set();
    }

    /// <summary>Replaces the replica with a snapshot or an empty table, on the group's loop.</summary>
    public void Replace(Queue<ReadOnlyMemory<byte>>? snapshot)
    {
        var core = NewCore();
        if (snapshot is not null)
            core.Load(snapshot);
        _instance.Publish(core.Freeze());
        lock (_lock)
            _core = core;
        if (snapshot is null)
            Interlocked.Exchange(ref _discarded, new()).Cancel();
        _signal.Set();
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

    private TableCore NewCore() =>
        new(Limits) { CopiedValues = CopiedValues, Rejected = (proposal, condition) => Contention.OnRejected(proposal, condition, Writer.RoundTrip) };

    private async Task WatchLeadershipAsync()
    {
        var status = _instance.Group.When.Status;
        try
        {
            while (true)
            {
                var seen = status.Current;
                _signal.Set();
                await GroupCondition.On(status, now => now.IsLeader != seen.IsLeader || now.Core.Term != seen.Core.Term).WaitAsync().ConfigureAwait(false);
            }
        }
        catch (MosaikException)
        {
            _signal.Set(); // the group has stopped, and reports the cause itself
        }
    }

    private async Task RunAsync()
    {
        while (_instance.Group.When.Status.Current is { State: not GroupState.Terminated } status)
        {
            var (command, next) = Plan(status.IsLeader ? status.Core.Term : null);
            try
            {
                if (command is not null)
                {
                    await _instance.Group.ExecuteAsLeaderAsync([command.Encode()], status.Core.Term, CancellationToken.None).ConfigureAwait(false);
                    continue;
                }
            }
            catch (Exception error) when (error is MosaikException or ObjectDisposedException)
            {
                // The command is not retried as it was: the next leader decides from its own state.
                TablesLog.UpkeepFailed(_logger, _instance.StoreId, error.Message);
                next = _context.Now + FailurePause;
            }

            var wait = next == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : new TimeSpan(Math.Max(0, (next - _context.Now).Ticks));
            await _signal.WaitAsync(wait).ConfigureAwait(false);
        }
    }

    private (TableCommand? Command, TimeSpan Next) Plan(Term? leaderTerm)
    {
        lock (_lock)
        {
            var (now, isSuspended) = (_context.Now, _core.HasSuspendedRows(Session));
            if (isSuspended && !_wasSuspended)
                TablesLog.LeaseExpired(_logger, _instance.StoreId);
            _wasSuspended = isSuspended;
            if (_upkeep.TakeRenewal(_core, now, out var renewAt))
                Writer.Renew();
            if (leaderTerm is not { } term)
                return (null, renewAt);
            var command = _upkeep.TakeCommand(_core, term.Value, _context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds(), now, out var next);
            return (command, next < renewAt ? next : renewAt);
        }
    }
}
