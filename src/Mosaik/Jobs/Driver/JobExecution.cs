using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>Runs the handler for one attempt of a job, and settles the attempt by reporting the outcome to the queue.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and may be canceled after the handler has returned")]
internal sealed class JobExecution(JobDriver driver, LocalAttempt attempt, JobWorker worker)
{
    // A worker declines a job that its release cannot deserialize, and the job is redelivered. This limit allows redelivery for about an
    // hour, which is longer than a rolling update takes.
    private const int MaxDeclines = 72;

    private static readonly TimeSpan AbandonAfter = TimeSpan.FromSeconds(5), BackpressureDelay = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stop = new();
    private (string? Type, string Message)? _failure;
    private WorkerOptions? _policy;
    private volatile bool _hasTimedOut;
    private int _hasResult;

    public LocalAttempt Attempt => attempt;

    public StoredJob Job => attempt.Assignment.Job;

    /// <summary>
    /// Set if the handler has reported a result explicitly; completes with whether the queue recorded that result. Assigned under the
    /// driver's lock.
    /// </summary>
    public Completion<bool>? Settled { get; set; }

    private string Group => worker.Offer.Group;

    public static JobExecution Start(JobDriver driver, LocalAttempt attempt)
    {
        var execution = new JobExecution(driver, attempt, (JobWorker)attempt.Worker!); // a started attempt has a worker
        _ = driver.Context.Scheduler.StartApplicationCode(execution.RunAsync); // RunAsync reports its completion to the driver
        return execution;
    }

    public ValueTask<bool> SettleAsync(Outcome outcome, TimeSpan delay = default, string error = "")
    {
        var settled = driver.SettleAsync(this, outcome, delay, JobText.Shorten(error, JobLimits.ErrorLength));
        if (outcome == Outcome.Dead)
        {
            _failure = ("dead_letter", JobText.Shorten(error, JobLimits.ErrorLength));
            JobsLog.DeadLetter(driver.Logger, null, driver.Name, Job.Number, Group, Job.CountAttempts() + 1);
        }

        return settled;
    }

    /// <summary>Cancels the handler. Runs under the driver's lock.</summary>
    public void Cancel()
    {
        var isLost = attempt.IsLost;
        if (isLost)
            Settled?.TrySetResult(false);
        SignalHandler(isLost);
    }

    private static bool IsBackpressure(Exception? error) => error is AggregateException { InnerExceptions: [_, ..] causes }
        ? causes.All(IsBackpressure)
        : error is WorkQueueFullException or QuotaExceededException || (error is not null && IsBackpressure(error.InnerException));

    private void SignalHandler(bool isLost) => driver.Context.Scheduler.Post(async () =>
    {
        try
        {
            await NodeWork.CancelForApplicationAsync(_stop).ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            JobsLog.HandlerFailedLate(driver.Logger, error, driver.Name, Job.Number);
        }

        if (isLost)
            JobsLog.Lost(driver.Logger, driver.Name, Job.Number);
    });

    [SuppressMessage("Design", "CA1031", Justification = "any exception of the application fails the attempt")]
    private async Task RunAsync()
    {
        var (result, startedAt) = ((Outcome: Outcome.Returned, Delay: TimeSpan.Zero, Error: ""), driver.Context.Now);
        JobDriver.HandlerQueue.Value = driver;
        var span = driver.Telemetry.StartProcess(attempt.Assignment);
        try
        {
            // This wait precedes the timeout and the retry policy, so that an unavailable table does not use up the job's attempts.
            await OutboxOrigin.CatchUpAsync(worker.Services, Job.Body, _stop.Token).ConfigureAwait(false);
            _stop.Token.ThrowIfCancellationRequested();
            (_policy, var handler) = worker.Prepare(this);
            using (_policy.Timeout is { } timeout ? driver.Context.TimeProvider.CreateTimer(_ => OnTimeout(), null, timeout, AbandonAfter) : null)
                await handler(_stop.Token).ConfigureAwait(false);

            // A handler that polls the token may return normally with its work unfinished, which must not complete the job.
            if (Settled is null)
                _stop.Token.ThrowIfCancellationRequested();
            result.Outcome = Outcome.Completed;
        }
        catch (Exception thrown)
        {
            // An exception thrown after cancellation does not count as a failed attempt, because many libraries report cancellation with
            // their own exception types. A timeout does count.
            var (error, hasFailed) = _hasTimedOut ? (CreateTimeoutError(thrown), true) : (thrown, !attempt.IsCanceled);
            if (hasFailed || attempt.IsLost)
                _failure ??= (error.GetType().FullName, error.Message);
            if (hasFailed && TryClaimResult())
                result = _policy is null ? Decline(error) : IsBackpressure(thrown) ? Postpone(thrown) : Fail(error);
            else if (thrown is not OperationCanceledException)
                JobsLog.HandlerFailedLate(driver.Logger, thrown, driver.Name, Job.Number);
        }
        finally
        {
            driver.Telemetry.EndProcess(span, Group, startedAt, _failure);
            driver.Finish(attempt, result.Outcome, result.Delay, result.Error);
        }
    }

    /// <summary>Cancels the handler on the timer's first tick, and abandons the handler on the second tick.</summary>
    private void OnTimeout()
    {
        if (!_hasTimedOut)
        {
            _hasTimedOut = true;
            SignalHandler(isLost: false);
        }
        else if (TryClaimResult())
        {
            var (outcome, delay, error) = Fail(CreateTimeoutError(null));
            driver.Abandon(attempt, outcome, delay, error);
        }
    }

    private bool TryClaimResult() => Settled is null && Interlocked.Exchange(ref _hasResult, 1) == 0;

    private TimeoutException CreateTimeoutError(Exception? cause) => new($"The handler did not finish within its Timeout of {_policy?.Timeout}.", cause);

    private (Outcome, TimeSpan, string) Postpone(Exception error)
    {
        var delay = Backoff(BackpressureDelay, BackpressureDelay, 0);
        JobsLog.Backpressure(driver.Logger, error, driver.Name, Job.Number, delay);
        return (Outcome.Returned, delay, "");
    }

    private (Outcome, TimeSpan, string) Discard(Exception error)
    {
        JobsLog.Discarded(driver.Logger, error, driver.Name, Job.Number, Group);
        return (Outcome.Discarded, default, JobText.Shorten(error.ToString(), JobLimits.ErrorLength));
    }

    private (Outcome, TimeSpan, string) Fail(Exception error)
    {
        var (number, options) = (Job.CountAttempts() + 1, _policy ?? worker.Options);
        if (number >= options.MaxAttempts)
            return options.DiscardsFailedJobs ? Discard(error) : DeadLetter(error);
        var delay = Backoff(options.RetryDelay, options.MaxRetryDelay, number - 1);
        JobsLog.Retrying(driver.Logger, error, driver.Name, number, Job.Number, Group, delay);
        return (Outcome.Retry, delay, JobText.Shorten(error.ToString(), JobLimits.ErrorLength));
    }

    private (Outcome, TimeSpan, string) Decline(Exception error)
    {
        var declines = Job.History?.Declines ?? 0;
        if (declines >= MaxDeclines)
            return DeadLetter(error);
        if (int.IsPow2(declines + 1))
            JobsLog.Unreadable(driver.Logger, error, driver.Name, Job.Number);
        return (Outcome.Declined, Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1), declines), "");
    }

    private (Outcome, TimeSpan, string) DeadLetter(Exception error)
    {
        JobsLog.DeadLetter(driver.Logger, error, driver.Name, Job.Number, Group, Job.CountAttempts() + 1);
        return (Outcome.Dead, default, JobText.Shorten(error.ToString(), JobLimits.ErrorLength));
    }

    private TimeSpan Backoff(TimeSpan first, TimeSpan longest, int doublings)
    {
        var jitter = 1 - (driver.Context.Random.NextUInt64() % 200 / 1000.0);
        return TimeSpan.FromMilliseconds((long)(Math.Min(Math.ScaleB(first.TotalMilliseconds, doublings), longest.TotalMilliseconds) * jitter));
    }
}
