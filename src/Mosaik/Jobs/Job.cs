using System.Collections.ObjectModel;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs;

/// <summary>One attempt of a job, as its handler receives it.</summary>
/// <typeparam name="T">The type of the payload.</typeparam>
public sealed class Job<T>
{
    private readonly JobExecution? _execution;

    /// <summary>Creates a job that belongs to no queue, for unit tests of a handler. Its methods do nothing and return true.</summary>
    /// <param name="value">The payload.</param>
    public Job(T value) => Value = value;

    internal Job(JobExecution execution, T value)
    {
        var body = new JobBody(execution.Job.Body);
        _execution = execution;
        Value = value;
        Id = JobBody.ToStringOrNull(body.Id);
        Key = JobBody.ToStringOrNull(body.Key);
        Number = execution.Job.Number;
        Attempt = execution.Job.CountFailedAttempts() + 1;
        FencingToken = execution.Attempt.Assignment.FencingToken;
    }

    /// <summary>Gets the payload.</summary>
    public T Value { get; }

    /// <summary>Gets the job's sequence number in the queue, which is the same in all attempts and consumer groups.</summary>
    public long Number { get; init; }

    /// <summary>Gets the job's <see cref="JobOptions.Id"/>, or null.</summary>
    public string? Id { get; init; }

    /// <summary>Gets the job's <see cref="JobOptions.Key"/>, or null. The key of a recurring job is its name.</summary>
    public string? Key { get; init; }

    /// <summary>Gets the job's <see cref="JobOptions.Headers"/>. The dictionary is empty if the job has no headers.</summary>
    public IReadOnlyDictionary<string, string> Headers
    {
        get => field ??= _execution is null ? ReadOnlyDictionary<string, string>.Empty : new JobBody(_execution.Job.Body).ReadCustomHeaders();
        init;
    }

    /// <summary>
    /// Gets the one-based number of this attempt. An exception or a crash increases the number; an interruption by a graceful shutdown does
    /// not.
    /// </summary>
    public int Attempt { get; init; } = 1;

    /// <summary>
    /// Gets a fencing token that increases with every delivery of any job in the queue. An external store can reject tokens lower than the
    /// highest token it has seen for the same job or ordering key. This protects the store from a paused process that resumes after its job
    /// was reassigned to another worker.
    /// </summary>
    public long FencingToken { get; init; }

    /// <summary>The attempt, or null if the job belongs to no queue.</summary>
    internal JobExecution? Execution => _execution;

    /// <summary>
    /// Completes the job immediately, and waits until a quorum has recorded the completion. Most handlers simply return instead.
    /// </summary>
    /// <returns>True if the result was recorded. False if this process has lost its lease or abandoned the attempt, in which case the job may run again.</returns>
    /// <exception cref="InvalidOperationException">The job already has a result.</exception>
    public ValueTask<bool> CompleteAsync() => _execution?.SettleAsync(Outcome.Completed) ?? new(true);

    /// <summary>Returns the job to the queue without counting the attempt, for example to honor a <c>Retry-After</c> header.</summary>
    /// <param name="delay">The time until the job runs again. Later jobs with the same key wait too.</param>
    /// <inheritdoc cref="CompleteAsync" path="/returns|/exception"/>
    public ValueTask<bool> PostponeAsync(TimeSpan delay)
    {
        delay = JobOptions.ValidateDelay(delay, nameof(delay));
        return _execution?.SettleAsync(Outcome.Returned, delay) ?? new(true);
    }

    /// <summary>Makes the job a dead letter without further retries.</summary>
    /// <param name="reason">The error that operators see. The first 2,000 characters are stored.</param>
    /// <inheritdoc cref="CompleteAsync" path="/returns|/exception"/>
    public ValueTask<bool> FailAsync(string reason)
    {
        ArgumentNullException.ThrowIfNull(reason);
        return _execution?.SettleAsync(Outcome.DeadLetter, error: reason) ?? new(true);
    }

    /// <summary>Returns the same attempt with the payload's actual type.</summary>
    internal Job<TJob> Cast<TJob>()
        where TJob : T => new(_execution!, (TJob)Value!); // only delivered jobs are routed, and the route matches the payload
}
