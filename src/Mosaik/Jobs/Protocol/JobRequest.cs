using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>A local request to the work queue: an administrative operation if <c>Operation</c> is set, and otherwise a job to enqueue.</summary>
internal class JobRequest : SessionRequest
{
    public NewJob Job { get; init; }

    public Operation? Operation { get; init; }

    /// <summary>A result code from <see cref="JobReply"/>, or the number of affected jobs. Null while the request is pending.</summary>
    public int? Result { get; set; }

    public override bool IsAnswered => Result is not null;

    public int Bytes => JobLimits.Overhead + (Operation is null ? Job.Body.Length : 0);
}
