using Microsoft.Extensions.Logging;

namespace Mosaik.EntityFrameworkCore.Driver;

internal static partial class OutboxLog
{
    [LoggerMessage(9152, LogLevel.Warning,
        "{Context} was disposed or cleared with {Count} unsaved jobs, which will not run. Call SaveChanges after Enqueue, or call Enqueue in a "
        + "transaction that the context commits.")]
    public static partial void UnsavedJobsDiscarded(ILogger logger, string context, int count);
}
