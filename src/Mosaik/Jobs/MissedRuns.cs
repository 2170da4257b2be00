namespace Mosaik.Jobs;

/// <summary>The misfire policy of a schedule, which applies to occurrences that could not be enqueued on time, for example during an outage.</summary>
public enum MissedRuns
{
    /// <summary>One job is enqueued for all missed occurrences.</summary>
    RunOnce,

    /// <summary>Occurrences that are more than a minute late are skipped.</summary>
    Skip,

    /// <summary>A job is enqueued for each missed occurrence.</summary>
    RunAll,
}
