using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Jobs.Protocol;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// Submits jobs and administrative operations to a work queue. Each becomes a Call, which waits in _session until the driver's loop sends
// the waiting calls as one Raft command. A call returns the state machine's result (see JobReply); negative results become exceptions.
// The property Group is the queue's Raft group, whereas the groups in JobReply are consumer groups.
internal sealed partial class JobDriver
{
    private HandlerAdmission? _handlerAdmission;
    private Completion? _lastCall;

    public static InvalidOperationException CreateTooManyGroupsException(string queue) => new(
        $"The work queue \"{queue}\" has reached the limit of {JobLimits.MaxConsumerGroups} consumer groups. Remove unused ones with 'mosaik jobs remove-group'.");

    /// <summary>Returns how far the caller may exceed the node's quotas to enqueue a job.</summary>
    public QuotaReserve GetCallerReserve() => GroupQuota.HandlerQueue.Value switch
    {
        null => QuotaReserve.None,
        var queue when queue == this => QuotaReserve.Full,
        _ => Read(static replica => replica.GetReserve()),
    };

    /// <summary>Reserves the job's size in the node's quotas, and submits the job only if it fits.</summary>
    public ValueTask<int> AdmitAndEnqueueAsync(NewJob job, JobDetails details, CancellationToken cancellationToken)
    {
        var bytes = Read(replica => replica.GetRequiredBytes(job, details.Type));
        if (GroupQuota.HandlerQueue.Value is { } queue && queue != this)
            return LazyInitializer.EnsureInitialized(ref _handlerAdmission, () => new(this)).EnqueueAsync(bytes, job, details, cancellationToken);
        return Group.Quota.AdmitAsync(
            bytes,
            state: (Driver: this, job, details, cancellationToken),
            submit: static call => call.Driver.EnqueueAsync(call.job, call.details, call.cancellationToken));
    }

    public ValueTask<int> EnqueueAsync(NewJob job, JobDetails details, CancellationToken cancellationToken)
    {
        var origin = JobOrigin.Publisher;
        if (GroupQuota.HandlerQueue.Value is { } queue)
            origin = queue == this ? JobOrigin.OwnHandler : JobOrigin.HandlerOfOtherQueue;
        return SubmitAsync(new Call(Context.Scheduler, cancellationToken) { Job = job, Details = details, Origin = origin }, cancellationToken);
    }

    public ValueTask<int> ExecuteOperationAsync(QueueOperation operation, CancellationToken cancellationToken) =>
        SubmitAsync(new Call(Context.Scheduler, cancellationToken) { Operation = operation }, cancellationToken);

    // Waits for the most recent call, unless the group is offline and cannot complete it.
    private Task WhenIdleAsync() => Group.IsOnline && _lastCall is { } lastCall ? lastCall.WaitAsync().AsTask() : Task.CompletedTask;

    private async ValueTask<int> SubmitAsync(Call call, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (!call.IsBarrier)
            TransactionGuard.CheckWrite(Group.Quota);

        // A group that is awaiting replicas gets no leader until more are deployed. Fail immediately, unless the application has raised the timeout.
        var isWaitForLeaderPointless = Options.WriteTimeout <= RetrySettings.DefaultTimeout && Group.IsAwaitingReplicas;
        var isSheddable = call.IsJob && Group.IsSheddable(call.Token);
        bool shouldWake;
        lock (SyncRoot)
        {
            ThrowIfClosed();
            if (isWaitForLeaderPointless)
                throw CreateOfflineException(OfflineOutcome.NotSubmitted);
            if (isSheddable && _session.MustRefuseJob(Context.Now))
                throw Shed();
            if (!TryDeferUntilFeatureLevel(call)) // some calls must wait until the group has activated the newer command format
                _session.Submit(call, Context.Now);
            _lastCall = call.Done;

            // While a command is in flight, the driver's loop cannot send a new call. Wake the loop only if the call has already failed or
            // could time out before the next periodic check.
            shouldWake = !IsSending || call.Result is not null || Options.WriteTimeout < CheckInterval;
        }

        if (shouldWake)
            Wake();
        await call.Done.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (call.Result is >= 0 and int result)
            return call.IsBarrier ? result : CallerWrites.OnWritten(result);
        cancellationToken.ThrowIfCancellationRequested();
        throw call.Result switch
        {
            JobReply.Unknown => CreateOfflineException(OfflineOutcome.Unknown),
            JobReply.Full => new WorkQueueFullException(Name, GetStatistics()),
            JobReply.GroupFull => Read(replica => new WorkQueueFullException(Name, replica.FindFullestGroup(call.Details.Type, Options.MaxBytes))),
            JobReply.TooManyGroups => CreateTooManyGroupsException(),
            JobReply.Unsubscribed => new GroupOfflineException<Unit>(
                Group.Id, commands: [], OfflineOutcome.NotSubmitted, OfflineReason.UpgradePending, assigned: null,
                "no consumer group subscribes to the job's type, and the queue needs feature level 4 to keep such a job; deploy the subscriber first"),
            JobReply.GroupInUse => new InvalidOperationException(
                $"The consumer group \"{call.Operation?.Name}\" of the work queue \"{Name}\" still has workers. Stop them before you remove it."),
            _ => IsClosed ? CreateClosedException() : CreateOfflineException(OfflineOutcome.NotSubmitted),
        };
    }

    private void ThrowIfClosed()
    {
        if (_isDisposing || IsClosed)
            throw CreateClosedException();
    }

    private Exception CreateClosedException() =>
        Failure ?? new ObjectDisposedException($"Work queue \"{Name}\"", "The work queue was disposed, or its node has stopped.");

    private InvalidOperationException CreateTooManyGroupsException() => CreateTooManyGroupsException(Name);

    private sealed class Call(TaskScheduler scheduler, CancellationToken cancellationToken) : JobRequest
    {
        public Completion Done { get; } = new(scheduler);

        public CancellationToken Token => cancellationToken;

        public bool IsBarrier => Control is { Verb: ControlVerb.Barrier } || Operation == RequestQueue.NoOpOperation;

        public override bool IsCanceled => cancellationToken.IsCancellationRequested;
    }
}
