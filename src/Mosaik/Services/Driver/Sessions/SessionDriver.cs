using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Primitives;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Services.Driver.Sessions;

/// <summary>
/// Runs this process's <i>session</i> with a replicated data type, such as a lock table or a work queue (docs/protocol/groups.md#client-sessions).
/// A session collects the process's requests and lease renewals, and sends them to the Raft group in batches. At most one batch is in flight.
/// The loop keeps running while it waits for the reply, so that timeouts and lost leases are detected promptly. It exits when the group stops.
/// </summary>
internal abstract class SessionDriver<TCommand, TResult>(GroupsContext context)
{
    private volatile bool _isClosed;
    private Task _sendTask = Task.CompletedTask;

    public GroupsContext Context => context;

    /// <summary>
    /// The Raft group. Its calls report only that a command was applied, and return no reply. They therefore succeed even if this node receives
    /// the command's effect in a snapshot instead of applying the command.
    /// </summary>
    public Group<TCommand, Unit, TResult> Group { get; private set; } = null!; // set by Start

    /// <summary>Completes after the group has stopped and all pending requests have been completed.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    public bool IsClosed => _isClosed;

    /// <summary>Whether this process is the group's only member and no other replica can join. See <see cref="LeaseTracker.SoleHolder"/>.</summary>
    public bool IsSoleMember => context.Policy.IsSoleNode && Group.Bonds.Count == 0;

    /// <summary>The error that closed the session. Null if the session is open or the node left the group normally.</summary>
    protected Exception? Failure { get; private set; }

    /// <summary>Guards the session's state. Application code must not run while this lock is held.</summary>
    protected Lock SyncRoot { get; } = new();

    protected Signal WakeSignal { get; } = new(context.Scheduler, context.TimeProvider);

    protected bool IsSending { get; private set; }

    /// <summary>Call options that retry a batch until it is applied. Each retry sends the commands that <see cref="RebuildBatch"/> returns.</summary>
    protected CallOptions RetryUntilAppliedOptions =>
        field ??= new() { Retry = RetryPolicy.Idempotent, Timeout = Timeout.InfiniteTimeSpan, Rebuild = () => Group.Encode(RebuildBatch()) };

    /// <summary>
    /// The time at which the next batch must be sent, for pending requests, a lease renewal or a lease expiration. Read under
    /// <see cref="SyncRoot"/>.
    /// </summary>
    protected abstract TimeSpan NextBatchAt { get; }

    /// <summary>
    /// Whether a batch may be sent. While the group is offline or sealed (read-only for a migration), requests stay in the session, so that a
    /// timeout can report them as definitely not submitted. If the group has diverged, requests are sent so that they fail immediately.
    /// </summary>
    protected virtual bool CanSend => (Group.IsOnline && !Group.IsSealed) || Group.State == GroupState.Diverged;

    public void Start(Group<TCommand, Unit, TResult> group)
    {
        Group = group;
        Completion = Task.WhenAll(context.Scheduler.Start(RunAsync), context.Scheduler.Start(WatchGroupStatusAsync));
    }

    public virtual void Wake() => WakeSignal.Set();

    /// <summary>Handles timeouts and notifies callers. Returns the deadline for the next call to this method.</summary>
    protected virtual TimeSpan Advance() => TimeSpan.MaxValue;

    /// <summary>Takes the next batch, executes it and handles its reply. An exception closes the session and fails the liveness check.</summary>
    protected abstract ValueTask SendAsync();

    /// <summary>
    /// Rebuilds the in-flight batch for a retry, replacing each timed-out or canceled request with a no-op. Runs on the group's event loop.
    /// </summary>
    protected abstract TCommand[] RebuildBatch();

    /// <summary>Fails all pending requests. Runs under <see cref="SyncRoot"/>.</summary>
    protected abstract void OnClosed();

    protected GroupOfflineException<Unit> CreateOfflineException(OfflineOutcome outcome, OfflineReason? reason = null) =>
        new(Group.Id, commands: [], outcome, reason ?? GetOfflineReason(), assigned: null, Group.MissingVoters);

    /// <summary>Creates the error for a request that the session refuses under overload, and reports the refusal in the status.</summary>
    protected GroupOfflineException<Unit> Shed()
    {
        Group.OnWriteShed();
        return CreateOfflineException(OfflineOutcome.NotSubmitted, OfflineReason.Overloaded);
    }

    private OfflineReason GetOfflineReason()
    {
        if (Group.IsSealed)
            return OfflineReason.MigrationPending;
        if (Group.IsOnline)
            return OfflineReason.ForwardTimeout;
        var status = Group.When.Status.Current.Core;
        return status.IsAuthorized ? UnavailabilityText.GetRootReason(OfflineReason.NoLeader, status) : OfflineReason.Unauthorized;
    }

    private async Task RunAsync()
    {
        try
        {
            await RunUntilClosedAsync().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            await FailAsync(error).ConfigureAwait(false);
        }

        await _sendTask.ConfigureAwait(false);
        lock (SyncRoot)
            OnClosed();
    }

    private async Task RunUntilClosedAsync()
    {
        while (!IsClosed)
        {
            // If the wait below completed synchronously, the work that BeginHandOff deferred has not run yet. Move it to the thread pool.
            ContinuationChain.QueueSuccessor();
            var nextDeadline = Advance();
            bool isDue;
            lock (SyncRoot)
            {
                var batchAt = !IsSending && CanSend ? NextBatchAt : TimeSpan.MaxValue;
                isDue = batchAt <= context.Now;
                if (isDue)
                    IsSending = true;
                else
                    nextDeadline = Min(nextDeadline, batchAt);
            }

            if (isDue)
            {
                // Sending wakes other work, such as the group's event loop. To save a thread switch, that work is deferred, and runs on this
                // thread as soon as this loop waits.
                using var handOff = ContinuationChain.BeginHandOff();
                _sendTask = SendBatchAsync();
            }

            // ClampDelay shortens the wait only if a test controls the clock, which can then jump at any moment.
            var timeout = nextDeadline == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : Max(nextDeadline - context.Now, TimeSpan.Zero);
            await WakeSignal.WaitAsync(context.Policy.ClampDelay(timeout)).ConfigureAwait(false);
        }
    }

    private async Task SendBatchAsync()
    {
        try
        {
            await SendAsync().ConfigureAwait(false);
            lock (SyncRoot)
                IsSending = false;
            Wake();
        }
        catch (Exception error)
        {
            await FailAsync(error).ConfigureAwait(false);
        }
    }

    /// <summary>Closes the session, and stops its group on this node. The health checks and the status look only at groups.</summary>
    private async Task FailAsync(Exception error)
    {
        var hasGroupStopped = error is GroupTerminatedException or ObjectDisposedException;
        Close(hasGroupStopped ? Group.Failure : error);
        if (!hasGroupStopped && Group.State != GroupState.Diverged) // a diverged group reports itself, and its data must stay readable
            await Group.Loop.PostAsync(() => throw new SessionFailedException(error)).ConfigureAwait(false);
    }

    private async Task WatchGroupStatusAsync()
    {
        try
        {
            while (true)
            {
                // Subscribe to status changes before waking the loop. Otherwise the loop could observe a brief outage that this watcher
                // misses. Nothing would then wake the loop when the group is back online, and the session would never send again.
                var lastStatus = Group.When.Status.Current;
                var lastValues = (lastStatus.IsOnline, lastStatus.IsLeader, lastStatus.Core.Term, lastStatus.Core.IsSealed);
                var hasChanged = GroupCondition.Create(
                    Group.When.Status, status => (status.IsOnline, status.IsLeader, status.Core.Term, status.Core.IsSealed) != lastValues);
                var statusChange = hasChanged.WaitAsync().AsTask();
                Wake();
                await statusChange.ConfigureAwait(false);
            }
        }
        catch (MosaikException)
        {
            await Group.WaitUntilStoppedAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Close(Group.Completion.Exception?.InnerException);
        }
    }

    private void Close(Exception? failure)
    {
        lock (SyncRoot)
        {
            Failure ??= failure;
            _isClosed = true;
        }

        Wake();
    }
}
