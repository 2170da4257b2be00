using System.Runtime.InteropServices;
using PolyType;

namespace Mosaik.Jobs.Protocol;

/// <summary>The fields that version 2 ("feature level 2") adds to a work queue's Raft command (docs/protocol/jobs.md#feature-level-2).</summary>
/// <param name="Origin">The kind of caller that enqueued the command's jobs.</param>
/// <param name="Details">One item for each job of the command.</param>
/// <param name="Controls">The administrative requests.</param>
/// <param name="Subscriptions">The settings that the sender's workers request for their consumer groups, or null if unchanged.</param>
internal sealed record CommandExtension(JobOrigin Origin, JobDetails[] Details, JobControl[] Controls, Subscription[]? Subscriptions)
{
    /// <summary>
    /// The prefix of level 2 commands and snapshot chunks. A level 1 decoder rejects it, because it is not a canonical varint.
    /// </summary>
    public static ReadOnlySpan<byte> Marker => [0x80, 0x00];

    /// <summary>Whether the queue keeps this command's jobs that have no subscriber. Only the prefix of level 4 encodes this value.</summary>
    [PropertyShape(Ignore = true)]
    public bool KeepsUnsubscribedJobs { get; init; }

    public int GetFeatureLevel() => KeepsUnsubscribedJobs ? JobLimits.UnsubscribedLevel
        : Controls.Length == 0 ? JobLimits.ControlLevel : Controls.Max(static control => control.GetFeatureLevel());

    public bool IsValid(int jobCount)
    {
        if (Origin > JobOrigin.OwnHandler) // not a defined value
            return false;
        if (Details.Length != jobCount || !Array.TrueForAll(Details, static details => details.IsValid()))
            return false;
        if (Controls.Length > JobLimits.MaxBatchItems || !Array.TrueForAll(Controls, static control => control.IsValid()))
            return false;
        return Subscriptions is null
            || (Subscriptions.Length <= JobLimits.MaxConsumerGroups && Array.TrueForAll(Subscriptions, static item => item.IsValid()));
    }
}

/// <summary>How a new job is deduplicated and routed. A job without a type goes to every consumer group.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct JobDetails(JobConflict IfExists, string? Type)
{
    public bool IsValid() => IfExists is >= JobConflict.Ignore and <= JobConflict.ReplaceIfFinished
        && Type is null or { Length: <= JobLimits.MaxTextLength };
}

/// <summary>
/// The kind of caller that enqueues a job. Job handlers may exceed the queue's size limit, the queue's own handlers by the most, so that a
/// full queue still drains if its jobs enqueue further jobs.
/// </summary>
internal enum JobOrigin : byte
{
    Publisher,
    HandlerOfOtherQueue,
    OwnHandler,
}
