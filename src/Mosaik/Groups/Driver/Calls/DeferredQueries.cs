using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Defers weak queries (local reads) until the node first comes online in the group. Until then, the local state may be empty or stale.
/// </summary>
internal sealed class DeferredQueries(GroupContext context)
{
    private readonly Queue<(GroupCall Call, TimeSpan Deadline)> _queries = new();

    /// <summary>When the oldest query times out. The loop advances <c>TimeoutsStartAt</c> while the group's bootstrap waits for a peer.</summary>
    public TimeSpan NextDeadline =>
        _queries.TryPeek(out var first) ? TimeMath.Max(first.Deadline, context.TimeoutsStartAt + MaxWait) : TimeSpan.MaxValue;

    /// <summary>How long a query may be deferred: the time that a lone node needs to become leader, plus the query timeout.</summary>
    private TimeSpan MaxWait
    {
        get
        {
            var timing = context.Options.Consensus;
            return timing.BootstrapDelay + timing.FallbackElectionTimeout + timing.ElectionTimeoutJitter + timing.QueryTimeout;
        }
    }

    public void Add(GroupCall query, TimeSpan now) => _queries.Enqueue((query, now + MaxWait));

    /// <summary>Runs the waiting queries, because the node has come online.</summary>
    public void RunAll(GroupDriver driver)
    {
        while (_queries.TryDequeue(out var query))
            query.Call.Start(driver);
    }

    public void FailExpired(TimeSpan now)
    {
        while (NextDeadline <= now)
            _queries.Dequeue().Call.FailWithTimeout();
    }

    public void FailAll(Exception error)
    {
        while (_queries.TryDequeue(out var query))
            query.Call.Fail(error);
    }
}
