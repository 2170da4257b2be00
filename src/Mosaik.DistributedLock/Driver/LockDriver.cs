using Microsoft.Extensions.Logging;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>Owns this process's lock session and its replica of the lock table. Sends the session's commands and notifies callers.</summary>
/// <remarks>
/// One lock serializes callers, the group's loop and the driver's loop. The driver's loop never waits for a group call, so that a holder
/// learns of a lost lock in time.
/// </remarks>
internal sealed class LockDriver : IAsyncDisposable
{
    private static readonly CallOptions UntilApplied = new() { Retry = RetryPolicy.Idempotent, Timeout = Timeout.InfiniteTimeSpan };

    private readonly Lock _lock = new();
    private readonly Network _node;
    private readonly long _startedAt;
    private readonly LockSessionCore _session;
    private readonly Signal _signal;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _loop;
    private readonly Task _watch;
    private Task _sending = Task.CompletedTask;
    private bool _isSending;
    private Exception? _stopReason;

    public LockDriver(Network network, GroupKey key, GroupOptions options, TimeSpan lease, ILogger logger)
    {
        (_node, Lease, Logger) = (network, lease, logger);
        _startedAt = Time.GetTimestamp();
        _session = new LockSessionCore(_node.Random.NextUInt64(), lease);
        _signal = new Signal(_node.Scheduler, _node.TimeProvider);
        Group = network.Groups.Join(key, new Machine(this), options);
        _loop = _node.Scheduler.Start(RunAsync);
        _watch = _node.Scheduler.Start(WatchAsync);
    }

    public Group<LockCommand, Unit, int> Group { get; }

    public TimeSpan Lease { get; }

    public ILogger Logger { get; }

    public TimeProvider Time => _node.TimeProvider;

    private TimeSpan Now => Time.GetElapsedTime(_startedAt);

    /// <summary>Requests a lock. The caller must <see cref="Close"/> the returned claim.</summary>
    public (Claim Claim, LockCaller Caller) Open(string name, string key, Ticket? ticket, bool waits)
    {
        var caller = new LockCaller(name, _node.Scheduler);
        Claim claim;
        lock (_lock)
        {
            if (_stopReason is not null)
                throw StoppedError();
            if (_session.Count >= LockTableCore.Capacity)
                throw TableFullError();
            claim = _session.Open(key, waits, caller, ticket);
        }

        _signal.Set();
        return (claim, caller);
    }

    public void Close(Claim claim)
    {
        lock (_lock)
            _session.Close(claim);
        _signal.Set();
    }

    /// <summary>Releases the lock of a handle that was garbage-collected. It runs on the finalizer thread.</summary>
    public void Abandon(Claim claim, LockCaller caller)
    {
        // A simulation runs on one thread and must not depend on the garbage collector.
        if (_node.Scheduler is IContinuationScheduler || Volatile.Read(ref _stopReason) is not null)
            return;
        _node.Scheduler.Post(() => NotifyLostAsync(caller, LossReason.Abandoned));
        Close(claim);
    }

    public static InvalidOperationException TableFullError() =>
        new($"The limit of {LockTableCore.Capacity} held or awaited locks was reached. "
            + "Make sure that every lock handle is disposed.");

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await Group.DisposeAsync().ConfigureAwait(false);
        await _watch.ConfigureAwait(false);
        await _loop.ConfigureAwait(false);
        _stop.Dispose();
    }

    private InvalidOperationException StoppedError() =>
        new("This server can no longer acquire locks, because it has left the lock group or the group has failed on "
            + "this server.", _stopReason);

    private async Task WatchAsync()
    {
        Exception reason = new ObjectDisposedException(nameof(MosaikLockProvider));
        try
        {
            await Group.Completion.ConfigureAwait(false);
        }
        catch (MosaikException error)
        {
            reason = error;
        }

        lock (_lock)
            _stopReason = reason;
        _stop.Cancel();
        _signal.Set();
    }

    private async Task RunAsync()
    {
        while (true)
        {
            TimeSpan next;
            bool shouldSend;
            lock (_lock)
            {
                if (_stopReason is not null)
                    break;
                _session.Now = Now;
                _session.Advance();
                NotifyCallers(LossReason.LeaseExpired);
                shouldSend = !_isSending && _session.NextCommandAt <= _session.Now;
                _isSending |= shouldSend;
                next = _isSending || _session.LossDeadline < _session.NextCommandAt ? _session.LossDeadline : _session.NextCommandAt;
            }

            if (shouldSend)
                _sending = SendAsync();
            await _signal.WaitAsync(next == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : Max(next - Now, TimeSpan.Zero)).ConfigureAwait(false);
        }

        lock (_lock)
        {
            NotifyCallers(LossReason.LeaseExpired); // these locks were lost before the group stopped
            var open = _session.Stop();
            NotifyCallers(LossReason.LeftGroup);
            foreach (var caller in open.Select(static claim => claim.Caller).OfType<LockCaller>())
            {
                caller.Result.TrySetException(StoppedError());
                caller.Removed.TrySetResult();
            }
        }

        await _sending.ConfigureAwait(false);

        static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
    }

    private async Task SendAsync()
    {
        try
        {
            await Group.When.Online().WaitAsync(_stop.Token).ConfigureAwait(false);
            List<LockCommand> commands;
            lock (_lock)
            {
                _session.Now = Now;
                commands = _session.TakeCommands();
            }

            _signal.Set(); // refused callers need not wait for this batch
            if (commands.Count > 0)
                await Group.ExecuteManyAsync(commands, UntilApplied, _stop.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException or ObjectDisposedException)
        {
            // The call is retried until this node leaves the group. Nothing more is sent, and callers are notified when the group has
            // stopped.
            LocksLog.Stopped(Logger, error.Message);
            return;
        }

        lock (_lock)
            _isSending = false;
        _signal.Set();
    }

    /// <summary>Runs under the lock, so it must not call application code.</summary>
    private void NotifyCallers(LossReason loss)
    {
        while (_session.Events.TryDequeue(out var item))
        {
            if (item.Claim.Caller is not LockCaller caller)
                continue;
            if (item.News == ClaimEvent.Lost)
                _node.Scheduler.Post(() => NotifyLostAsync(caller, loss));
            else if (item.News != ClaimEvent.Released)
                caller.Result.TrySetResult(item.News);
            if (item.Claim.Phase == ClaimPhase.Removed)
                caller.Removed.TrySetResult();
        }
    }

    private async Task NotifyLostAsync(LockCaller caller, LossReason loss)
    {
        try
        {
            await NodeWork.CancelForApplicationAsync(caller.Lost).ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            LocksLog.CallbackFailed(Logger, error, caller.Label);
        }

        if (loss == LossReason.Abandoned)
            LocksLog.Abandoned(Logger, caller.Label);
        else if (loss == LossReason.LeftGroup)
            LocksLog.LostByLeaving(Logger, caller.Label);
        else
            LocksLog.Lost(Logger, caller.Label, Lease);
    }

    private enum LossReason
    {
        LeaseExpired,
        LeftGroup,
        Abandoned,
    }

    /// <summary>The state machine around the lock table. A query returns the number of requests.</summary>
    [WireName("mosaik::locks")]
    private sealed class Machine(LockDriver driver) : IStateMachine<LockCommand, Unit, int>, ISnapshotable, IResettable, IFeatureLevels<LockCommand>
    {
        private readonly LockTableCore _table = new(driver._session);

        public UniqueId Signature { get; } = UniqueId.From("mosaik.net/locks/1");

        public int MaxFeatureLevel => 1;

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Machine)) { RetainedCommands = 10_000 };

        public void Apply(LockCommand command, in ApplyContext context)
        {
            lock (driver._lock)
            {
                driver._session.Now = driver.Now;
                _table.Apply(command, context.Time.ToUnixTimeMilliseconds() * 1000);
            }

            driver._signal.Set();
        }

        public void Reset() => Load([]);

        public int Query(Unit query) => _table.Count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _table.Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            lock (driver._lock)
            {
                driver._session.Now = driver.Now;
                _table.Load(pieces);
            }

            driver._signal.Set();
        }
    }
}
