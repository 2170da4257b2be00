using Microsoft.Extensions.Logging;

namespace Mosaik.Jobs.Driver.Outbox;

/// <summary>The log events of outboxes.</summary>
internal static partial class OutboxLog
{
    [LoggerMessage(9150, LogLevel.Warning, "The outbox of {Outbox} could not forward its jobs. The jobs stay in the outbox, and forwarding is retried.")]
    public static partial void ForwardingFailed(ILogger logger, Exception error, string outbox);

    [LoggerMessage(9151, LogLevel.Warning,
        "The outbox of {Outbox} and the work queue {Queue} have different histories, because one of them was restored, recreated or copied. "
        + "Forwarding continues. A restored outbox repeats the jobs in its backup, and a restored queue lacks the jobs forwarded since its backup.")]
    public static partial void HistoriesDiffer(ILogger logger, string outbox, string queue);
}
