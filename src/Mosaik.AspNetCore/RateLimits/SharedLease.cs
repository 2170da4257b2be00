using System.Threading.RateLimiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>The result of an acquisition. Permits are replenished over time, so disposing the lease releases nothing.</summary>
internal sealed class SharedLease(bool isAcquired, TimeSpan? retryAfter) : RateLimitLease
{
    public static SharedLease Acquired { get; } = new(isAcquired: true, null);

    /// <summary>A rejection whose retry delay is unknown.</summary>
    public static SharedLease Rejected { get; } = new(isAcquired: false, null);

    public TimeSpan? RetryAfter => retryAfter;

    public override bool IsAcquired => isAcquired;

    public override IEnumerable<string> MetadataNames => retryAfter is null ? [] : [MetadataName.RetryAfter.Name];

    public override bool TryGetMetadata(string metadataName, out object? metadata)
    {
        metadata = metadataName == MetadataName.RetryAfter.Name ? retryAfter : null;
        return metadata is not null;
    }
}
