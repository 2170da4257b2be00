namespace Mosaik.Jobs;

/// <summary>What enqueuing does if the queue already knows the job's <see cref="JobOptions.Id"/>.</summary>
public enum JobConflict
{
    /// <summary>The new job is ignored as a duplicate.</summary>
    Ignore,

    /// <summary>
    /// The new job atomically replaces the existing job. A running attempt continues but is not retried, and the new job starts after that
    /// attempt has ended.
    /// </summary>
    Replace,

    /// <summary>The new job is ignored while the existing job is delayed, waiting or running. A dead letter or a finished job is replaced.</summary>
    ReplaceIfFinished,
}
