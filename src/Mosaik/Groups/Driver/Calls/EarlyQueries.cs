using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Defers weak queries (local reads) until the node first comes online in the group. Until then, the local state may be empty or stale.
/// </summary>
internal sealed class EarlyQueries(GroupOptions options, GroupLoop loop)
{
    private readonly Queue<(GroupCall Call, TimeSpan Deadline)> _waiting = new();

    public TimeSpan NextDeadline => _waiting.TryPeek(out var first) ? TimeMath.Max(first.Deadline, loop.TimeoutsStartAt + LongestWait) : TimeSpan.MaxValue;

    /// <summary>How long a query may be deferred: the time that a lone node needs to become leader, plus the query timeout.</summary>
    private TimeSpan LongestWait
    {
        get
        {
            var timing = options.Consensus;
            return timing.BootstrapDelay + timing.FallbackElectionTimeout + timing.ElectionTimeoutJitter + timing.QueryTimeout;
        }
    }

    public void Add(GroupCall query, TimeSpan now) => _waiting.Enqueue((query, now + LongestWait));

    /// <summary>Runs the waiting queries, because the node has come online.</summary>
    public void Begin(GroupDriver driver)
    {
        while (_waiting.TryDequeue(out var early))
            early.Call.Begin(driver);
    }

    public void Expire(TimeSpan now)
    {
        while (NextDeadline <= now)
            _waiting.Dequeue().Call.FailWithTimeout();
    }

    public void Fail(Exception error)
    {
        while (_waiting.TryDequeue(out var early))
            early.Call.Fail(error);
    }
}
