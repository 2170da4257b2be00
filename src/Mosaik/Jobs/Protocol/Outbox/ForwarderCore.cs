using Mosaik.Primitives;

namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>Decides when this process forwards the rows of an outbox, and when the outbox counts as stuck (docs/protocol/outbox.md).</summary>
internal sealed class ForwarderCore(TimeSpan pollInterval, TimeSpan startedAt)
{
    private static readonly TimeSpan StuckAfter = TimeSpan.FromSeconds(30);

    private readonly SortedDictionary<string, Destination> _queues = new(StringComparer.Ordinal);
    private TimeSpan _polledAt = startedAt;

    public TimeSpan NextPollAt { get; private set; }

    /// <summary>The reason why the last poll failed, or null if the poll succeeded.</summary>
    public string? PollObstacle { get; private set; }

    public void OnCommitted(string queue)
    {
        // After a failure only polls cause retries, so that a busy application does not flood a full queue with batches.
        if (GetOrAdd(queue) is { Obstacle: null } destination)
            destination.IsDue = true;
    }

    /// <summary>Records the result of a poll: the creation time of the oldest row for each queue.</summary>
    public void OnPolled(Dictionary<string, long> oldest, TimeSpan now, long wallTime)
    {
        (_polledAt, NextPollAt, PollObstacle) = (now, now + pollInterval, null);
        foreach (var (queue, destination) in _queues.Where(entry => !oldest.ContainsKey(entry.Key)).ToList())
        {
            destination.Oldest = null;
            if (destination is { IsRunning: false, IsDue: false })
                _queues.Remove(queue);
        }

        foreach (var (queue, createdAt) in oldest)
        {
            // A row keeps aging on the monotonic clock, so that a timestamp from the future cannot hide a stuck outbox.
            var destination = GetOrAdd(queue);
            var since = now - TimeSpan.FromMilliseconds(Math.Clamp(wallTime - createdAt, 0, JobLimits.DelayMs));
            destination.Oldest = (createdAt, destination.Oldest is { } known && known.CreatedAt == createdAt ? TimeMath.Min(known.Since, since) : since);
            destination.IsDue = true;
        }
    }

    public void OnPollFailed(string obstacle, TimeSpan now) => (NextPollAt, PollObstacle) = (now + pollInterval, obstacle);

    /// <summary>Returns the queues to forward to now, each with the reason why its last attempt failed.</summary>
    public List<(string Queue, string? Blocker)> TakeDue()
    {
        List<(string, string?)> due = [];
        foreach (var (queue, destination) in _queues.Where(static entry => entry.Value is { IsDue: true, IsRunning: false }))
        {
            due.Add((queue, destination.Obstacle));
            (destination.IsDue, destination.IsRunning) = (false, true);
        }

        return due;
    }

    /// <summary>Records the end of an attempt. <paramref name="obstacle"/> is null if no rows were left.</summary>
    public void OnDrained(string queue, string? obstacle)
    {
        var destination = _queues[queue];
        (destination.IsRunning, destination.Obstacle) = (false, obstacle);
        if (obstacle is null)
            destination.Oldest = null;
    }

    /// <summary>Returns the queues whose rows are overdue. A null queue means that the outbox itself cannot be read.</summary>
    public IEnumerable<(string? Queue, TimeSpan Age, string? Blocker)> FindStuck(TimeSpan now) => _queues
        .Select(entry => (Queue: (string?)entry.Key, Age: now - (entry.Value.Oldest?.Since ?? now), Blocker: entry.Value.Obstacle))
        .Prepend((Queue: null, Age: now - _polledAt, Blocker: PollObstacle))
        .Where(static wait => wait.Age >= StuckAfter);

    private Destination GetOrAdd(string queue) => _queues.TryGetValue(queue, out var destination) ? destination : _queues[queue] = new();

    private sealed class Destination
    {
        public bool IsDue { get; set; }

        public bool IsRunning { get; set; }

        public string? Obstacle { get; set; }

        public (long CreatedAt, TimeSpan Since)? Oldest { get; set; }
    }
}
