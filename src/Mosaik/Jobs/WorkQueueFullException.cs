using System.Globalization;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs;

/// <summary>
/// Thrown when a job was not enqueued because the queue remained full for the whole <see cref="WorkQueueOptions.WriteTimeout"/>,
/// or immediately when the job would exceed the quota of a consumer group.
/// </summary>
public sealed class WorkQueueFullException : MosaikException
{
    internal WorkQueueFullException(string queue, WorkQueueStatistics statistics)
        : base(string.Create(
            CultureInfo.InvariantCulture,
            $"The job was not enqueued, because it would exceed the MaxBytes of the work queue \"{queue}\" ({statistics.Bytes:N0} of {statistics.MaxBytes:N0} bytes are used). "
            + $"{DescribeLargestGroup(statistics)}Add workers, remove dead letters and unused consumer groups, or raise MaxBytes, which is capped at three quarters of the memory quota."))
    {
    }

    internal WorkQueueFullException(string queue, ConsumerGroupState? group)
        : base(string.Create(
            CultureInfo.InvariantCulture,
            $"The job was not enqueued, because it would exceed the quota of the consumer group \"{group?.Name}\" in the work queue \"{queue}\" ({group?.Bytes:N0} bytes are used). "
            + $"Start the group's workers, purge its jobs or dead letters, or raise WorkerOptions.MaxBytes."))
    {
    }

    internal WorkQueueFullException(string queue, string outbox, int maxRows)
        : base(string.Create(
            CultureInfo.InvariantCulture,
            $"The job was not looked up in time, because the outbox of {outbox} has more than {maxRows:N0} jobs for the work queue \"{queue}\". "
            + $"Add workers or raise MaxBytes, and retry when the outbox has drained."))
    {
    }

    // For a client, to which a member has sent the message.
    internal WorkQueueFullException(string message)
        : base(message)
    {
    }

    /// <inheritdoc/>
    public override bool IsTransient => true;

    private static string DescribeLargestGroup(WorkQueueStatistics statistics) =>
        statistics.ConsumerGroups.MaxBy(static group => group.Waiting + group.Delayed + group.DeadLetters) is { Name.Length: > 0 } group
            ? $"The consumer group \"{group.Name}\" has {group.Waiting + group.Delayed} jobs, {group.DeadLetters} dead letters and {group.Workers} workers. "
            : "";
}
