namespace Mosaik.Jobs;

/// <summary>The state of a job. The states from <see cref="Completed"/> onward describe a job that has left the queue.</summary>
public enum JobState
{
    /// <summary>The job or its retry is not due yet, or the job that it has replaced is still running.</summary>
    Delayed,

    /// <summary>The job is due, and waits for a worker or for an earlier job with the same ordering key.</summary>
    Waiting,

    /// <summary>The job is assigned to a worker.</summary>
    Running,

    /// <summary>The job has failed permanently, and can be requeued.</summary>
    DeadLetter,

    /// <summary>The job has succeeded in every consumer group that received it.</summary>
    Completed,

    /// <summary>The job was canceled or purged, its consumer group was removed, or no consumer group subscribed to its type.</summary>
    Canceled,

    /// <summary>The job has failed permanently and was deleted.</summary>
    Discarded,

    /// <summary>
    /// The outcome was not recorded. A queue stores outcomes only after its first status query, and the job had left the queue before that.
    /// </summary>
    Unknown,
}
