using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// Inspects and manages the jobs of a work queue without knowing their payload type. Reads use the local replica, and changes go through Raft.
//
// Administrative requests have two wire formats. QueueOperation is the original format, and is used here for dead letters. JobControl was
// added in version 2 of the queue's command set (feature level 2).
//
// A parameter named group is a consumer group, and null selects all of them. A jobNumber is assigned by the queue, and 0 selects all jobs.
// An id is the optional string that the application has given a job. An int result is the number of affected jobs, or a JobReply code.
internal sealed partial class JobDriver
{
    // All callers that wait for one id share an entry, so the number of ids in the queue bounds this dictionary.
    private readonly SortedDictionary<string, Completion<JobStatus?>> _waiters = new(StringComparer.Ordinal);

    public ValueTask<int> ExecuteControlAsync(JobControl control, CancellationToken cancellationToken) => control.IsValid()
        ? SubmitAsync(new Call(Context.Scheduler, cancellationToken) { Control = control }, cancellationToken)
        : throw new InvalidDataException($"The request {control.Verb} for the work queue \"{Name}\" is malformed or exceeds a limit, and was not sent.");

    public JobPage GetJobs(JobState state, string? group, int limit, string? continuationToken)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)state, (uint)JobState.Unknown, nameof(state));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        var page = Read(replica => JobQueries.GetPage(replica, state, group, limit, continuationToken));
        foreach (var job in page.Jobs)
            job.QueueName = Name;
        return page;
    }

    public async ValueTask<JobStatus?> GetStatusAsync(string id, CancellationToken cancellationToken)
    {
        ValidateId(id);
        while (true)
        {
            // Jobs move from an outbox to the queue, so reading in that order misses none.
            var (rows, outboxError) = await SearchOutboxesAsync(id, cancellationToken).ConfigureAwait(false);
            await ActivateFeatureLevelAndCatchUpAsync(cancellationToken).ConfigureAwait(false);
            RowSummary? pendingJob;
            lock (SyncRoot)
            {
                // An unloaded replica has dropped its jobs to free memory, so retry until a snapshot has replaced it.
                if (_session.Replica.IsUnloaded)
                    continue;
                pendingJob = rows.Count == 0 ? null : _session.Replica.FindPendingJob(rows.Select(static item => item.Row));
                if (pendingJob is null)
                {
                    var status = FindStatus(id);
                    if (status is not { State: <= JobState.Running })
                        outboxError?.Throw(); // the unreadable outbox may have a job with this id
                    return status;
                }
            }

            var lane = rows.Find(item => item.Row == pendingJob).Lane;
            if (await lane.ReadStatusAsync(this, pendingJob.Id, cancellationToken).ConfigureAwait(false) is { } pendingStatus)
                return pendingStatus;
        }
    }

    /// <summary>Waits until the job has reached a final state. Returns null if the queue does not know the id.</summary>
    public async ValueTask<JobStatus?> WaitAsync(string id, CancellationToken cancellationToken)
    {
        // An outbox reports no changes, so poll until the job has left it.
        for (var pauseMs = 5; await GetStatusAsync(id, cancellationToken).ConfigureAwait(false) is { IsInOutbox: true }; pauseMs = Math.Min(2 * pauseMs, 5000))
            await new Signal(Context.Scheduler, Context.TimeProvider).WaitAsync(TimeSpan.FromMilliseconds(pauseMs), cancellationToken).ConfigureAwait(false);
        Completion<JobStatus?>? waiter;
        lock (SyncRoot)
        {
            ThrowIfClosed();
            if (!_waiters.TryGetValue(id, out waiter))
                _waiters.Add(id, waiter = new(Context.Scheduler));
            NotifyWaiters([id]); // the job may have finished already
        }

        return await waiter.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask<int> CancelAsync(string id, CancellationToken cancellationToken)
    {
        var count = 0;
        var (rows, outboxError) = await SearchOutboxesAsync(ValidateId(id), cancellationToken).ConfigureAwait(false);
        foreach (var rowIds in rows.GroupBy(static item => item.Lane, static item => item.Row.Id))
            count += await rowIds.Key.CancelAsync(this, id, rowIds, cancellationToken).ConfigureAwait(false);
        count += await ExecuteControlAsync(new(ControlVerb.Cancel) { Id = id }, cancellationToken).ConfigureAwait(false);
        outboxError?.Throw(); // the unreadable outbox may have a job with this id
        return count;
    }

    public ValueTask<int> RequeueAsync(JobState state, string? group, long jobNumber, CancellationToken cancellationToken) => state switch
    {
        JobState.DeadLetter => OperateOnDeadLettersAsync(Verb.Requeue, group, jobNumber, cancellationToken),
        JobState.Delayed => ExecuteControlAsync(new(ControlVerb.RunNow) { Group = ValidateGroup(group), Number = jobNumber }, cancellationToken),
        _ => throw new ArgumentOutOfRangeException(nameof(state), state, "Only dead letters and delayed jobs can be requeued."),
    };

    public ValueTask<int> RemoveAsync(JobState state, string? group, long jobNumber, CancellationToken cancellationToken) => state switch
    {
        JobState.DeadLetter => OperateOnDeadLettersAsync(Verb.Remove, group, jobNumber, cancellationToken),
        JobState.Delayed or JobState.Waiting or JobState.Running =>
            ExecuteControlAsync(new(ControlVerb.Remove) { State = state, Group = ValidateGroup(group), Number = jobNumber }, cancellationToken),
        _ => throw new ArgumentOutOfRangeException(
            nameof(state), state, "Jobs in this state have already left the queue. Their ids expire after DeduplicationWindow."),
    };

    public async ValueTask SetPausedAsync(bool isPaused, string? group, CancellationToken cancellationToken)
    {
        var control = new JobControl(isPaused ? ControlVerb.Pause : ControlVerb.Resume) { Group = ValidateGroup(group) };
        if (await ExecuteControlAsync(control, cancellationToken).ConfigureAwait(false) == JobReply.Ignored)
            throw new InvalidOperationException($"The work queue \"{Name}\" has no consumer group \"{group}\".");
    }

    public async ValueTask SetConcurrencyLimitAsync(int? limit, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit ?? 1, nameof(limit));
        await ExecuteControlAsync(new(ControlVerb.LimitConcurrency) { Number = limit ?? 0 }, cancellationToken).ConfigureAwait(false);
    }

    public static string ValidateId(string id) => JobOptions.ValidateText(id, nameof(id)) ?? throw new ArgumentNullException(nameof(id));

    // The empty name selects the placeholder group, which has the jobs that were enqueued before any consumer group existed.
    private static string? ValidateGroup(string? consumerGroup)
    {
        if (!string.IsNullOrEmpty(consumerGroup))
            OptionCheck.RequireValidName(consumerGroup, nameof(consumerGroup));
        return consumerGroup;
    }

    // A QueueOperation would read the empty name as "all groups". The placeholder group has no dead letters, so return 0 instead.
    private ValueTask<int> OperateOnDeadLettersAsync(Verb verb, string? group, long jobNumber, CancellationToken cancellationToken) =>
        group is "" ? new(0) : ExecuteOperationAsync(new QueueOperation(verb, ValidateGroup(group) ?? "", jobNumber, ""), cancellationToken);

    private JobStatus? FindStatus(string id)
    {
        var status = JobQueries.FindStatus(_session.Replica, id);
        status?.QueueName = Name;
        return status;
    }

    /// <summary>Completes the waiters of each id whose job is gone or in a final state (DeadLetter or later). Runs under the lock.</summary>
    private void NotifyWaiters(List<string> ids)
    {
        if (_waiters.Count == 0 || _session.Replica.IsUnloaded)
            return;
        foreach (var id in ids)
        {
            if (!_waiters.ContainsKey(id))
                continue;
            var status = FindStatus(id);
            var isFinished = status is null or { State: >= JobState.DeadLetter };
            if (isFinished && _waiters.Remove(id, out var waiter))
                waiter.TrySetResult(status);
        }
    }
}
