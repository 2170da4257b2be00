namespace Mosaik.Streams.Protocol;

/// <summary>Decides how long a closing producer waits for one receiver (docs/protocol/streams.md#shutdown).</summary>
/// <param name="startedAt">When the wait began.</param>
/// <param name="timeout">The limit of the whole wait, or null to wait while the receiver makes progress.</param>
/// <param name="stallTimeout">How long the receiver may make no progress, if the whole wait has no limit.</param>
internal sealed class DrainCore(TimeSpan startedAt, TimeSpan? timeout, TimeSpan stallTimeout)
{
    /// <summary>The reason with which a producer closes the link of a consumer that it has given up.</summary>
    public const string UnfinishedReason = "unfinished";

    /// <summary>Long enough for the failover of a receiver's database.</summary>
    public static readonly TimeSpan DefaultStallTimeout = TimeSpan.FromSeconds(30);

    private (long Value, TimeSpan At)? _progress;

    /// <summary>Returns the remaining time, which is not positive once the producer must give up.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="progress">A number that changes whenever the receiver makes progress.</param>
    public TimeSpan GetRemainingTime(TimeSpan now, long progress)
    {
        if (_progress is not { } last || last.Value != progress)
            _progress = last = (progress, now);
        return timeout is { } limit ? limit - (now - startedAt) : stallTimeout - (now - last.At);
    }
}
