using System.Diagnostics.CodeAnalysis;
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

    private readonly CancellationTokenSource _stop = new();
    private (string? Type, string Message)? _failure;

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
        driver.Context.Scheduler.Post(async () =>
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
    }

    [SuppressMessage("Design", "CA1031", Justification = "any exception of the application fails the attempt")]
    private async Task RunAsync()
    {
        var (result, startedAt) = ((Outcome: Outcome.Returned, Delay: TimeSpan.Zero, Error: ""), driver.Context.Now);
        JobDriver.HandlerQueue.Value = driver;
        var span = driver.Telemetry.StartProcess(attempt.Assignment);
        Func<CancellationToken, Task>? handler = null;
        try
        {
            _stop.Token.ThrowIfCancellationRequested();
            handler = worker.Prepare(this);
            await handler(_stop.Token).ConfigureAwait(false);
            result.Outcome = Outcome.Completed;
        }
        catch (Exception error)
        {
            // An exception thrown after cancellation does not count as a failed attempt, because many libraries report cancellation with
            // their own exception types.
            if (!attempt.IsCanceled || attempt.IsLost)
                _failure ??= (error.GetType().FullName, error.Message);
            if (Settled is null && !attempt.IsCanceled)
                result = handler is null ? Decline(error) : Fail(error);
            else if (error is not OperationCanceledException)
                JobsLog.HandlerFailedLate(driver.Logger, error, driver.Name, Job.Number);
        }
        finally
        {
            driver.Telemetry.EndProcess(span, Group, startedAt, _failure);
            driver.Finish(attempt, result.Outcome, result.Delay, result.Error);
        }
    }

    private (Outcome, TimeSpan, string) Fail(Exception error)
    {
        var (number, options) = (Job.CountAttempts() + 1, worker.Options);
        if (number >= options.MaxAttempts)
            return DeadLetter(error);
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
