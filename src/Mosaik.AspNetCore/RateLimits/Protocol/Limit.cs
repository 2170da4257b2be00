using System.Runtime.InteropServices;

namespace Mosaik.AspNetCore.RateLimits.Protocol;

/// <summary>How permits come back. The numbers travel.</summary>
internal enum LimitKind
{
    /// <summary>Evenly: <see cref="Limit.Parts"/> in each period.</summary>
    TokenBucket = 0,

    /// <summary>A period after the beginning of the segment in which they were taken. A period has <see cref="Limit.Parts"/> segments.</summary>
    Window = 1,
}

/// <summary>The rule of a rate limit. Times are in ticks.</summary>
/// <param name="Kind">How permits come back.</param>
/// <param name="Permits">How many can be taken at once.</param>
/// <param name="Period">See the kind.</param>
/// <param name="Parts">See the kind.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Limit(LimitKind Kind, int Permits, long Period, int Parts)
{
    public const int MaxSegments = 64;
    public const long MaxPeriod = 3660 * TimeSpan.TicksPerDay;

    /// <summary>Beyond all dates, and a period can still be added.</summary>
    private const long Never = long.MaxValue / 2;

    /// <summary>Whether the rule can work, and allows so many permits at all.</summary>
    public bool Admits(int permits) => Permits >= 1 && permits >= 0 && permits <= Permits && Period is >= 1 and <= MaxPeriod && Parts >= 1
        && (Kind == LimitKind.TokenBucket || (Parts <= MaxSegments && Parts <= Period));

    /// <summary>Takes permits if they are there. Taking none succeeds while there is one.</summary>
    public Decision Take(in Bucket bucket, int permits, long now) =>
        Kind == LimitKind.TokenBucket ? TakeTokens(bucket, permits, now) : TakeOfWindow(bucket, permits, now);

    /// <summary>How many permits are there.</summary>
    public long Available(in Bucket bucket, long now) =>
        Kind == LimitKind.TokenBucket ? (long)((((Int128)Permits * Period) - Debt(bucket, now)) / Period) : Permits - Used(bucket, now);

    private static long Used(in Bucket bucket, long now)
    {
        var used = bucket.End > now ? bucket.Count : 0L;
        foreach (var segment in bucket.Earlier ?? [])
            used += segment.End > now ? segment.Count : 0;
        return used;
    }

    /// <summary>The tokens that are missing, times the period: so that no rate is rounded.</summary>
    private Int128 Debt(in Bucket bucket, long now) => bucket.End > now ? ((Int128)(bucket.End - now) * Parts) - bucket.Count : 0;

    private long TimeToRefill(Int128 debt) => (long)Int128.Min((debt + Parts - 1) / Parts, Never / 2);

    private Decision TakeTokens(in Bucket bucket, int permits, long now)
    {
        var debt = Debt(bucket, now) + ((Int128)Math.Max(permits, 1) * Period);
        var excess = debt - ((Int128)Permits * Period);
        if (excess > 0)
            return new Decision(bucket, now, TimeToRefill(excess));
        if (permits == 0)
            return new Decision(bucket, now, 0);
        var time = TimeToRefill(debt);
        return new Decision(new Bucket(now + time, (int)Int128.Max(((Int128)time * Parts) - debt, 0), null), now, 0);
    }

    private Decision TakeOfWindow(in Bucket bucket, int permits, long now)
    {
        var excess = Used(bucket, now) + Math.Max(permits, 1) - Permits;
        if (excess > 0)
        {
            foreach (var segment in bucket.Earlier ?? [])
            {
                if (segment.End > now && (excess -= segment.Count) <= 0)
                    return new Decision(bucket, now, segment.End - now);
            }

            return new Decision(bucket, now, bucket.End - now);
        }

        if (permits == 0)
            return new Decision(bucket, now, 0);
        if (bucket.End <= now)
            return new Decision(new Bucket(now + Period, permits, null), now, 0);
        var length = (Period + Parts - 1) / Parts;
        var passed = (now - (bucket.End - Period)) / length;
        if (passed <= 0)
            return new Decision(bucket with { Count = bucket.Count + permits }, now, 0);
        return new Decision(new Bucket(bucket.End + (passed * length), permits, SegmentsOf(bucket, now)), now, 0);
    }

    private static Segment[] SegmentsOf(in Bucket bucket, long now) =>
        [.. (bucket.Earlier ?? []).Where(segment => segment.End > now), new Segment(bucket.End, bucket.Count)];
}

/// <summary>What has been taken under a limit; the default is nothing. Immutable.</summary>
/// <param name="End">When all permits are back.</param>
/// <param name="Count">Of a window: the permits that come back then. Of a token bucket: by how much the end was rounded up.</param>
/// <param name="Earlier">Of a window: permits that come back before, ascending.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Bucket(long End, int Count, Segment[]? Earlier);

/// <summary>Permits that come back together.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Segment(long End, int Count);

/// <summary>What has become of a request for permits.</summary>
/// <param name="Bucket">As it is afterwards.</param>
/// <param name="Time">When that was.</param>
/// <param name="Wait">0 = they were taken; else how long it takes until they are there, if nobody takes any.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Decision(Bucket Bucket, long Time, long Wait);
