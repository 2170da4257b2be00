namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>The real clock, started at a fixed date. TTLs, delays and the retention of backups therefore do not depend on the day of a test.</summary>
internal sealed class SampleClock(DateTimeOffset start) : TimeProvider
{
    /// <summary>The date of all writes in the samples.</summary>
    public static readonly DateTimeOffset WrittenAt = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>The date at which the samples are opened.</summary>
    public static readonly DateTimeOffset OpenedAt = WrittenAt.AddDays(30);

    private readonly long _startedAt = System.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => start + GetElapsedTime(_startedAt);
}
