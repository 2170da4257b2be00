namespace Mosaik.Jobs.Protocol;

/// <summary>A worker of this process. Its <paramref name="offer"/> names its consumer group and how many jobs it can run at once.</summary>
internal class LocalWorker(WorkerOffer offer)
{
    public WorkerOffer Offer => offer;

    /// <summary>
    /// The settings that the worker requests for its consumer group, if any. Sending them upgrades the queue to its newer command format
    /// (feature level 2).
    /// </summary>
    public virtual Subscription? Subscription => null;

    public int RunningHandlerCount { get; set; }

    public bool IsStopping { get; set; }

    /// <summary>The time at which a stopping worker cancels the handlers that are still running. Null cancels them immediately.</summary>
    public TimeSpan? DrainDeadline { get; set; }

    /// <summary>Whether the queue could not create this worker's consumer group.</summary>
    public bool IsRejected { get; set; }

    /// <summary>The time at which a stopping worker gives up waiting for the queue to confirm that its jobs have been returned.</summary>
    public TimeSpan? LeaveDeadline { get; set; }
}

/// <summary>One attempt by this process to run a job. The process holds the job under a lease, which it must keep renewing.</summary>
internal sealed class LocalAttempt(Assignment assignment)
{
    public Assignment Assignment => assignment;

    /// <summary>The worker that is running the job's handler. Null before the handler starts and after it returns.</summary>
    public LocalWorker? Worker { get; set; }

    /// <summary>Whether the replicated queue state still assigns the job to this process.</summary>
    public bool IsAssigned { get; set; } = true;

    public bool IsHandlerCanceled { get; set; }

    /// <summary>Whether the handler was canceled because this process lost its lease or the queue revoked the job.</summary>
    public bool IsLeaseLost { get; set; }

    /// <summary>Whether the application or an operator has canceled the job itself, and not just this attempt's handler.</summary>
    public bool IsJobCanceled { get; set; }

    /// <summary>The time at which the queue stopped assigning the job to this process, if the handler was still running.</summary>
    public TimeSpan? UnassignedAt { get; set; }

    /// <summary>
    /// Whether the job is no longer assigned, but its handler still runs and is not expected to return soon. The worker then offers to run
    /// one job fewer.
    /// </summary>
    public bool IsLingering { get; set; }

    /// <summary>The time after which a locally postponed handler starts again. The driver's periodic check notices that time.</summary>
    public TimeSpan? ResumeAt { get; set; }

    /// <summary>The first result reported for this attempt. Later results are ignored.</summary>
    public Settlement? Settlement { get; set; }

    /// <summary>Whether the queue accepted the reported result. Null until the queue has replied.</summary>
    public bool? IsSettlementAccepted { get; set; }

    /// <summary>The <c>JobExecution</c> that runs the handler. It is opaque to the protocol code.</summary>
    public object? Execution { get; set; }
}
