using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Services.Driver.Sessions;

/// <summary>
/// The loop of a data type's client session (docs/protocol/groups.md#client-sessions). It keeps one batch in flight and never waits for it,
/// so that timeouts and lost leases are noticed in time. It ends when the group stops.
/// </summary>
internal abstract class SessionDriver<TCommand, TResult>(GroupsContext context)
{
    private volatile bool _isClosed;

    public GroupsContext Context => context;

    /// <summary>The group without replies, whose calls also succeed if this node receives their result in a snapshot.</summary>
    public Group<TCommand, Unit, TResult> Group { get; private set; } = null!; // set by Start

    /// <summary>Completes after the group has stopped and all callers are answered.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    public bool IsClosed => _isClosed;

    /// <summary>The error that has closed the session, or null if it is open or the node has left the group.</summary>
    protected Exception? Failure { get; private set; }

    /// <summary>Guards the state of the session. The application's code must not run under it.</summary>
    protected Lock Gate { get; } = new();

    protected Signal Signal { get; } = new(context.Scheduler, context.TimeProvider);

    protected bool IsSending { get; private set; }

    /// <summary>Retries a batch until it is applied, each time with the content that <see cref="Rebuild"/> returns.</summary>
    protected CallOptions UntilApplied =>
        field ??= new() { Retry = RetryPolicy.Idempotent, Timeout = Timeout.InfiniteTimeSpan, Rebuild = () => Group.Encode(Rebuild()) };

    /// <summary>When requests, a lease renewal or an expiration are due. It is read under <see cref="Gate"/>.</summary>
    protected abstract TimeSpan NextBatchAt { get; }

    /// <summary>Requests that wait here for a leader are known not to have been submitted. A diverged group rejects them immediately.</summary>
    protected virtual bool CanSend => (Group.IsOnline && !Group.IsSealed) || Group.State == GroupState.Diverged;

    public void Start(Group<TCommand, Unit, TResult> group)
    {
        Group = group;
        Completion = Task.WhenAll(context.Scheduler.Start(RunAsync), context.Scheduler.Start(WatchAsync));
    }

    public virtual void Wake() => Signal.Set();

    /// <summary>Handles timeouts and notifies callers. Returns when it must run again at the latest.</summary>
    protected virtual TimeSpan Advance() => TimeSpan.MaxValue;

    /// <summary>Takes the next batch, executes it and handles its reply. An exception closes the session.</summary>
    protected abstract ValueTask SendAsync();

    /// <summary>Returns the batch in flight with a no-op for each request whose caller no longer waits. It runs on the group's loop.</summary>
    protected abstract TCommand[] Rebuild();

    /// <summary>Fails all open requests. It runs under <see cref="Gate"/>.</summary>
    protected abstract void OnClosed();

    protected GroupOfflineException<Unit> Offline(OfflineOutcome outcome, OfflineReason? reason = null) => new(
        Group.Id, [], outcome, reason ?? (Group.IsSealed ? OfflineReason.MigrationPending : Group.IsOnline ? OfflineReason.ForwardTimeout
            : Group.When.Status.Current.Core.IsAuthorized ? OfflineReason.NoLeader : OfflineReason.Unauthorized), null, Group.MissingVoters);

    private async Task RunAsync()
    {
        var sending = Task.CompletedTask;
        while (!IsClosed)
        {
            var next = Advance();
            bool isDue;
            lock (Gate)
            {
                var batchAt = !IsSending && CanSend ? NextBatchAt : TimeSpan.MaxValue;
                IsSending |= isDue = batchAt <= context.Now;
                next = isDue ? next : Min(next, batchAt);
            }

            if (isDue)
                sending = SendBatchAsync();
            await Signal.WaitAsync(next == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : Max(next - context.Now, TimeSpan.Zero)).ConfigureAwait(false);
        }

        await sending.ConfigureAwait(false);
        lock (Gate)
            OnClosed();
    }

    private async Task SendBatchAsync()
    {
        try
        {
            await SendAsync().ConfigureAwait(false);
            lock (Gate)
                IsSending = false;
            Wake();
        }
        catch (Exception error)
        {
            Close(error is GroupTerminatedException or ObjectDisposedException ? Group.Failure : error);
        }
    }

    private async Task WatchAsync()
    {
        try
        {
            while (true)
            {
                // The wait starts first. Otherwise it could miss a short outage that the loop has seen, and the loop would never send again.
                var seen = Group.When.Status.Current;
                var changed = GroupCondition.On(Group.When.Status, now =>
                    (now.IsOnline, now.IsLeader, now.Core.Term, now.Core.IsSealed) != (seen.IsOnline, seen.IsLeader, seen.Core.Term, seen.Core.IsSealed))
                    .WaitAsync().AsTask();
                Wake();
                await changed.ConfigureAwait(false);
            }
        }
        catch (MosaikException)
        {
            await Group.Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Close(Group.Completion.Exception?.InnerException);
        }
    }

    private void Close(Exception? failure)
    {
        lock (Gate)
            (Failure, _isClosed) = (Failure ?? failure, true);
        Wake();
    }
}
