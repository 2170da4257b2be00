namespace Mosaik.Jobs;

/// <summary>The options of a schedule.</summary>
public sealed record ScheduleOptions
{
    /// <summary>The policy for occurrences that were missed. The default is <see cref="MissedRuns.RunOnce"/>.</summary>
    public MissedRuns Missed { get; init; }

    /// <summary>The policy for an occurrence whose predecessor has not finished. The default is <see cref="OverlappingRuns.Wait"/>.</summary>
    public OverlappingRuns Overlap { get; init; }

    /// <summary>The <see cref="JobOptions.Headers"/> of the schedule's jobs. Null (the default) adds no headers.</summary>
    public IReadOnlyDictionary<string, string>? Headers { get; init; }
}
