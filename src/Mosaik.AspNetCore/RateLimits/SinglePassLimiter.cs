using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>Wraps the application's global limiter so that it counts a request once, even if the endpoint has a shared limiter.</summary>
/// <remarks>
/// The middleware tries both limiters synchronously and, if one rejects, acquires from both again asynchronously. A shared limiter always
/// rejects the first attempt, and a window or token bucket does not refund the permit of that attempt.
/// </remarks>
internal sealed class SinglePassLimiter(PartitionedRateLimiter<HttpContext> inner) : PartitionedRateLimiter<HttpContext>
{
    public override RateLimiterStatistics? GetStatistics(HttpContext resource) => inner.GetStatistics(resource);

    protected override RateLimitLease AttemptAcquireCore(HttpContext resource, int permitCount) =>
        resource.GetEndpoint()?.Metadata.GetMetadata<EnableRateLimitingAttribute>() is null ? inner.AttemptAcquire(resource, permitCount) : SharedLease.Refused;

    protected override ValueTask<RateLimitLease> AcquireAsyncCore(HttpContext resource, int permitCount, CancellationToken cancellationToken) =>
        inner.AcquireAsync(resource, permitCount, cancellationToken);

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            inner.Dispose();
        base.Dispose(disposing);
    }

    protected override async ValueTask DisposeAsyncCore()
    {
        await inner.DisposeAsync().ConfigureAwait(false);
        await base.DisposeAsyncCore().ConfigureAwait(false);
    }
}
