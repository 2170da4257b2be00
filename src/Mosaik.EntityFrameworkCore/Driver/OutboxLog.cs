using Microsoft.Extensions.Logging;

namespace Mosaik.EntityFrameworkCore.Driver;

internal static partial class OutboxLog
{
    [LoggerMessage(9156, LogLevel.Warning,
        "{Context} was disposed with {Count} unsaved jobs, which will not run. Call SaveChanges after Enqueue, or call Enqueue in a "
        + "transaction that this context commits.")]
    public static partial void UnsavedJobsDiscarded(ILogger logger, string context, int count);

    [LoggerMessage(9157, LogLevel.Warning,
        "{Context} has discarded {Count} jobs, because the transaction in which they were enqueued was rolled back. If the jobs should run, "
        + "call Enqueue again.")]
    public static partial void AbandonedJobsDiscarded(ILogger logger, string context, int count);
}
