namespace Mosaik.Jobs.Protocol;

/// <summary>A call of this process: an operation if it has one, and otherwise a job to enqueue.</summary>
internal class JobRequest
{
    public NewJob Job { get; init; }

    public Operation? Operation { get; init; }

    public TimeSpan Deadline { get; set; }

    /// <summary>A constant of <see cref="JobReply"/> or a count; null while the request is open.</summary>
    public int? Result { get; set; }

    /// <summary>Whether the caller has stopped waiting, so that the request need not be sent.</summary>
    public virtual bool IsCanceled => false;

    public int Bytes => JobLimits.Overhead + (Operation is null ? Job.Body.Length : 0);
}
