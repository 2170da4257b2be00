using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>Why a caller avoids a handler, from the mildest to the worst reason. The values are part of the wire format.</summary>
internal enum AvoidReason : byte
{
    Slow,
    Stalled,
    Failing,
    Suspected,
    Incompatible,
}

/// <summary>An immutable copy of <see cref="RecentCalls"/>, or the sum of several copies.</summary>
/// <param name="Durations">The number of finished calls in each bucket that has any, including failed calls.</param>
/// <param name="Failed">The number of failed calls.</param>
internal sealed record CallActivity(IReadOnlyList<(int Bucket, long Count)> Durations, long Failed)
{
    public static CallActivity None { get; } = new([], Failed: 0);

    /// <summary>The kind of the last failure, and the node's uptime at that failure.</summary>
    public (string Text, TimeSpan At)? LastError { get; init; }

    /// <summary>The handlers that a caller avoids.</summary>
    public IReadOnlyList<(PeerId Peer, AvoidReason Reason)> Avoided { get; init; } = [];

    public bool IsEmpty => Durations.Count == 0 && LastError is null && Avoided.Count == 0;

    public long Calls => Durations.Sum(static entry => entry.Count);

    /// <summary>Adds up several callers or handlers. The last error is meaningful only if they all belong to one node.</summary>
    public static CallActivity Combine(IReadOnlyCollection<CallActivity> parts) => new(
        [.. parts.SelectMany(static part => part.Durations).GroupBy(static entry => entry.Bucket, static entry => entry.Count, static (bucket, counts) => (bucket, counts.Sum()))],
        parts.Sum(static part => part.Failed))
    {
        LastError = parts.MaxBy(static part => part.LastError?.At)?.LastError,
        Avoided = [.. parts.SelectMany(static part => part.Avoided).OrderByDescending(static entry => entry.Reason).DistinctBy(static entry => entry.Peer)],
    };

    /// <summary>Returns the duration that a share of the calls did not exceed, or null if there was no call.</summary>
    public TimeSpan? GetPercentile(int percent)
    {
        var remaining = ((Calls * percent) + 99) / 100;
        foreach (var (bucket, count) in Durations.OrderBy(static entry => entry.Bucket))
        {
            remaining -= count;
            if (remaining <= 0)
                return RecentCalls.GetDuration(bucket);
        }

        return null;
    }
}
