using Mosaik.Jobs;

namespace RealWorld;

/// <summary>A job that notifies an author. The transaction that stores a comment enqueues the job through the outbox.</summary>
internal sealed record Mail(string To, string Subject);

/// <summary>Stands in for a mail service. A job can run again after a crash, so a real worker passes the job's id as an idempotency key.</summary>
internal sealed partial class Mailer(ILogger<Mailer> logger) : IWorker<Mail>
{
    public Task RunAsync(Job<Mail> job, CancellationToken cancellationToken)
    {
        LogSent(logger, job.Value.Subject);
        return Task.CompletedTask;
    }

    [LoggerMessage(LogLevel.Information, "Sent the mail \"{Subject}\".")]
    private static partial void LogSent(ILogger logger, string subject);
}
