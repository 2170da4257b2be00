namespace Mosaik.Jobs.Protocol;

/// <summary>A worker of this process.</summary>
internal class LocalWorker(Offer offer)
{
    public Offer Offer => offer;

    /// <summary>The number of handlers that this worker is currently running.</summary>
    public int Executing { get; set; }

    public bool IsStopping { get; set; }

    /// <summary>Whether the queue could not create this worker's consumer group.</summary>
    public bool IsRejected { get; set; }

    /// <summary>
    /// The deadline for a stopping worker. Until then, the worker waits for the queue to confirm that the worker's jobs have been returned.
    /// </summary>
    public TimeSpan? LeavesAt { get; set; }
}

/// <summary>A job that is assigned to this process.</summary>
internal sealed class LocalAttempt(Assignment assignment)
{
    public Assignment Assignment => assignment;

    /// <summary>The worker that is running the job's handler. Null before the handler starts and after it returns.</summary>
    public LocalWorker? Worker { get; set; }

    /// <summary>Whether the replicated queue state still assigns the job to this process.</summary>
    public bool IsHeld { get; set; } = true;

    public bool IsCanceled { get; set; }

    public bool IsLost { get; set; }

    /// <summary>The first result reported for this attempt. Later results are ignored.</summary>
    public Settlement? Settlement { get; set; }

    /// <summary>Whether the queue accepted the reported result. Null until the queue has replied.</summary>
    public bool? IsAccepted { get; set; }

    /// <summary>The driver's state for the attempt.</summary>
    public object? Execution { get; set; }
}
