using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// A request from this process to a work queue. It holds a <see cref="Job"/> to enqueue, an <see cref="Operation"/> or a <see cref="Control"/>.
/// </summary>
internal class JobRequest : SessionRequest
{
    public NewJob Job { get; init; }

    /// <summary>The job's type name, and what happens if its id already exists.</summary>
    public JobDetails Details { get; init; }

    /// <summary>The kind of caller, which determines how much of the queue's reserved capacity the job may use.</summary>
    public JobOrigin Origin { get; init; }

    /// <summary>An administrative request of the original command format (feature level 1), such as requeuing dead letters.</summary>
    public QueueOperation? Operation { get; init; }

    /// <summary>An administrative request that feature level 2 has added, such as canceling a job or pausing a consumer group.</summary>
    public JobControl? Control { get; init; }

    /// <summary>Controls that the command of the <see cref="Job"/> applies before it assigns jobs. The origin must be OwnHandler.</summary>
    public JobControl[]? FollowUps { get; init; }

    /// <summary>The number of jobs that the <see cref="FollowUps"/> have canceled.</summary>
    public int CanceledCount { get; set; }

    public bool IsJob => Operation is null && Control is null;

    /// <summary>
    /// Whether the request requires feature level 2. A job that merely has a type name does not, because at level 1 no consumer group
    /// filters jobs by type.
    /// </summary>
    public bool RequiresLevelTwo =>
        IsJob ? Details.IfExists != JobConflict.Ignore || FollowUps is not null || JobBody.HasCustomHeaders(Job.Body) : Control is not null;

    /// <summary>A result code from <see cref="JobReply"/>, or the number of affected jobs. Null while the request is pending.</summary>
    public int? Result { get; private set; }

    public override bool IsCompleted => Result is not null;

    public int Bytes => JobLimits.OverheadBytes + (IsJob ? Job.Body.Length : Control?.CountBytes() ?? 0);

    /// <summary>Sets the result and adds the request to <paramref name="completedRequests"/>, unless the request already has a result.</summary>
    public bool TryComplete(int result, List<JobRequest> completedRequests)
    {
        if (IsCompleted)
            return false;
        Result = result;
        completedRequests.Add(this);
        return true;
    }
}
