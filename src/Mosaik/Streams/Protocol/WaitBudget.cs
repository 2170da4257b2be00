namespace Mosaik.Streams.Protocol;

/// <summary>A leaky bucket that adds up the time for which a producer's senders wait, so that many short waits equal one long wait.</summary>
/// <param name="limit">The waiting time that exhausts the budget.</param>
/// <param name="recoveryRate">The waiting time that is forgiven per unit of time without waiting.</param>
internal sealed class WaitBudget(TimeSpan limit, double recoveryRate)
{
    private TimeSpan _used;
    private TimeSpan _updatedAt;
    private bool _isWaiting;

    /// <summary>The time at which the current wait exhausts the budget, or null if no sender waits.</summary>
    public TimeSpan? ExhaustedAt => _isWaiting ? _updatedAt + limit - _used : null;

    /// <summary>Accounts for the time since the previous call, and records whether senders wait from now on.</summary>
    public void Update(TimeSpan now, bool isWaiting)
    {
        var elapsed = now - _updatedAt;
        Forgive(_isWaiting ? -elapsed : elapsed * recoveryRate);
        (_updatedAt, _isWaiting) = (now, isWaiting);
    }

    public void Forgive(TimeSpan time) => _used = TimeSpan.FromTicks(Math.Clamp(_used.Ticks - time.Ticks, 0, limit.Ticks));

    /// <summary>Stops the current wait at <paramref name="now"/>, or at the previous update if the time is unknown.</summary>
    public void StopWaiting(TimeSpan? now)
    {
        if (_isWaiting)
            Update(now ?? _updatedAt, isWaiting: false);
    }
}
