using Microsoft.Extensions.Logging;

namespace Mosaik.Jobs.Driver;

/// <summary>Log messages for work queues (event ids 55xx, 589x and 91xx).</summary>
internal static partial class JobsLog
{
    [LoggerMessage(9100, LogLevel.Warning,
        "Work queue {Queue}: the types, quota and dead letter settings of this node's workers are not in effect yet. "
        + "The workers receive all jobs until every member is upgraded and every voter is connected. {Reason}")]
    public static partial void SubscriptionPending(ILogger logger, string queue, string reason);

    [LoggerMessage(5500, LogLevel.Warning, "Work queue {Queue}: attempt {Attempt} of job {Job} failed in consumer group {ConsumerGroup}. The job is retried in {Delay}.")]
    public static partial void Retrying(ILogger logger, Exception error, string queue, int attempt, long job, string consumerGroup, TimeSpan delay);

    [LoggerMessage(5501, LogLevel.Error,
        "Work queue {Queue}: job {Job} is a dead letter in consumer group {ConsumerGroup} after attempt {Attempt}, and will not run again. "
        + "Inspect it with 'mosaik jobs dead {QueueArgument}', then requeue or remove it.")]
    public static partial void DeadLetter(ILogger logger, Exception? error, string queue, long job, string consumerGroup, int attempt, string queueArgument);

    [LoggerMessage(5502, LogLevel.Warning,
        "Work queue {Queue}: this release cannot deserialize job {Job} or has no handler for it, and has returned it for another worker. "
        + "The job becomes a dead letter if no worker can read it within about an hour.")]
    public static partial void Unreadable(ILogger logger, Exception error, string queue, long job);

    [LoggerMessage(5503, LogLevel.Warning,
        "Work queue {Queue}: job {Job} was canceled, because this node could not renew its lease or has left the queue. The job may run again on another node.", EventName = "Lost")]
    public static partial void JobLeaseLost(ILogger logger, string queue, long job);

    [LoggerMessage(5504, LogLevel.Warning,
        "Work queue {Queue}: the handler of job {Job} threw an exception after it was canceled or had reported a result. The exception is not counted as a failed attempt.")]
    public static partial void HandlerFailedLate(ILogger logger, Exception error, string queue, long job);

    [LoggerMessage(5505, LogLevel.Warning, "Work queue {Queue}: the schedule {Name} could not be stored or run. This node tries again, so the job will run late.")]
    public static partial void OccurrenceDelayed(ILogger logger, Exception error, string queue, string name);

    [LoggerMessage(9121, LogLevel.Information, "Work queue {Queue}: the schedule {Name} was {Change}, to match the declarations of this release.")]
    public static partial void ScheduleChanged(ILogger logger, string queue, string name, string change);

    [LoggerMessage(9122, LogLevel.Warning,
        "Work queue {Queue}: the handler of job {Job} was refused by a full queue or a quota, or could not read current data. "
        + "The job runs again in {Delay}, and the attempt is not counted.")]
    public static partial void Backpressure(ILogger logger, Exception error, string queue, long job, TimeSpan delay);

    [LoggerMessage(9123, LogLevel.Error, "Work queue {Queue}: job {Job} is discarded in consumer group {ConsumerGroup}, because its last attempt has failed.")]
    public static partial void Discarded(ILogger logger, Exception error, string queue, long job, string consumerGroup);

    [LoggerMessage(9124, LogLevel.Warning,
        "Work queue {Queue}: consumer group {ConsumerGroup} completes its remaining jobs of the type {Type} without running them, "
        + "because the group received them before it had a subscription, and does not subscribe to that type.")]
    public static partial void TypeSkipped(ILogger logger, string queue, string consumerGroup, string type);

    [LoggerMessage(9126, LogLevel.Warning,
        "Work queue {Queue}: a job of the type {Type} was dropped, because no consumer group subscribed to that type, and the queue has not "
        + "activated feature level 4. A member enqueues the job again once that level is active, which needs all members upgraded. "
        + "Further dropped jobs of the type are not logged.")]
    public static partial void TypeDropped(ILogger logger, string queue, string type);

    [LoggerMessage(9128, LogLevel.Warning,
        "Work queue {Queue}: no consumer group subscribes to the type {Type}, so its jobs wait for the first subscriber. "
        + "Deploy a handler for that type, or stop enqueuing it.")]
    public static partial void TypeUnsubscribed(ILogger logger, string queue, string type);

    [LoggerMessage(9129, LogLevel.Error, "Work queue {Queue} {Reason}.")]
    public static partial void WorkerRefused(ILogger logger, string queue, string reason);

    [LoggerMessage(5506, LogLevel.Warning,
        "Work queue {Queue}: node {Node} has not renewed its lease, so it has crashed or is unreachable. "
        + "Its jobs ({Jobs}) run again, except for those that have reached MaxCrashes and become dead letters ({DeadLetters}).")]
    public static partial void LeaseExpired(ILogger logger, string queue, string node, int jobs, int deadLetters);

    [LoggerMessage(5507, LogLevel.Warning,
        "Work queue {Queue} is kept in memory only, so its jobs are lost if a majority of its voters stops. Set a data directory (Mosaik:DataDirectory), "
        + "or set IsStored to false to accept that.")]
    public static partial void NotStored(ILogger logger, string queue);

    [LoggerMessage(5890, LogLevel.Warning, "Work queue {Queue}: this client is offline, so its calls fail. It keeps trying to connect. The cause is that {Cause}.")]
    public static partial void ClientOffline(ILogger logger, string queue, string cause);

    [LoggerMessage(5891, LogLevel.Debug, "Work queue {Queue}: this client reconnects, because {Cause}.")]
    public static partial void ClientFailsOver(ILogger logger, string queue, string cause);

    [LoggerMessage(9149, LogLevel.Debug, "Work queue {Queue}: an outbox could not be searched for a job.")]
    public static partial void OutboxNotSearched(ILogger logger, Exception error, string queue);

    [LoggerMessage(9150, LogLevel.Warning,
        "The outbox of {Outbox} could not forward its jobs. The jobs stay in the outbox, and forwarding is retried without enqueuing a job twice.")]
    public static partial void ForwardingFailed(ILogger logger, Exception error, string outbox);

    [LoggerMessage(9151, LogLevel.Warning,
        "The outbox of {Outbox} and the work queue {Queue} have different histories, because one of them was restored, recreated or copied. "
        + "Forwarding continues. A restored outbox repeats the jobs in its backup, and a restored queue lacks the jobs forwarded since its backup.")]
    public static partial void HistoriesDiffer(ILogger logger, string outbox, string queue);

    [LoggerMessage(9152, LogLevel.Warning,
        "The outbox of {Outbox} closes with {Count} jobs for the work queue {Queue}, and no other member is connected. "
        + "The jobs do not run until a member runs again with that queue open.")]
    public static partial void JobsRemain(ILogger logger, string outbox, int count, string queue);
}
