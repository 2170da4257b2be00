using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// Remembers that calls wait longer than their callers do (docs/protocol/groups.md#load-shedding). Functions and writes shed load only during
/// such an overload. It ends when nothing has prolonged it for as long as those callers wait.
/// </summary>
internal sealed class OverloadDetector
{
    private TimeSpan _until = TimeSpan.MinValue;

    /// <summary>How long the callers have waited before they gave up.</summary>
    public TimeSpan Patience { get; private set; }

    /// <summary>Whether the backlog, and not the work itself, has used up most of a call's time.</summary>
    public static bool HasWaitedTooLong(TimeSpan startedAt, TimeSpan sentAt, TimeSpan now) => sentAt - startedAt > now - sentAt;

    public bool IsActive(TimeSpan time) => time <= _until;

    public void Begin(TimeSpan patience, TimeSpan now) => (Patience, _until) = (patience, now + patience);

    public void Prolong(TimeSpan until) => _until = TimeMath.Max(_until, until);

    public void End() => _until = TimeSpan.MinValue;
}
