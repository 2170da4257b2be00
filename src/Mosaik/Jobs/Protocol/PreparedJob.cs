using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Jobs.Protocol;

/// <summary>A serialized job with its options. Transactional outboxes persist this record, so its encoding must never change.</summary>
[GenerateShape]
internal sealed partial record PreparedJob(byte[] Body, long DelayMs, JobDetails Details)
{
    /// <summary>Returns null if the bytes are not a valid job.</summary>
    public static PreparedJob? Decode(ReadOnlySpan<byte> bytes) =>
        PostcardSerializer.Default.TryDecode<PreparedJob>(bytes, out var job, PostcardForm.Canonical).IsSuccess && job?.IsValid() == true ? job : null;

    public byte[] Encode() => PostcardSerializer.Default.Encode(this);

    public bool IsValid() => JobBody.IsValid(Body) && DelayMs is >= 0 and <= JobLimits.MaxDelayMs && Details.IsValid();
}
