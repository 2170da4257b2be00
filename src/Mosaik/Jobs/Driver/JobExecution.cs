using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Runs the application's handler for one attempt of a work queue job, and reports the result to the queue.
/// <list type="bullet">
/// <item>A job that fails is retried with backoff, up to its attempt limit.</item>
/// <item>A job whose handler is canceled, hits a full queue or quota, or cannot read current data, is <c>Returned</c> without a failure.
/// A timeout is a failure. If such a refused handler has already enqueued jobs, this process keeps the attempt and starts it again.</item>
/// <item>A job that cannot be deserialized is <c>Declined</c> and redelivered, because another release may be able to read it.</item>
/// </list>
/// </summary>
/// <remarks>
/// The result is normally reported when the handler returns or throws. The handler can also report it earlier, with <see cref="SettleAsync"/>.
/// A handler that overruns its timeout by <see cref="AbandonDelay"/> is abandoned: the attempt fails while the handler still runs.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and may be canceled after the handler has returned")]
internal sealed class JobExecution(JobDriver driver, LocalAttempt attempt, JobWorker worker)
{
    // Allows a declined job to be redelivered for about an hour, which is longer than a rolling update takes.
    private const int MaxDeclines = 72;

    private static readonly TimeSpan AbandonDelay = TimeSpan.FromSeconds(5), BackpressureDelay = TimeSpan.FromMilliseconds(JobLimits.BackpressureDelayMs);

    private readonly CancellationTokenSource _cancellation = new();
    private (string? Type, string Message)? _failure; // for telemetry only
    private WorkerOptions? _handlerOptions; // null until the payload has been deserialized
    private EnqueuedJobs? _enqueuedJobs;
    private volatile bool _hasTimedOut, _hasReturned, _feedsOwnQueue;
    private int _isFailureReportClaimed;

    /// <summary>The execution whose handler the calling code runs in, or null.</summary>
    public static AsyncLocal<JobExecution?> Current { get; } = new();

    public LocalAttempt Attempt => attempt;

    public StoredJob Job => attempt.Assignment.Job;

    /// <summary>
    /// Null unless the handler has called <see cref="SettleAsync"/>. Completes with whether the queue has recorded that result. Assigned
    /// under the driver's lock.
    /// </summary>
    public Completion<bool>? SettlementCompletion { get; set; }

    private string ConsumerGroup => worker.Offer.Group;

    public static JobExecution Start(JobDriver driver, LocalAttempt attempt)
    {
        var execution = new JobExecution(driver, attempt, (JobWorker)attempt.Worker!); // a started attempt has a worker
        execution._enqueuedJobs = (attempt.Execution as JobExecution)?._enqueuedJobs; // the attempt was postponed locally
        execution._enqueuedJobs?.StartNextRun();
        _ = driver.Context.Scheduler.StartApplicationCode(execution.RunAsync); // RunAsync reports its completion to the driver
        return execution;
    }

    /// <summary>
    /// Identifies the job in all its attempts, together with its number. A recreated queue repeats numbers, but has another creation time,
    /// whereas a restored queue keeps that time. The body is included because not every queue knows when it was created.
    /// </summary>
    public UniqueId ComputeJobIdentity() => ((UniqueId)driver.Group.Definition.IdWithoutSafety)
        .Derive(FormattableString.Invariant($"created {driver.Group.When.Status.Current.Core.History?.CreatedAt ?? 0}"))
        .Derive($"group {ConsumerGroup}").Derive(Job.Body.AsSpan());

    /// <summary>Returns the record for a job that the handler is about to enqueue, or null for a task that has outlived the handler.</summary>
    public EnqueuedJobs? OnEnqueuing(JobDriver? queue)
    {
        if (queue == driver)
            _feedsOwnQueue = true;
        return _hasReturned ? null : LazyInitializer.EnsureInitialized(ref _enqueuedJobs, static () => new());
    }

    public ValueTask<bool> SettleAsync(Outcome outcome, TimeSpan delay = default, string error = "")
    {
        if (outcome == Outcome.Completed && ShouldRedeliver())
            return RedeliverAsync();
        var settleTask = driver.SettleAsync(this, outcome, delay, JobText.Truncate(error, JobLimits.MaxErrorLength));
        if (outcome == Outcome.DeadLetter)
        {
            _failure = ("dead_letter", JobText.Truncate(error, JobLimits.MaxErrorLength));
            JobsLog.DeadLetter(driver.Logger, null, driver.Name, Job.Number, ConsumerGroup, Job.CountFailedAttempts() + 1, CommandAdvice.FormatArguments(driver.Name));
        }

        return settleTask;
    }

    /// <summary>Cancels the handler. Runs under the driver's lock.</summary>
    public void Cancel()
    {
        // Once the lease is lost, the job is no longer assigned to this worker, so its result cannot be recorded.
        var isLeaseLost = attempt.IsLeaseLost;
        if (isLeaseLost)
            SettlementCompletion?.TrySetResult(false);
        CancelHandler(isLeaseLost);
    }

    private static bool IsBackpressure(Exception? error) => error switch
    {
        null => false,
        AggregateException { InnerExceptions: [_, ..] causes } => causes.All(IsBackpressure),
        WorkQueueFullException or QuotaExceededException or CollectionOfflineException { IsFromReadScope: true } => true,
        _ => IsBackpressure(error.InnerException),
    };

    private bool ShouldRedeliver() =>
        SettlementCompletion is null && driver.Context.Policy.ShouldRedeliver?.Invoke((driver.Name, ConsumerGroup, Job.Number)) == true;

    // The result tells the handler that its job may run again, as after a lost lease.
    private async ValueTask<bool> RedeliverAsync()
    {
        await SettleAsync(Outcome.Returned).ConfigureAwait(false);
        return false;
    }

    private void CancelHandler(bool isLeaseLost) => driver.Context.Scheduler.Post(async () =>
    {
        try
        {
            await NodeWork.CancelForApplicationAsync(_cancellation).ConfigureAwait(false);
        }
        catch (AggregateException error)
        {
            JobsLog.HandlerFailedLate(driver.Logger, error, driver.Name, Job.Number); // a cancellation callback has thrown
        }

        if (isLeaseLost)
            JobsLog.JobLeaseLost(driver.Logger, driver.Name, Job.Number);
    });

    [SuppressMessage("Design", "CA1031", Justification = "any exception of the application fails the attempt")]
    private async Task RunAsync()
    {
        var result = new AttemptResult(Outcome.Returned); // remains the result if the handler is canceled
        var startedAt = driver.Context.Now;
        GroupQuota.HandlerQueue.Value = driver; // lets the handler use the reserves of the queues and quotas
        Current.Value = this;
        PatientCaller.Mark();
        var span = driver.Telemetry.StartProcess(attempt.Assignment);
        try
        {
            // A transaction on a replicated table may have enqueued this job. Wait until the local replica shows that transaction. The
            // handler's timeout starts afterwards, so that an unavailable table does not use up the job's attempts.
            await OutboxOrigin.CatchUpAsync(worker.Services, Job.Body, _cancellation.Token).ConfigureAwait(false);
            _cancellation.Token.ThrowIfCancellationRequested();
            (_handlerOptions, var handler) = worker.Prepare(this); // deserializes the payload
            if (_handlerOptions.Timeout is { } timeout)
                HandlerAdmission.WaitsUntil.Value = driver.Context.Now + (timeout / 2);
            using (StartTimeoutTimer(_handlerOptions))
                await handler(_cancellation.Token).ConfigureAwait(false);

            // A handler that polls the token may return normally with its work unfinished, which must not complete the job.
            if (SettlementCompletion is null)
                _cancellation.Token.ThrowIfCancellationRequested();
            result = new AttemptResult(ShouldRedeliver() ? Outcome.Returned : Outcome.Completed);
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
            if (hasFailed && TryClaimFailureReport())
                result = ChooseFailureResult(exception, error);
            else if (exception is not OperationCanceledException)
                JobsLog.HandlerFailedLate(driver.Logger, exception, driver.Name, Job.Number);
        }
        finally
        {
            driver.Telemetry.EndProcess(span, ConsumerGroup, startedAt, _failure);
            _hasReturned = true;
            var isKept = result.IsBackpressure && _enqueuedJobs is { IsEmpty: false } jobs
                && driver.TryPostponeLocally(attempt, result.Delay, awaitsOwnQueue: _feedsOwnQueue && !jobs.HasProgressed);
            if (!isKept)
            {
                _enqueuedJobs = null;
                driver.OnHandlerReturned(attempt, result.Outcome, result.Delay, result.Error);
            }
        }
    }

    private AttemptResult ChooseFailureResult(Exception thrownError, Exception reportedError)
    {
        var isPayloadDeserialized = _handlerOptions is not null;
        if (!isPayloadDeserialized)
            return Decline(reportedError);
        return IsBackpressure(thrownError) ? Postpone(thrownError) : RetryOrGiveUp(reportedError);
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
        else if (TryClaimFailureReport())
        {
            var (outcome, delay, error, _) = RetryOrGiveUp(CreateTimeoutError(cause: null));
            driver.Abandon(attempt, outcome, delay, error);
        }
    }

    // The timer and a throwing handler can race to report a failure. Only the first may, and only if SettleAsync has not been called.
    private bool TryClaimFailureReport() => SettlementCompletion is null && Interlocked.Exchange(ref _isFailureReportClaimed, 1) == 0;

    private TimeoutException CreateTimeoutError(Exception? cause) =>
        new($"The handler did not finish within its Timeout of {_handlerOptions?.Timeout}.", cause);

    private AttemptResult Postpone(Exception error)
    {
        var delay = ComputeBackoff(BackpressureDelay, BackpressureDelay, doublings: 0);
        JobsLog.Backpressure(driver.Logger, error, driver.Name, Job.Number, delay);
        return new(Outcome.Returned, delay, IsBackpressure: true);
    }

    private AttemptResult Discard(Exception error)
    {
        JobsLog.Discarded(driver.Logger, error, driver.Name, Job.Number, ConsumerGroup);
        return new(Outcome.Discarded, Error: JobText.Truncate(error.ToString(), JobLimits.MaxErrorLength));
    }

    private AttemptResult RetryOrGiveUp(Exception error)
    {
        var attemptNumber = Job.CountFailedAttempts() + 1;
        var options = _handlerOptions ?? worker.Options;
        if (attemptNumber >= options.MaxAttempts)
            return options.DiscardsFailedJobs ? Discard(error) : MoveToDeadLetters(error);
        var delay = ComputeBackoff(options.RetryDelay, options.MaxRetryDelay, attemptNumber - 1);
        JobsLog.Retrying(driver.Logger, error, driver.Name, attemptNumber, Job.Number, ConsumerGroup, delay);
        return new(Outcome.Retry, delay, JobText.Truncate(error.ToString(), JobLimits.MaxErrorLength));
    }

    private AttemptResult Decline(Exception error)
    {
        var declineCount = Job.History?.DeclineCount ?? 0;
        if (declineCount >= MaxDeclines)
            return MoveToDeadLetters(error);
        if (int.IsPow2(declineCount + 1)) // log less and less often
            JobsLog.Unreadable(driver.Logger, error, driver.Name, Job.Number);
        return new(Outcome.Declined, ComputeBackoff(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1), declineCount));
    }

    private AttemptResult MoveToDeadLetters(Exception error)
    {
        JobsLog.DeadLetter(driver.Logger, error, driver.Name, Job.Number, ConsumerGroup, Job.CountFailedAttempts() + 1, CommandAdvice.FormatArguments(driver.Name));
        return new(Outcome.DeadLetter, Error: JobText.Truncate(error.ToString(), JobLimits.MaxErrorLength));
    }

    private TimeSpan ComputeBackoff(TimeSpan initialDelay, TimeSpan maxDelay, int doublings)
    {
        var jitter = 1 - (driver.Context.Random.NextUInt64() % 200 / 1000.0); // between 0.8 and 1
        var delayMs = Math.Min(Math.ScaleB(initialDelay.TotalMilliseconds, doublings), maxDelay.TotalMilliseconds);
        return TimeSpan.FromMilliseconds((long)(delayMs * jitter));
    }

    private readonly record struct AttemptResult(Outcome Outcome, TimeSpan Delay = default, string Error = "", bool IsBackpressure = false);
}
