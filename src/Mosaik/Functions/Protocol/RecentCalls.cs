using System.Numerics;
using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>The durations and failures of the recent calls of one caller or handler, for the dashboard (docs/protocol/figures.md#recent-calls).</summary>
internal sealed class RecentCalls
{
    /// <summary>Each doubling of the duration has four buckets. The last bucket starts at about an hour.</summary>
    public const int BucketCount = 124;

    private static readonly TimeSpan ErrorLifetime = TimeSpan.FromMinutes(10);

    private RecentCount[] _buckets = []; // allocated by the first call, because many callers are never activated
    private RecentWindow _window;
    private RecentCount _failed;
    private (string Text, TimeSpan At)? _lastError;

    public static int GetBucket(TimeSpan duration)
    {
        var microseconds = (uint)Math.Clamp(duration.Ticks / TimeSpan.TicksPerMicrosecond, 0, uint.MaxValue);
        var shift = Math.Max(0, BitOperations.Log2(microseconds) - 2);
        return (4 * shift) + (int)(microseconds >> shift);
    }

    /// <summary>Returns the middle of a bucket, which is within 13% of each duration in the bucket.</summary>
    public static TimeSpan GetDuration(int bucket)
    {
        var shift = Math.Max(0, (bucket / 4) - 1);
        return TimeSpan.FromMicroseconds((bucket - (4 * shift) + 0.5) * (1L << shift));
    }

    public void OnFinished(TimeSpan startedAt, bool hasFailed, TimeSpan now)
    {
        if (_buckets.Length == 0)
            _buckets = new RecentCount[BucketCount];
        if (_window.Advance(now.Ticks / TimeSpan.TicksPerMillisecond) is > 0 and var periods)
        {
            _failed.Expire(periods);
            foreach (ref var count in _buckets.AsSpan())
                count.Expire(periods);
        }

        _buckets[GetBucket(now - startedAt)].Increment();
        if (hasFailed)
            _failed.Increment();
    }

    /// <summary>Records the kind of a failure. Every node can read the text, so it must not contain application data such as an exception's message.</summary>
    public void OnError(string text, TimeSpan now) => _lastError = (text, now);

    public CallActivity Read(TimeSpan now)
    {
        var periods = _window.CountExpiredPeriods(now.Ticks / TimeSpan.TicksPerMillisecond);
        return new([.. _buckets.Select((count, bucket) => (Bucket: bucket, Count: count.Read(periods))).Where(static entry => entry.Count > 0)], _failed.Read(periods))
        {
            LastError = _lastError is var (text, at) && now - at < ErrorLifetime ? (text, at) : null,
        };
    }
}
