namespace Mosaik.Jobs.Protocol;

/// <summary>A worker of this process.</summary>
internal class LocalWorker(Offer offer)
{
    public Offer Offer => offer;

    /// <summary>How many of its handlers are running.</summary>
    public int Executing { get; set; }

    public bool IsStopping { get; set; }

    /// <summary>Whether its consumer group could not be created.</summary>
    public bool IsRejected { get; set; }

    /// <summary>When a stopping worker stops waiting for the queue to confirm that it has returned its jobs.</summary>
    public TimeSpan? LeavesAt { get; set; }
}

/// <summary>A job that is assigned to this process.</summary>
internal sealed class LocalAttempt(Assignment assignment)
{
    public Assignment Assignment => assignment;

    /// <summary>The worker whose handler is running; null before and after.</summary>
    public LocalWorker? Worker { get; set; }

    /// <summary>Whether the table still assigns the job to this process.</summary>
    public bool IsHeld { get; set; } = true;

    public bool IsCanceled { get; set; }

    public bool IsLost { get; set; }

    /// <summary>The first result that was reported. Later ones are ignored.</summary>
    public Settlement? Settlement { get; set; }

    /// <summary>Whether the table has accepted the settlement; null until that is known.</summary>
    public bool? IsAccepted { get; set; }

    /// <summary>The driver's state for the attempt.</summary>
    public object? Execution { get; set; }
}
