using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Jobs.Protocol;

/// <summary>An administrative request of feature level 2. Each <see cref="ControlVerb"/> lists the fields that it uses.</summary>
internal sealed record JobControl(ControlVerb Verb)
{
    public static JobControl Barrier { get; } = new(ControlVerb.Barrier);

    /// <summary>The consumer group, or null for all groups.</summary>
    public string? Group { get; init; }

    public string Id { get; init; } = "";

    public JobState State { get; init; }

    /// <summary>For LimitConcurrency, the limit, or 0 for none. Otherwise the sequence number of a job, or 0 for all jobs.</summary>
    public long Number { get; init; }

    public OutboxBatch? Batch { get; init; }

    public ScheduleChange? Schedule { get; init; }

    public bool IsValid()
    {
        if (!Enum.IsDefined(Verb) || Group is { Length: > JobLimits.MaxNameLength } || Id.Length > JobLimits.MaxTextLength)
            return false;
        if (State is < JobState.Delayed or > JobState.DeadLetter || Number < 0)
            return false;
        if (Schedule is { } schedule && !schedule.IsValid())
            return false;
        return Batch is null || IsValidBatch(Batch);
    }

    public int GetFeatureLevel() => Array.Exists(Batch?.Jobs ?? [], static row => PreparedJob.IsCancellation(row.Job))
        ? JobLimits.CancellationLevel
        : JobLimits.ControlLevel;

    /// <summary>Returns the types of the jobs that the control enqueues.</summary>
    public IEnumerable<string?> GetJobTypes() => Schedule is { RunAt: > 0 } change
        ? [(change.Job ?? change.Value?.Job)?.Details.Type]
        : (Batch?.Jobs ?? []).Where(static row => !PreparedJob.IsCancellation(row.Job)).Select(static row => PreparedJob.Decode(row.Job)?.Details.Type);

    /// <summary>Returns the approximate size of the variable-length fields, which counts toward the size limit of a Raft command.</summary>
    public int CountBytes() => Id.Length + (Batch?.Jobs.Sum(static job => job.Job.Length) ?? 0)
        + (int)(Schedule?.Value?.CountBytes() ?? 0) + (Schedule?.Job?.Body.Length ?? 0);

    // The token identifies a batch. The value 0 is reserved for an outbox that has not delivered a batch yet.
    private static bool IsValidBatch(OutboxBatch batch) => batch is { Token: not 0, Jobs.Length: <= OutboxBatch.MaxJobs }
        && Array.TrueForAll(batch.Jobs, static job => job.WaitedMs >= 0 && PreparedJob.Decode(job.Job) is not null);
}

internal enum ControlVerb : byte
{
    /// <summary>Changes nothing. A local read after the reply is linearizable.</summary>
    Barrier,
    Cancel, // cancels the job with this Id
    Remove, // removes the jobs selected by Group, State and Number
    RunNow, // makes the jobs selected by Group and Number due
    Pause, // pauses Group, or the whole queue if Group is null
    Resume, // resumes Group
    LimitConcurrency, // limits the running jobs of each consumer group to Number
    Forward, // enqueues Batch, which holds jobs from a transactional outbox
    ChangeSchedule, // applies Schedule to a recurring job
}
