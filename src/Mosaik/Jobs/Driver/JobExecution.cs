using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Runs the application's handler for one attempt of a work queue job, and <i>settles</i> the attempt by reporting the outcome to the queue.
/// A job that failed is retried with backoff up to its attempt limit. A job that was canceled, or that met a full queue or quota, is
/// <c>Returned</c> to the queue without counting a failure. A job that this release cannot deserialize is <c>Declined</c> and redelivered.
/// </summary>
/// <remarks>
/// The outcome has one of three sources: the handler calls <see cref="SettleAsync"/>, the handler returns or throws, or the handler ignores
/// its timeout for <see cref="AbandonDelay"/>. In the last case it is <i>abandoned</i>: the attempt fails while the handler still runs.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and may be canceled after the handler has returned")]
internal sealed class JobExecution(JobDriver driver, LocalAttempt attempt, JobWorker worker)
{
    // Allows a declined job to be redelivered for about an hour, which is longer than a rolling update takes.
    private const int MaxDeclines = 72;

    private static readonly TimeSpan AbandonDelay = TimeSpan.FromSeconds(5), BackpressureDelay = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _cancellation = new();
    private (string? Type, string Message)? _failure; // for telemetry only
    private WorkerOptions? _handlerOptions; // null until the payload has been deserialized
    private volatile bool _hasTimedOut;
    private int _hasResult;

    public LocalAttempt Attempt => attempt;

    public StoredJob Job => attempt.Assignment.Job;

    /// <summary>
    /// Set if the handler has reported a result explicitly; completes with whether the queue recorded that result. Assigned under the
    /// driver's lock.
    /// </summary>
    public Completion<bool>? SettlementCompletion { get; set; }

    private string ConsumerGroup => worker.Offer.Group;

    public static JobExecution Start(JobDriver driver, LocalAttempt attempt)
    {
        var execution = new JobExecution(driver, attempt, (JobWorker)attempt.Worker!); // a started attempt has a worker
        _ = driver.Context.Scheduler.StartApplicationCode(execution.RunAsync); // RunAsync reports its completion to the driver
        return execution;
    }

    public ValueTask<bool> SettleAsync(Outcome outcome, TimeSpan delay = default, string error = "")
    {
        var settleTask = driver.SettleAsync(this, outcome, delay, JobText.Truncate(error, JobLimits.MaxErrorLength));
        if (outcome == Outcome.DeadLetter)
        {
            _failure = ("dead_letter", JobText.Truncate(error, JobLimits.MaxErrorLength));
            JobsLog.DeadLetter(driver.Logger, null, driver.Name, Job.Number, ConsumerGroup, Job.CountFailedAttempts() + 1);
        }

        return settleTask;
    }

    /// <summary>Cancels the handler. Runs under the driver's lock.</summary>
    public void Cancel()
    {
        var isLeaseLost = attempt.IsLeaseLost;
        if (isLeaseLost)
            SettlementCompletion?.TrySetResult(false);
        CancelHandler(isLeaseLost);
    }

    private static bool IsBackpressure(Exception? error) => error switch
    {
        null => false,
        AggregateException { InnerExceptions: [_, ..] causes } => causes.All(IsBackpressure),
        WorkQueueFullException or QuotaExceededException => true,
        _ => IsBackpressure(error.InnerException),
    };

    private void CancelHandler(bool isLeaseLost) => driver.Context.Scheduler.Post(async () =>
    {
        try
        {
            await NodeWork.CancelForApplicationAsync(_cancellation).ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            JobsLog.HandlerFailedLate(driver.Logger, error, driver.Name, Job.Number);
        }

        if (isLeaseLost)
            JobsLog.JobLeaseLost(driver.Logger, driver.Name, Job.Number);
    });

    [SuppressMessage("Design", "CA1031", Justification = "any exception of the application fails the attempt")]
    private async Task RunAsync()
    {
        var result = (Outcome: Outcome.Returned, Delay: TimeSpan.Zero, Error: "");
        var startedAt = driver.Context.Now;
        JobDriver.CurrentHandlerQueue.Value = driver;
        var span = driver.Telemetry.StartProcess(attempt.Assignment);
        try
        {
            // If the job was written in a table transaction (transactional outbox), wait until the local replica of that table has caught
            // up. The handler's timeout starts afterwards, so that an unavailable table does not use up the job's attempts.
            await OutboxOrigin.CatchUpAsync(worker.Services, Job.Body, _cancellation.Token).ConfigureAwait(false);
            _cancellation.Token.ThrowIfCancellationRequested();
            (_handlerOptions, var handler) = worker.Prepare(this);
            using (StartTimeoutTimer(_handlerOptions))
                await handler(_cancellation.Token).ConfigureAwait(false);

            // A handler that polls the token may return normally with its work unfinished, which must not complete the job.
            if (SettlementCompletion is null)
                _cancellation.Token.ThrowIfCancellationRequested();
            result.Outcome = Outcome.Completed;
        }
        catch (Exception exception)
        {
            // An exception thrown after cancellation does not count as a failed attempt, because many libraries report cancellation with
            // their own exception types. A timeout does count.
            var hasTimedOut = _hasTimedOut;
            var error = hasTimedOut ? CreateTimeoutError(exception) : exception;
            var hasFailed = hasTimedOut || !attempt.IsHandlerCanceled;
            if (hasFailed || attempt.IsLeaseLost)
                _failure ??= (error.GetType().FullName, error.Message);
            if (hasFailed && TryClaimResult())
                result = ChooseFailureResult(exception, error);
            else if (exception is not OperationCanceledException)
                JobsLog.HandlerFailedLate(driver.Logger, exception, driver.Name, Job.Number);
        }
        finally
        {
            driver.Telemetry.EndProcess(span, ConsumerGroup, startedAt, _failure);
            driver.OnHandlerReturned(attempt, result.Outcome, result.Delay, result.Error);
        }
    }

    private (Outcome, TimeSpan, string) ChooseFailureResult(Exception thrownError, Exception reportedError)
    {
        if (_handlerOptions is null)
            return Decline(reportedError); // the handler has not started
        return IsBackpressure(thrownError) ? Postpone(thrownError) : Fail(reportedError);
    }

    private ITimer? StartTimeoutTimer(WorkerOptions options) => options.Timeout is { } timeout
        ? driver.Context.TimeProvider.CreateTimer(_ => OnTimeout(), state: null, dueTime: timeout, period: AbandonDelay)
        : null;

    /// <summary>Cancels the handler on the timer's first tick, and abandons the handler on the second tick.</summary>
    private void OnTimeout()
    {
        if (!_hasTimedOut)
        {
            _hasTimedOut = true;
            CancelHandler(isLeaseLost: false);
        }
        else if (TryClaimResult())
        {
            var (outcome, delay, error) = Fail(CreateTimeoutError(cause: null));
            driver.Abandon(attempt, outcome, delay, error);
        }
    }

    // The timer and a throwing handler can race to report a failure. Only the first may, and only if the handler has not settled the job.
    private bool TryClaimResult() => SettlementCompletion is null && Interlocked.Exchange(ref _hasResult, 1) == 0;

    private TimeoutException CreateTimeoutError(Exception? cause) =>
        new($"The handler did not finish within its Timeout of {_handlerOptions?.Timeout}.", cause);

    private (Outcome, TimeSpan, string) Postpone(Exception error)
    {
        var delay = ComputeBackoff(BackpressureDelay, BackpressureDelay, doublings: 0);
        JobsLog.Backpressure(driver.Logger, error, driver.Name, Job.Number, delay);
        return (Outcome.Returned, delay, "");
    }

    private (Outcome, TimeSpan, string) Discard(Exception error)
    {
        JobsLog.Discarded(driver.Logger, error, driver.Name, Job.Number, ConsumerGroup);
        return (Outcome.Discarded, default, JobText.Truncate(error.ToString(), JobLimits.MaxErrorLength));
    }

    private (Outcome, TimeSpan, string) Fail(Exception error)
    {
        var attemptNumber = Job.CountFailedAttempts() + 1;
        var options = _handlerOptions ?? worker.Options;
        if (attemptNumber >= options.MaxAttempts)
            return options.DiscardsFailedJobs ? Discard(error) : MoveToDeadLetters(error);
        var delay = ComputeBackoff(options.RetryDelay, options.MaxRetryDelay, attemptNumber - 1);
        JobsLog.Retrying(driver.Logger, error, driver.Name, attemptNumber, Job.Number, ConsumerGroup, delay);
        return (Outcome.Retry, delay, JobText.Truncate(error.ToString(), JobLimits.MaxErrorLength));
    }

    private (Outcome, TimeSpan, string) Decline(Exception error)
    {
        var declineCount = Job.History?.DeclineCount ?? 0;
        if (declineCount >= MaxDeclines)
            return MoveToDeadLetters(error);
        if (int.IsPow2(declineCount + 1)) // log less and less often
            JobsLog.Unreadable(driver.Logger, error, driver.Name, Job.Number);
        return (Outcome.Declined, ComputeBackoff(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1), declineCount), "");
    }

    private (Outcome, TimeSpan, string) MoveToDeadLetters(Exception error)
    {
        JobsLog.DeadLetter(driver.Logger, error, driver.Name, Job.Number, ConsumerGroup, Job.CountFailedAttempts() + 1);
        return (Outcome.DeadLetter, default, JobText.Truncate(error.ToString(), JobLimits.MaxErrorLength));
    }

    private TimeSpan ComputeBackoff(TimeSpan initialDelay, TimeSpan maxDelay, int doublings)
    {
        var jitter = 1 - (driver.Context.Random.NextUInt64() % 200 / 1000.0); // between 0.8 and 1
        var delayMs = Math.Min(Math.ScaleB(initialDelay.TotalMilliseconds, doublings), maxDelay.TotalMilliseconds);
        return TimeSpan.FromMilliseconds((long)(delayMs * jitter));
    }
}
