using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Jobs.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Jobs;

/// <summary>
/// The options of a work queue on one node. Only the options marked with <see cref="AffectsGroupIdAttribute"/> must match on all nodes.
/// </summary>
public sealed record WorkQueueOptions : ReplicationOptions
{
    /// <summary>
    /// The maximum size of the queue in bytes. When the queue is full, enqueue calls on this node wait, and fail after
    /// <see cref="WriteTimeout"/>. Each job is counted once per consumer group; dead letters and deduplication ids are counted too. The
    /// default is 256 MiB. The value is capped at three quarters of the node's memory quota.
    /// </summary>
    public long MaxBytes { get; init; } = 256L * 1024 * 1024;

    /// <summary>
    /// The consumer groups that this node creates before it enqueues a job. Listing a group ensures that the group also receives the jobs
    /// enqueued before its first worker starts. The default is an empty list.
    /// </summary>
    public IReadOnlyList<string> ConsumerGroups { get; init; } = [];

    /// <summary>How long the id of a job is remembered after the job has left the queue. The default is 10 minutes.</summary>
    public TimeSpan DeduplicationWindow { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// How long jobs remain assigned to this process after the process has crashed or become unreachable. The lease is renewed
    /// automatically, and does not limit how long a job can run. The default is 10 s.
    /// </summary>
    public TimeSpan Lease { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a call waits for a quorum, or for space in a full queue. The default is 15 s.</summary>
    public TimeSpan WriteTimeout { get; init; } = RetrySettings.DefaultTimeout;

    /// <summary>
    /// The serialization format of payloads. If null (the default), the queue uses <see cref="NetworkOptions.Format"/>, except that it uses
    /// JSON when the node's format is Postcard.
    /// </summary>
    [AffectsGroupId]
    public DatumFormat? Format { get; init; }

    // The next two properties hide those of the base class to give them the defaults of a queue. The base class still stores the values.

    /// <summary>
    /// The safety mode, which must be Majority or Strict. If null (the default), it is derived from <see cref="NetworkOptions.Replicas"/>.
    /// </summary>
    [AffectsGroupId]
    public new Safety? Safety { get => ExplicitSafety; init => ExplicitSafety = value; }

    /// <summary>
    /// Whether this node may be part of the queue's quorum. The default is <see cref="GroupRole.Voter"/>. Use <see cref="GroupRole.Learner"/>
    /// for a service that has no persistent volume or may be scaled to zero; it can still enqueue and process jobs. Use
    /// <see cref="GroupRole.Client"/> for a process that only enqueues, so that it does not copy the queue.
    /// </summary>
    public new GroupRole Role { get => base.Role ?? GroupRole.Voter; init => base.Role = value == GroupRole.Voter ? null : value; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(MaxBytes, 1024);
        OptionCheck.RequireNoNulls(ConsumerGroups);
        OptionCheck.Require(ConsumerGroups.Count <= JobLimits.MaxConsumerGroups, nameof(ConsumerGroups), $"must have at most {JobLimits.MaxConsumerGroups} names");
        foreach (var group in ConsumerGroups)
            OptionCheck.RequireValidName(group, nameof(ConsumerGroups));
        OptionCheck.Require(DeduplicationWindow.TotalDays is >= 0 and <= 365, nameof(DeduplicationWindow), "must be between zero and a year");
        OptionCheck.Require(Lease.TotalMilliseconds is >= 1000 and <= JobLimits.MaxLeaseMs, nameof(Lease), "must be between one second and one day");
        OptionCheck.RequirePositiveUpToDays(1, WriteTimeout);
    }
}
