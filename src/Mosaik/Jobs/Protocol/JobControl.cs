using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs.Protocol;

/// <summary>An administrative request of feature level 2 (the newer command format). The verb determines which fields are used.</summary>
internal sealed record JobControl(ControlVerb Verb)
{
    public static JobControl Barrier { get; } = new(ControlVerb.Barrier);

    /// <summary>The consumer group, or null for all groups.</summary>
    public string? Group { get; init; }

    public string Id { get; init; } = "";

    public JobState State { get; init; }

    /// <summary>The number of a job, where 0 selects all jobs, or a concurrency limit, where 0 removes the limit.</summary>
    public long Number { get; init; }

    public OutboxBatch? Batch { get; init; }

    public ScheduleChange? Schedule { get; init; }

    public bool IsValid() => Enum.IsDefined(Verb) && Group is null or { Length: <= JobLimits.MaxNameLength } && Id.Length <= JobLimits.MaxTextLength
        && State is >= JobState.Delayed and <= JobState.DeadLetter && Number >= 0 && Schedule?.IsValid() != false
        && (Batch is null || (Batch is { Token: not 0, Jobs.Length: <= OutboxBatch.MaxJobs }
            && Array.TrueForAll(Batch.Jobs, static job => job.WaitedMs >= 0 && PreparedJob.Decode(job.Job) is not null)));

    /// <summary>Returns the approximate size of the variable-length fields, by which a session limits the size of a command.</summary>
    public int CountBytes() => Id.Length + (Batch?.Jobs.Sum(static job => job.Job.Length) ?? 0)
        + (int)(Schedule?.Value?.CountBytes() ?? 0) + (Schedule?.Job?.Body.Length ?? 0);
}

internal enum ControlVerb : byte
{
    /// <summary>Changes nothing. A local read after the reply is linearizable.</summary>
    Barrier,
    Cancel,
    Remove,
    RunNow,
    Pause,
    Resume,
    LimitConcurrency,
    Forward, // enqueues a batch of jobs from an outbox
    ChangeSchedule,
}
