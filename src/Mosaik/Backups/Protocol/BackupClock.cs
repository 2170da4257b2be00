using Mosaik.Groups.Protocol;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Limits the damage if the voters' agreed time jumps, as it does with a single replica or a wrong time server
/// (docs/protocol/continuous-backup.md#time). Times are Unix milliseconds, and <c>now</c> is the node's monotonic time.
/// </summary>
internal sealed class BackupClock(TimeSpan startedAt, long startTime)
{
    /// <summary>The largest difference between the clocks of two leaders that both agree with the quorum.</summary>
    public const long ToleranceMs = 2 * QuorumClock.ToleranceMs;

    // A forward jump is trusted much later, so that its correction is not mistaken for a backward jump.
    private static readonly TimeSpan BackwardJumpDelay = TimeSpan.FromMinutes(1), ForwardJumpDelay = TimeSpan.FromDays(1);

    private long _trustedOffset = QuorumClock.ToOffset(startTime, startedAt);
    private (bool IsBackward, TimeSpan At)? _jump;
    private (long Time, TimeSpan At) _retentionLimit = (startTime, startedAt);

    /// <summary>Returns the time of a commit. A brief backward jump is ignored, because it would add the commit to earlier restore points.</summary>
    public long GetTimestamp(TimeSpan now, long agreedTime)
    {
        var deviation = QuorumClock.ToOffset(agreedTime, now) - _trustedOffset;
        var isBackward = deviation < 0;
        var jumpedAt = _jump is { } jump && jump.IsBackward == isBackward ? jump.At : now;
        if (Math.Abs(deviation) <= ToleranceMs || now - jumpedAt >= (isBackward ? BackwardJumpDelay : ForwardJumpDelay))
        {
            _trustedOffset += deviation;
            _jump = null;
            return agreedTime;
        }

        _jump = (isBackward, jumpedAt);
        return isBackward ? agreedTime - deviation : agreedTime;
    }

    /// <summary>Returns the time by which restore points expire. After a forward jump, it catches up at twice the speed of real time.</summary>
    public long GetRetentionTime(TimeSpan now, long agreedTime)
    {
        var elapsedMs = (long)(now - _retentionLimit.At).TotalMilliseconds;
        _retentionLimit = (Math.Clamp(agreedTime, _retentionLimit.Time + elapsedMs, _retentionLimit.Time + (2 * elapsedMs)), now);
        return Math.Min(agreedTime, _retentionLimit.Time);
    }
}
