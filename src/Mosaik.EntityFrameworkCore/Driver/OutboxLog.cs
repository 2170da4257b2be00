using Microsoft.Extensions.Logging;

namespace Mosaik.EntityFrameworkCore.Driver;

internal static partial class OutboxLog
{
    [LoggerMessage(9156, LogLevel.Warning,
        "{Context} was disposed with {Count} unsaved jobs, which will not run. Call SaveChanges after Enqueue, or call Enqueue in a "
        + "transaction that this context commits.")]
    public static partial void UnsavedJobsDiscarded(ILogger logger, string context, int count);

    [LoggerMessage(9157, LogLevel.Warning,
        "{Context} has discarded {Count} jobs, because their changes were rolled back, or were abandoned after a failed save. If the jobs "
        + "should run, call Enqueue again.")]
    public static partial void AbandonedJobsDiscarded(ILogger logger, string context, int count);

    [LoggerMessage(9158, LogLevel.Warning,
        "A job for the work queue {Queue} contains the number 0, and the database has not yet generated the key of a new {Entity}. If the job "
        + "needs that key, call BeginTransaction, SaveChanges, Enqueue and Commit in this order.")]
    public static partial void KeyNotGenerated(ILogger logger, string queue, string entity);
}
