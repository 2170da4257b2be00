using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Clients;

namespace Mosaik.Jobs;

/// <summary>A job at one point in time. A job that has left the queue no longer has a consumer group, a key, headers or a payload.</summary>
public sealed class JobStatus
{
    private readonly byte[] _body;
    private readonly string? _error;
    private readonly long _time;

    internal JobStatus(JobState state, string? group, StoredJob job, string? node, string? error)
    {
        State = state;
        ConsumerGroup = group;
        Number = job.Number;
        Node = node;
        _body = job.Body;
        _error = error;
        _time = job.DueAt;
        Attempts = job.CountFailedAttempts() + (state == JobState.Running ? 1 : 0);
    }

    // For a job that has left the queue, of which only the entry in the table of job ids remains.
    internal JobStatus(IdEntry entry)
    {
        State = entry.Outcome;
        Number = entry.Number;
        Attempts = entry.Attempts;
        _body = JobBody.Encode(payload: [], entry.Id);
        _error = entry.Error;
        _time = entry.FinishedAt;
    }

    // For a client, which receives everything but the payload.
    internal JobStatus(ClientJobStatus job) => (State, Number, ConsumerGroup, _body, Attempts, _time, Node, _error) = job;

    /// <summary>Gets the state of the job.</summary>
    public JobState State { get; }

    /// <summary>Gets the job's sequence number in the queue, or 0 in an outbox and in the state <see cref="JobState.Unknown"/>.</summary>
    public long Number { get; }

    /// <summary>Gets the consumer group in which the job has this state, or null if the job is in an outbox or has left the queue.</summary>
    public string? ConsumerGroup { get; }

    /// <summary>Gets the job's <see cref="JobOptions.Id"/>, or null.</summary>
    public string? Id => JobBody.ToStringOrNull(new JobBody(_body).Id);

    /// <summary>Gets the job's <see cref="JobOptions.Key"/>, or null.</summary>
    public string? Key => JobBody.ToStringOrNull(new JobBody(_body).Key);

    /// <summary>Gets the job's <see cref="JobOptions.Headers"/>.</summary>
    public IReadOnlyDictionary<string, string> Headers => field ??= new JobBody(_body).ReadCustomHeaders();

    /// <summary>Gets the number of attempts, including a running or successful attempt.</summary>
    public int Attempts { get; }

    /// <summary>Gets the beginning of the last error. Null if the job has not failed, has completed, or the queue had no space for the text.</summary>
    public string? LastError => string.IsNullOrEmpty(_error) ? null : _error;

    /// <summary>Gets the due time of a delayed or waiting job, and otherwise the time at which the job entered its state.</summary>
    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds(_time);

    /// <summary>Gets the name of the node that runs the job, or null if the job is not running.</summary>
    public string? Node { get; }

    /// <summary>Whether the job's next, running or last attempt follows a failed attempt.</summary>
    internal bool IsRetry => Attempts > (State is JobState.Delayed or JobState.Waiting ? 0 : 1);

    internal bool IsInOutbox => Number == 0 && State <= JobState.Waiting;

    internal ReadOnlySpan<byte> Payload => new JobBody(_body).Payload;

    /// <summary>The queue from which the job was read. Job numbers have no meaning in another queue.</summary>
    internal string? QueueName { get; set; }
}
