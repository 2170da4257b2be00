using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>A call of this process: an operation if it has one, and otherwise a job to enqueue.</summary>
internal class JobRequest : SessionRequest
{
    public NewJob Job { get; init; }

    public Operation? Operation { get; init; }

    /// <summary>A constant of <see cref="JobReply"/> or a count; null while the request is open.</summary>
    public int? Result { get; set; }

    public override bool IsAnswered => Result is not null;

    public int Bytes => JobLimits.Overhead + (Operation is null ? Job.Body.Length : 0);
}
