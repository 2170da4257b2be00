namespace Mosaik.Jobs.Protocol.Outbox;

/// <summary>
/// Decides when a follower forwards the outbox of a state machine. All members have the rows, but a queue accepts one batch at a time, so
/// only the leader normally sends them. A follower helps if a queue's oldest row stays, as it does if the leader cannot reach that queue.
/// </summary>
internal sealed class FollowerForwardingCore
{
    private static readonly TimeSpan StallTime = TimeSpan.FromSeconds(2), HelpTime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, (UInt128 OldestRow, TimeSpan Since, TimeSpan HelpsUntil)> _queues = new(StringComparer.Ordinal);

    public bool ShouldForward(string queue, UInt128 oldestRow, TimeSpan now)
    {
        var (knownRow, since, helpsUntil) = _queues.GetValueOrDefault(queue);
        if (knownRow != oldestRow)
            since = now;
        else if (now - since >= StallTime)
            helpsUntil = now + HelpTime;
        _queues[queue] = (oldestRow, since, helpsUntil);
        return now < helpsUntil;
    }
}
