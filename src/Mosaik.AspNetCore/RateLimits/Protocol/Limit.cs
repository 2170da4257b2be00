using System.Runtime.InteropServices;

namespace Mosaik.AspNetCore.RateLimits.Protocol;

/// <summary>How permits are replenished. The numeric values are part of the wire format.</summary>
internal enum LimitKind
{
    /// <summary>Permits are replenished evenly, at <see cref="Limit.Parts"/> per period.</summary>
    TokenBucket = 0,

    /// <summary>
    /// Permits are replenished one period after the start of the segment in which they were acquired. A period has
    /// <see cref="Limit.Parts"/> segments.
    /// </summary>
    Window = 1,
}

/// <summary>The definition of a rate limit, and pure functions that apply it to a <see cref="Bucket"/>. Times are in ticks.</summary>
/// <remarks>
/// <para>A <see cref="Bucket"/> holds the state for both kinds of limit. It needs no timer, because it stores the time at which all permits
/// are available again (<c>End</c>).</para>
/// <para>Token bucket: at 10 tokens per second, a bucket whose End is 0.5 s away lacks 5 tokens. The code works with the <i>deficit</i>: the
/// missing tokens multiplied by <see cref="Period"/>, so that fractions of a token are integers.</para>
/// <para>Window: the bucket's <c>End</c> and <c>Count</c> are the newest segment, and <c>Earlier</c> has the older segments.</para>
/// </remarks>
/// <param name="Kind">How permits are replenished.</param>
/// <param name="Permits">The maximum number of available permits.</param>
/// <param name="Period">The replenishment period or window length.</param>
/// <param name="Parts">For a token bucket, the tokens added per period. For a window, the number of segments.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Limit(LimitKind Kind, int Permits, long Period, int Parts)
{
    public const int MaxSegments = 64;
    public const long MaxPeriod = 3660 * TimeSpan.TicksPerDay;

    /// <summary>A duration of thousands of years, which can still be added to the current time without overflow.</summary>
    private const long MaxRefillTicks = long.MaxValue / 4;

    private int TokensPerPeriod => Parts;

    private int SegmentCount => Parts;

    /// <summary>Whether the limit is valid and could ever grant this many permits.</summary>
    public bool CanEverGrant(int permits)
    {
        var hasValidRate = Permits >= 1 && Period is >= 1 and <= MaxPeriod && Parts >= 1;
        var hasValidSegments = Kind == LimitKind.TokenBucket || (SegmentCount <= MaxSegments && SegmentCount <= Period);
        return hasValidRate && hasValidSegments && permits >= 0 && permits <= Permits;
    }

    /// <summary>Acquires permits if they are available. A request for zero permits succeeds if at least one is available.</summary>
    public Decision Acquire(in Bucket bucket, int permits, long now) =>
        Kind == LimitKind.TokenBucket ? AcquireTokens(bucket, permits, now) : AcquireFromWindow(bucket, permits, now);

    public long GetAvailablePermits(in Bucket bucket, long now) => Kind == LimitKind.TokenBucket
        ? (long)((((Int128)Permits * Period) - GetTokenDeficit(bucket, now)) / Period)
        : Permits - CountUsedPermits(bucket, now);

    private static long CountUsedPermits(in Bucket bucket, long now)
    {
        var usedCount = bucket.End > now ? bucket.Count : 0L;
        foreach (var segment in bucket.Earlier ?? [])
            usedCount += segment.End > now ? segment.Count : 0;
        return usedCount;
    }

    /// <summary>In a token bucket, <c>Count</c> is the error from rounding <c>End</c> up to a whole tick.</summary>
    private Int128 GetTokenDeficit(in Bucket bucket, long now) =>
        bucket.End > now ? ((Int128)(bucket.End - now) * TokensPerPeriod) - bucket.Count : 0;

    private long GetRefillTicks(Int128 deficit) => (long)Int128.Min((deficit + TokensPerPeriod - 1) / TokensPerPeriod, MaxRefillTicks);

    private Decision AcquireTokens(in Bucket bucket, int permits, long now)
    {
        // The request is denied if the deficit after it would exceed the bucket's capacity.
        var deficit = GetTokenDeficit(bucket, now) + ((Int128)Math.Max(permits, 1) * Period);
        var excess = deficit - ((Int128)Permits * Period);
        if (excess > 0)
            return new Decision(bucket, now, GetRefillTicks(excess));
        if (permits == 0)
            return new Decision(bucket, now, Wait: 0);
        var refillTicks = GetRefillTicks(deficit);
        var roundingError = (int)Int128.Max(((Int128)refillTicks * TokensPerPeriod) - deficit, 0);
        return new Decision(new Bucket(now + refillTicks, roundingError, Earlier: null), now, Wait: 0);
    }

    private Decision AcquireFromWindow(in Bucket bucket, int permits, long now)
    {
        var excess = CountUsedPermits(bucket, now) + Math.Max(permits, 1) - Permits;
        if (excess > 0)
        {
            // Denied. The caller must wait until enough segments have been replenished.
            foreach (var segment in bucket.Earlier ?? [])
            {
                if (segment.End <= now)
                    continue;
                excess -= segment.Count;
                if (excess <= 0)
                    return new Decision(bucket, now, segment.End - now);
            }

            return new Decision(bucket, now, bucket.End - now);
        }

        if (permits == 0)
            return new Decision(bucket, now, Wait: 0);
        if (bucket.End <= now)
            return new Decision(new Bucket(now + Period, permits, Earlier: null), now, Wait: 0);

        // Add the permits to the newest segment if that is still the current one. Otherwise, start a new segment.
        var segmentTicks = (Period + SegmentCount - 1) / SegmentCount;
        var newestSegmentStart = bucket.End - Period;
        var elapsedSegments = (now - newestSegmentStart) / segmentTicks;
        if (elapsedSegments <= 0)
            return new Decision(bucket with { Count = bucket.Count + permits }, now, Wait: 0);
        return new Decision(new Bucket(bucket.End + (elapsedSegments * segmentTicks), permits, GetActiveSegments(bucket, now)), now, Wait: 0);
    }

    private static Segment[] GetActiveSegments(in Bucket bucket, long now) =>
        [.. (bucket.Earlier ?? []).Where(segment => segment.End > now), new Segment(bucket.End, bucket.Count)];
}

/// <summary>An immutable record of the permits consumed for one limit and key. The default value is a full bucket.</summary>
/// <param name="End">The time at which all permits are replenished.</param>
/// <param name="Count">
/// For a window, the permits that are replenished at End. For a token bucket, the amount by which End was rounded up to a whole tick, in
/// units of 1/<see cref="Limit.Parts"/> tick.
/// </param>
/// <param name="Earlier">For a window, the segments that are replenished before End, in ascending order.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Bucket(long End, int Count, Segment[]? Earlier);

/// <summary>Permits that are replenished at the same time.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Segment(long End, int Count);

/// <summary>The result of a request for permits.</summary>
/// <param name="Bucket">The bucket after the request.</param>
/// <param name="Time">The time of the decision.</param>
/// <param name="Wait">0 if the permits were granted. Otherwise, the ticks until they are available, assuming no other requests.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Decision(Bucket Bucket, long Time, long Wait);
