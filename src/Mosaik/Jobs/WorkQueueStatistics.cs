namespace Mosaik.Jobs;

/// <summary>The state of a work queue, as one replica sees it.</summary>
public sealed record WorkQueueStatistics
{
    /// <summary>Gets the bytes that count against <see cref="MaxBytes"/>.</summary>
    public long Bytes { get; init; }

    /// <summary>Gets the node's <see cref="WorkQueueOptions.MaxBytes"/>.</summary>
    public long MaxBytes { get; init; }

    /// <summary>Gets the consumer groups, in the order of their creation.</summary>
    public IReadOnlyList<ConsumerGroupStatistics> ConsumerGroups { get; init; } = [];

    /// <summary>Gets whether the whole queue is paused.</summary>
    public bool IsPaused { get; init; }

    /// <summary>Gets the maximum number of jobs that each consumer group runs at a time across all nodes, or null if there is no limit.</summary>
    public int? ConcurrencyLimit { get; init; }
}
