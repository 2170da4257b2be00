using System.Threading.RateLimiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>Yes or no. Permits come back with time, so there is nothing to give back.</summary>
internal sealed class SharedLease(bool isAcquired, TimeSpan? retryAfter) : RateLimitLease
{
    public static SharedLease Acquired { get; } = new(isAcquired: true, null);

    /// <summary>No, and nobody can say for how long.</summary>
    public static SharedLease Refused { get; } = new(isAcquired: false, null);

    public TimeSpan? RetryAfter => retryAfter;

    public override bool IsAcquired => isAcquired;

    public override IEnumerable<string> MetadataNames => retryAfter is null ? [] : [MetadataName.RetryAfter.Name];

    public override bool TryGetMetadata(string metadataName, out object? metadata)
    {
        metadata = metadataName == MetadataName.RetryAfter.Name ? retryAfter : null;
        return metadata is not null;
    }
}
