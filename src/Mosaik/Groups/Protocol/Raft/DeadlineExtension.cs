namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Extends the deadlines of requests while the data queued before them is making progress (docs/protocol/groups.md#slow-links).</summary>
internal sealed class DeadlineExtension
{
    /// <summary>The longest extension. A lost request must time out even if other traffic keeps making progress.</summary>
    public static readonly TimeSpan MaxExtension = TimeSpan.FromMinutes(10);

    private TimeSpan _extendedUntil = TimeSpan.MinValue;

    public void Extend(TimeSpan until) => _extendedUntil = until;

    /// <summary>Returns <paramref name="deadline"/> with the current extension applied.</summary>
    public TimeSpan Apply(TimeSpan deadline)
    {
        if (_extendedUntil <= deadline)
            return deadline;
        return _extendedUntil - deadline < MaxExtension ? _extendedUntil : deadline + MaxExtension;
    }
}
