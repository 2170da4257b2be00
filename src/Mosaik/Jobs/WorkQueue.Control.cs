using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Jobs;

// The methods that inspect and manage jobs. Each consumer group processes a job independently, so a job has one state per group.
// The queue gives every job a number; the id is optional and comes from the application.
public sealed partial class WorkQueue<T>
{
    private const int AllJobs = 0; // passed instead of a job's number

    /// <summary>Reads the current status of a job. The read is linearizable, and costs one consensus round trip.</summary>
    /// <remarks>
    /// If consumer groups differ, the first of these states is reported: running, waiting, delayed, dead letter, discarded, canceled.
    /// The call also reads the transactional outboxes that this node has opened. A job in an outbox is delayed or waiting.
    /// </remarks>
    /// <param name="id">The job's <see cref="JobOptions.Id"/>.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>Null if the id is unknown. A finished job is known for <see cref="WorkQueueOptions.DeduplicationWindow"/>.</returns>
    /// <exception cref="GroupOfflineException">
    /// The queue had no quorum, or a member must be upgraded before the queue can use this feature.
    /// </exception>
    /// <exception cref="TimeoutException">The call had to write to a SQL outbox, which stayed locked, as by the caller's own SQLite transaction.</exception>
    public ValueTask<JobStatus?> GetStatusAsync(string id, CancellationToken cancellationToken = default) =>
        OpenClient?.GetStatusAsync(id, cancellationToken) ?? DriverOrThrow.GetStatusAsync(id, cancellationToken);

    /// <summary>
    /// Waits until a job has left the queue or is a dead letter, in every consumer group. If another job with the same id replaces the job,
    /// the call waits for the new job.
    /// </summary>
    /// <returns>The final status, which is not necessarily <see cref="JobState.Completed"/>, or null if the id is unknown.</returns>
    /// <inheritdoc cref="GetStatusAsync" path="/param|/exception"/>
    public ValueTask<JobStatus?> WaitAsync(string id, CancellationToken cancellationToken = default) =>
        OpenClient?.WaitAsync(id, cancellationToken) ?? DriverOrThrow.WaitAsync(id, cancellationToken);

    /// <summary>
    /// Cancels a job in all consumer groups, so that no further attempt is assigned. A running handler is signaled through its token, and
    /// may still complete the job. A dead letter is deleted. If the result is true, the id can be enqueued again at once.
    /// The call also cancels a job that is still in a transactional outbox, if this node has opened that outbox.
    /// </summary>
    /// <returns>False if the job is unknown, has finished or was already canceled.</returns>
    /// <inheritdoc cref="GetStatusAsync" path="/param|/exception"/>
    public async ValueTask<bool> CancelAsync(string id, CancellationToken cancellationToken = default) =>
        await (OpenClient?.CancelAsync(id, cancellationToken) ?? DriverOrThrow.CancelAsync(id, cancellationToken)).ConfigureAwait(false) > 0;

    /// <summary>
    /// Lists the jobs in one state from the local replica, which may be stale. Finished jobs are listed only while their id is known.
    /// </summary>
    /// <param name="state">The state.</param>
    /// <param name="consumerGroup">The consumer group, or null for all groups. Jobs that have left the queue are not filtered by group.</param>
    /// <param name="limit">The maximum number of jobs on the page.</param>
    /// <param name="continuationToken">The token of the previous page, or null for the first page.</param>
    /// <returns>The page.</returns>
    public JobPage GetJobs(JobState state, string? consumerGroup = null, int limit = 100, string? continuationToken = null) =>
        Driver.GetJobs(state, consumerGroup, limit, continuationToken);

    /// <summary>Deserializes the payload of a job.</summary>
    /// <param name="job">A job that was read from this queue.</param>
    /// <returns>A new object.</returns>
    /// <exception cref="InvalidOperationException">The job had already left the queue.</exception>
    /// <exception cref="CollectionDecodingException">This release cannot deserialize the payload.</exception>
    public T GetValue(JobStatus job) => IsStillQueued(ValidateSameQueue(job))
        ? _payloadCodec.Decode(job.Payload, job.Number)
        : throw new InvalidOperationException($"The job is in the state {job.State}, so the queue no longer has its payload.");

    /// <summary>Cancels a listed job in its consumer group, or deletes a dead letter. The job needs no id.</summary>
    /// <param name="job">A job that was read from this queue.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>False if the job has changed its state since it was read, or if the call does not apply to that state.</returns>
    /// <inheritdoc cref="GetStatusAsync" path="/exception"/>
    public async ValueTask<bool> CancelAsync(JobStatus job, CancellationToken cancellationToken = default) =>
        ValidateSameQueue(job) is { IsInOutbox: true, Id: { } id }
            ? await CancelAsync(id, cancellationToken).ConfigureAwait(false)
            : IsStillQueued(job) && await DriverOrThrow.RemoveAsync(job.State, job.ConsumerGroup, job.Number, cancellationToken).ConfigureAwait(false) > 0;

    /// <summary>Makes a delayed job due immediately, or runs a dead letter again with a new attempt count.</summary>
    /// <inheritdoc cref="CancelAsync(JobStatus, CancellationToken)" path="/param|/returns|/exception"/>
    public async ValueTask<bool> RequeueAsync(JobStatus job, CancellationToken cancellationToken = default) =>
        ValidateSameQueue(job) is { State: JobState.Delayed or JobState.DeadLetter, IsInOutbox: false }
        && await DriverOrThrow.RequeueAsync(job.State, job.ConsumerGroup, job.Number, cancellationToken).ConfigureAwait(false) > 0;

    /// <summary>Cancels all delayed, waiting or running jobs, or deletes all dead letters. Jobs in an outbox are kept.</summary>
    /// <param name="state">The state of the jobs.</param>
    /// <param name="consumerGroup">The consumer group, or null for all groups.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>The number of jobs, counted once for each consumer group.</returns>
    /// <inheritdoc cref="GetStatusAsync" path="/exception"/>
    public ValueTask<int> PurgeAsync(JobState state, string? consumerGroup = null, CancellationToken cancellationToken = default) =>
        DriverOrThrow.RemoveAsync(state, consumerGroup, AllJobs, cancellationToken);

    /// <summary>Makes all delayed jobs due immediately, or runs all dead letters again.</summary>
    /// <inheritdoc cref="PurgeAsync" path="/param|/returns|/exception"/>
    public ValueTask<int> RequeueAllAsync(JobState state, string? consumerGroup = null, CancellationToken cancellationToken = default) =>
        DriverOrThrow.RequeueAsync(state, consumerGroup, AllJobs, cancellationToken);

    /// <summary>Stops assigning jobs on all nodes. Running jobs and enqueuing continue, and the pause survives restarts.</summary>
    /// <param name="consumerGroup">The consumer group, or null for all current and future groups.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>A task that completes when a quorum has stored the change.</returns>
    /// <exception cref="InvalidOperationException">The consumer group does not exist.</exception>
    /// <exception cref="GroupOfflineException">
    /// The queue had no quorum, or a member must be upgraded before the queue can use this feature.
    /// </exception>
    public ValueTask PauseAsync(string? consumerGroup = null, CancellationToken cancellationToken = default) =>
        DriverOrThrow.SetPausedAsync(isPaused: true, consumerGroup, cancellationToken);

    /// <summary>Assigns jobs again after <see cref="PauseAsync"/>.</summary>
    /// <inheritdoc cref="PauseAsync" path="/param|/returns|/exception"/>
    public ValueTask ResumeAsync(string? consumerGroup = null, CancellationToken cancellationToken = default) =>
        DriverOrThrow.SetPausedAsync(isPaused: false, consumerGroup, cancellationToken);

    /// <summary>Limits how many jobs each consumer group runs at a time across all nodes. Jobs that are already running continue.</summary>
    /// <param name="limit">A positive number, or null for no limit.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>A task that completes when a quorum has stored the limit.</returns>
    /// <inheritdoc cref="GetStatusAsync" path="/exception"/>
    public ValueTask SetConcurrencyLimitAsync(int? limit, CancellationToken cancellationToken = default) =>
        DriverOrThrow.SetConcurrencyLimitAsync(limit, cancellationToken);

    private static bool IsStillQueued(JobStatus job) => job.State <= JobState.DeadLetter; // delayed, waiting, running or a dead letter

    private JobStatus ValidateSameQueue(JobStatus job)
    {
        ArgumentNullException.ThrowIfNull(job);
        _ = Instance; // throws for a client, whose statuses have no payload
        return job.QueueName == Name ? job : throw new ArgumentException("The job must have been read from this queue.", nameof(job));
    }
}
