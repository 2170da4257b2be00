namespace Mosaik.Jobs;

/// <summary>The policy for an occurrence that becomes due while an earlier job of its schedule is waiting, running or being retried.</summary>
public enum OverlappingRuns
{
    /// <summary>The new job waits for the earlier jobs, because the name of the schedule is their ordering key.</summary>
    Wait,

    /// <summary>The occurrence is skipped if any consumer group has not finished the earlier job.</summary>
    Skip,

    /// <summary>The jobs have no ordering key, and may run concurrently.</summary>
    Allow,
}
