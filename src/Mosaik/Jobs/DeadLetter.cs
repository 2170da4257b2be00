using Mosaik.Codecs.Protocol;
using Mosaik.Collections;

namespace Mosaik.Jobs;

/// <summary>A job that has failed permanently in a consumer group. It stays in the queue until it is requeued or removed.</summary>
/// <typeparam name="T">The type of the payload.</typeparam>
public sealed class DeadLetter<T>
{
    private readonly JobStatus _status;

    internal DeadLetter(JobStatus status, ValueCodec<T> payloadCodec) => (_status, PayloadCodec) = (status, payloadCodec);

    /// <summary>Gets the job's sequence number in the queue.</summary>
    public long Number => _status.Number;

    /// <summary>Gets the consumer group in which the job has failed.</summary>
    public string ConsumerGroup => _status.ConsumerGroup!; // a dead letter is still in its consumer group

    /// <summary>Gets the job's <see cref="JobOptions.Id"/>, or null.</summary>
    public string? Id => _status.Id;

    /// <summary>Gets the job's <see cref="JobOptions.Key"/>, or null.</summary>
    public string? Key => _status.Key;

    /// <summary>Gets the number of failed attempts.</summary>
    public int Attempts => _status.Attempts;

    /// <summary>Gets the time at which the job became a dead letter.</summary>
    public DateTimeOffset FailedAt => _status.Time;

    /// <summary>Gets the first 2,000 characters of the last error.</summary>
    public string Error => _status.LastError ?? "";

    internal ValueCodec<T> PayloadCodec { get; }

    /// <summary>Deserializes the payload.</summary>
    /// <returns>A new object.</returns>
    /// <exception cref="CollectionDecodingException">This release cannot deserialize the payload.</exception>
    public T GetValue() => PayloadCodec.Decode(_status.Payload, Number);
}
