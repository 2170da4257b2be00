using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs;

/// <summary>The options of one job.</summary>
public sealed record JobOptions
{
    /// <summary>
    /// The deduplication id, with up to 512 characters. A second job with this id is ignored while the first is in the queue, and for
    /// <see cref="WorkQueueOptions.DeduplicationWindow"/> afterwards. Null (the default) disables deduplication.
    /// </summary>
    public string? Id { get; init => field = CheckText(value, nameof(Id)); }

    /// <summary>
    /// The ordering key, with up to 512 characters. Jobs with the same key run one at a time in each consumer group, in the order in which
    /// they become due. If null (the default), the job may run concurrently with any other.
    /// </summary>
    public string? Key { get; init => field = CheckText(value, nameof(Key)); }

    /// <summary>The time from enqueuing until the job is due, up to ten years. The default is zero.</summary>
    public TimeSpan Delay { get; init => field = CheckDelay(value, nameof(Delay)); }

    internal static TimeSpan CheckDelay(TimeSpan delay, string name) => delay.TotalMilliseconds is >= 0 and <= JobLimits.DelayMs
        ? delay
        : throw new ArgumentOutOfRangeException(name, delay, "The delay must be between zero and 3,650 days. Use zero for a time that has passed.");

    private static string? CheckText(string? text, string name) => text is null || JobText.Fits(text, JobLimits.TextLength)
        ? text
        : throw new ArgumentException($"{name} must be null, or valid Unicode text with 1 to {JobLimits.TextLength} characters.", name);
}
