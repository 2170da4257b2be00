namespace Mosaik.Jobs;

/// <summary>
/// A state machine that enqueues jobs with <see cref="ApplyContextExtensions.Enqueue"/>. Its group keeps the jobs in a transactional outbox
/// until their work queues have them.
/// </summary>
/// <remarks>
/// The group needs a quorum, and each member must open the queues before it joins. A release can add this interface, or a queue, in a
/// rolling update. The upgraded members' commands then fail with <see cref="Groups.OfflineReason.UpgradePending"/> until all members
/// have it, and a release without it cannot join afterwards. A queue therefore cannot be removed or renamed.
/// </remarks>
public interface IJobPublisher
{
    /// <summary>Gets the names of the work queues that receive jobs, of which there can be 16. The property is read once, on joining.</summary>
    IEnumerable<string> WorkQueues { get; }
}
