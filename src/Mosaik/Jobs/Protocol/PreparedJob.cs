using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Jobs.Protocol;

/// <summary>A serialized job with its options. Transactional outboxes persist this record, so its encoding must never change.</summary>
[GenerateShape]
internal sealed partial record PreparedJob(byte[] Body, long DelayMs, JobDetails Details)
{
    // A negative delay, which no valid job has, marks a cancellation.
    public const long CancellationMark = -1, CanceledJobMark = -2;

    /// <summary>Returns null if the bytes are neither a valid job nor a valid cancellation.</summary>
    public static PreparedJob? Decode(ReadOnlySpan<byte> bytes) =>
        PostcardSerializer.Default.TryDecode<PreparedJob>(bytes, out var job, PostcardForm.Canonical).IsSuccess && job is not null
        && (job.IsValid() || job.IsCancellation()) ? job : null;

    /// <summary>Creates the outbox row that cancels the job with an id.</summary>
    public static PreparedJob CreateCancellation(string id) => new(JobBody.Encode([], id), CancellationMark, default);

    /// <summary>Recognizes an encoded cancellation without copying the payload of a job.</summary>
    public static bool IsCancellation(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        return reader.TryReadBytes(bytes.Length, out _) && reader.TryReadInt64(out var delayMs) && delayMs < 0;
    }

    public bool IsCancellation() => DelayMs is CancellationMark or CanceledJobMark && JobBody.IsValid(Body) && Details.IsValid();

    /// <inheritdoc cref="JobRequest.RequiresLevelTwo"/>
    public bool RequiresLevelTwo() => Details.IfExists != JobConflict.Ignore || JobBody.HasCustomHeaders(Body);

    public string? ReadId() => JobBody.ToStringOrNull(new JobBody(Body).Id);

    /// <summary>Returns the cancellation that is forwarded in place of this job, if a later row of the same outbox cancels the job.</summary>
    public PreparedJob ToCanceled() => IsCancellation() ? this : ToPlaceholder() with { DelayMs = CanceledJobMark };

    /// <summary>Returns a job with the same id that has no payload and does not become due, for a command that also cancels that id.</summary>
    public PreparedJob ToPlaceholder() => new(JobBody.Encode([], ReadId()), JobLimits.MaxDelayMs, Details with
    {
        IfExists = Details.IfExists == JobConflict.Ignore ? JobConflict.Ignore : JobConflict.ReplaceIfFinished,
    });

    public byte[] Encode() => PostcardSerializer.Default.Encode(this);

    public bool IsValid() => JobBody.IsValid(Body) && DelayMs is >= 0 and <= JobLimits.MaxDelayMs && Details.IsValid();
}
