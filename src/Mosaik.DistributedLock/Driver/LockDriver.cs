using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.DistributedLock.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;
using Mosaik.Services.Driver.Sessions;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Driver;

/// <summary>
/// Connects this process's lock session to the Raft group that replicates the lock table. The session tracks each local lock request as a
/// claim, and holds one lease for all claims. The base class calls <see cref="SendAsync"/> to submit the session's commands in batches.
/// Applying a command updates the session, and <see cref="Advance"/> then notifies the callers whose locks were granted or lost.
/// </summary>
internal sealed class LockDriver : SessionDriver<LockCommand, int>, IAsyncDisposable
{
    private readonly LockSessionCore _session;
    private List<LockCommand> _batchInFlight = [];

    public LockDriver(Network network, GroupKey key, GroupOptions options, TimeSpan lease, ILogger logger)
        : base(network.Groups.Context)
    {
        LeaseDuration = lease;
        Logger = logger;
        Collections = network.Collections;
        UnscopedReads = Context.Policy.UsesReadYourWrites ? new() : null;
        _session = new LockSessionCore(network.Random.NextUInt64(), lease);
        var group = network.Groups.Join(key, new Machine(this), options);
        group.ExcludeFromPointInTimeRestore(); // restoring a backup must not roll back the locks
        Start(group);
    }

    public TimeSpan LeaseDuration { get; }

    public ILogger Logger { get; }

    public NetworkCollections Collections { get; }

    /// <summary>The reads of the holders that have no read scope of their own, or null without read-your-writes.</summary>
    public ReadProfile? UnscopedReads { get; }

    public TimeProvider Time => Context.TimeProvider;

    protected override TimeSpan NextBatchAt => _session.NextCommandAt;

    /// <summary>Requests a lock and returns the claim that tracks the request. The caller must pass the claim to <see cref="Close"/>.</summary>
    /// <param name="name">The application's name for the lock, which is used in log messages.</param>
    /// <param name="key">The name as the lock table stores it. Long names are hashed.</param>
    /// <param name="access">The request for a semaphore or reader-writer lock, or null for an exclusive lock.</param>
    /// <param name="canWait">Whether the request is queued if the lock is unavailable.</param>
    /// <returns>The claim, and the signals that tell the caller when the claim is granted, lost or removed from the table.</returns>
    public (Claim Claim, LockCaller Caller) OpenClaim(string name, string key, AccessRequest? access, bool canWait)
    {
        var caller = new LockCaller(name, Context.Scheduler);
        Claim claim;
        lock (SyncRoot)
        {
            if (IsClosed)
                throw CreateStoppedError();
            if (_session.Count >= LockTableCore.DefaultCapacity)
                throw CreateTableFullError();
            claim = _session.Open(key, canWait, caller, access);
        }

        Wake();
        return (claim, caller);
    }

    public void Close(Claim claim)
    {
        lock (SyncRoot)
            _session.Close(claim);
        Wake();
    }

    /// <summary>Releases the lock of a handle that was garbage-collected. It runs on the finalizer thread.</summary>
    public void ReleaseLeakedLock(Claim claim, LockCaller caller)
    {
        // Do nothing in a simulation, which runs on a single thread and must not depend on the timing of garbage collection.
        if (Context.Scheduler is IContinuationScheduler || IsClosed)
            return;
        Context.Scheduler.Post(() => NotifyLostAsync(caller, LossReason.HandleLeaked));
        Close(claim);
    }

    public static InvalidOperationException CreateTableFullError() =>
        new($"The limit of {LockTableCore.DefaultCapacity} held or awaited locks was reached. "
            + "Make sure that every lock handle is disposed.");

    public async ValueTask DisposeAsync()
    {
        await Group.DisposeAsync().ConfigureAwait(false);
        await Completion.ConfigureAwait(false);
    }

    protected override TimeSpan Advance()
    {
        lock (SyncRoot)
        {
            _session.Now = Context.Now;
            _session.SetSoleMember(IsSoleMember); // the lease never expires if no other process could take over
            _session.Advance();
            NotifyCallers(LossReason.LeaseExpired);
            return _session.LossDeadline; // run again when the lease would expire
        }
    }

    protected override async ValueTask SendAsync()
    {
        lock (SyncRoot)
        {
            _session.Now = Context.Now;
            _batchInFlight = _session.TakeCommands();
            NotifyCallers(LossReason.LeaseExpired); // report rejected requests now, without waiting for the batch to commit
        }

        if (_batchInFlight.Count > 0)
            await Group.ExecuteManyAsync(_batchInFlight, RetryUntilAppliedOptions).ConfigureAwait(false);
    }

    /// <summary>Prepares the batch for a retry, so that it acquires no lock whose caller has stopped waiting.</summary>
    protected override LockCommand[] RebuildBatch()
    {
        lock (SyncRoot)
            return [.. _batchInFlight.Select(_session.RebuildForRetry)];
    }

    protected override void OnClosed()
    {
        NotifyCallers(LossReason.LeaseExpired); // these locks were lost before the group stopped
        var openClaims = _session.Stop();
        NotifyCallers(LossReason.LeftGroup);
        foreach (var caller in openClaims.Select(static claim => claim.Caller).OfType<LockCaller>())
        {
            caller.Result.TrySetException(CreateStoppedError());
            caller.Removal.TrySetResult();
        }
    }

    private InvalidOperationException CreateStoppedError() => new(
        "This server can no longer acquire locks, because it has left the lock group or the group has failed on this server.",
        Failure ?? new ObjectDisposedException(nameof(MosaikLockProvider)));

    /// <summary>Delivers the session's pending events. The caller holds <c>SyncRoot</c>, so this method must not run application code.</summary>
    private void NotifyCallers(LossReason lossReason)
    {
        while (_session.Events.TryDequeue(out var item))
        {
            if (item.Claim.Caller is not LockCaller caller)
                continue;
            if (item.Event == ClaimEvent.Lost)
                Context.Scheduler.Post(() => NotifyLostAsync(caller, lossReason));
            else if (item.Event != ClaimEvent.Released)
                caller.Result.TrySetResult(item.Event);
            if (item.Claim.Phase == ClaimPhase.Removed)
                caller.Removal.TrySetResult();
        }
    }

    private async Task NotifyLostAsync(LockCaller caller, LossReason lossReason)
    {
        try
        {
            await NodeWork.CancelForApplicationAsync(caller.LostSource).ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            LocksLog.CallbackFailed(Logger, error, caller.DisplayName);
        }

        if (lossReason == LossReason.HandleLeaked)
            LocksLog.Abandoned(Logger, caller.DisplayName);
        else if (lossReason == LossReason.LeftGroup)
            LocksLog.LostByLeaving(Logger, caller.DisplayName);
        else
            LocksLog.Lost(Logger, caller.DisplayName, LeaseDuration);
    }

    private enum LossReason
    {
        LeaseExpired,
        LeftGroup,
        HandleLeaked,
    }

    /// <summary>Adapts the lock table to the state machine interfaces. A query returns the number of requests in the table.</summary>
    [WireName("mosaik::locks")]
    private sealed class Machine(LockDriver driver)
        : IStateMachine<LockCommand, Unit, int>, ISnapshotable, IResettable, IFeatureLevels<LockCommand>, IBuiltInMachine<LockCommand>
    {
        private readonly LockTableCore _table = new(driver._session);

        public UniqueId Signature { get; } = UniqueId.From("mosaik.net/locks/1");

        public int MaxFeatureLevel => 1;

        public long? StateBytes => null; // a quota must not suspend the group, because the holders would lose their locks

        public RestoreRule? RestoreRule => null; // fencing tokens follow the group's clock, so they keep increasing

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Machine)) { RetainedCommands = 10_000 };

        public void Apply(LockCommand command, in ApplyContext context)
        {
            lock (driver.SyncRoot)
            {
                driver._session.Now = driver.Context.Now;
                _table.Apply(command, context.Time.ToUnixTimeMilliseconds() * 1000); // microseconds
            }

            driver.Wake();
        }

        // Even a log of renewals may show that a lock is held, so no log is discarded in a conflict.
        public bool IsHousekeeping(ReadOnlySpan<byte> command) => false;

        public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<LockCommand> codec) =>
            codec.TryDecode(command, out var decoded) && decoded.Verb == LockVerb.Renew;

        public void Reset() => Load([]);

        public int Query(Unit query) => _table.Count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => _table.Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            lock (driver.SyncRoot)
            {
                driver._session.Now = driver.Context.Now;
                _table.Load(pieces);
            }

            driver.Wake();
        }
    }
}
