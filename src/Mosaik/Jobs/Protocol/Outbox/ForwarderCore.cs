using Mosaik.Primitives;

namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// Decides when this process forwards the rows of a transactional outbox (jobs committed with application data) to their work queues, and
/// when the outbox counts as stuck (docs/protocol/outbox.md). A queue becomes due when rows are committed for it, or when a periodic poll
/// finds rows. The caller takes the due queues, forwards their rows and reports each result.
/// </summary>
internal sealed class ForwarderCore(TimeSpan pollInterval, TimeSpan startedAt)
{
    private static readonly TimeSpan StuckThreshold = TimeSpan.FromSeconds(30);

    private readonly SortedDictionary<string, DestinationQueue> _queues = new(StringComparer.Ordinal);
    private TimeSpan _lastSuccessfulPollAt = startedAt;

    public TimeSpan NextPollAt { get; private set; }

    public string? PollFailureReason { get; private set; }

    /// <summary>Returns whether <see cref="TakeDueQueues"/> has new work. An attempt that is running continues by itself.</summary>
    public bool OnRowsCommitted(string queue)
    {
        // After a failure only polls cause retries, so that a busy application does not search a backlog after each commit.
        if (GetOrAdd(queue) is not { FailureReason: null } destination)
            return false;
        destination.IsDue = true;
        return !destination.IsForwarding;
    }

    /// <summary>Records the result of a poll: the creation time of each queue's oldest row. Wall times are Unix milliseconds.</summary>
    public void OnPolled(Dictionary<string, long> oldestRowTimes, TimeSpan now, long wallTime)
    {
        _lastSuccessfulPollAt = now;
        NextPollAt = now + pollInterval;
        PollFailureReason = null;
        foreach (var (queue, destination) in _queues.Where(entry => !oldestRowTimes.ContainsKey(entry.Key)).ToList())
        {
            destination.OldestRow = null;
            if (destination is { IsForwarding: false, IsDue: false })
                _queues.Remove(queue);
        }

        foreach (var (queue, createdAt) in oldestRowTimes)
        {
            // A row keeps aging on the monotonic clock, so that a timestamp from the future cannot hide a stuck outbox.
            var destination = GetOrAdd(queue);
            var waitingSince = now - TimeSpan.FromMilliseconds(Math.Clamp(wallTime - createdAt, 0, JobLimits.MaxDelayMs));
            if (destination.OldestRow is { } knownRow && knownRow.CreatedAt == createdAt)
                waitingSince = TimeMath.Min(knownRow.WaitingSince, waitingSince);
            destination.OldestRow = (createdAt, waitingSince);
            destination.IsDue = true;
        }
    }

    public void OnPollFailed(string blocker, TimeSpan now)
    {
        NextPollAt = now + pollInterval;
        PollFailureReason = blocker;
    }

    /// <summary>Returns the queues to forward to now. <c>Blocker</c> is the reason why a queue's last attempt failed, or null.</summary>
    public List<(string Queue, string? Blocker)> TakeDueQueues()
    {
        List<(string, string?)> dueQueues = [];
        foreach (var (queue, destination) in _queues.Where(static entry => entry.Value is { IsDue: true, IsForwarding: false }))
        {
            dueQueues.Add((queue, destination.FailureReason));
            (destination.IsDue, destination.IsForwarding) = (false, true);
        }

        return dueQueues;
    }

    /// <summary>Records the end of an attempt. <paramref name="blocker"/> is why it failed, or null if all rows were forwarded.</summary>
    public void OnAttemptFinished(string queue, string? blocker)
    {
        var destination = _queues[queue];
        (destination.IsForwarding, destination.FailureReason) = (false, blocker);
        if (blocker is null)
            destination.OldestRow = null;
    }

    public bool HasFailed(string queue) => _queues.GetValueOrDefault(queue) is { FailureReason: not null };

    /// <summary>Returns the queues whose rows are overdue. A null queue means that the outbox itself cannot be read.</summary>
    public IEnumerable<(string? Queue, TimeSpan Age, string? Blocker)> FindStuckQueues(TimeSpan now) => _queues
        .Select(entry => (Queue: (string?)entry.Key, Age: now - (entry.Value.OldestRow?.WaitingSince ?? now), Blocker: entry.Value.FailureReason))
        .Prepend((Queue: null, Age: now - _lastSuccessfulPollAt, Blocker: PollFailureReason))
        .Where(static candidate => candidate.Age >= StuckThreshold);

    private DestinationQueue GetOrAdd(string queue) => _queues.TryGetValue(queue, out var destination) ? destination : _queues[queue] = new();

    private sealed class DestinationQueue
    {
        public bool IsDue { get; set; }

        public bool IsForwarding { get; set; }

        public string? FailureReason { get; set; }

        /// <summary><c>CreatedAt</c> is a wall time, and <c>WaitingSince</c> is on the monotonic clock.</summary>
        public (long CreatedAt, TimeSpan WaitingSince)? OldestRow { get; set; }
    }
}
