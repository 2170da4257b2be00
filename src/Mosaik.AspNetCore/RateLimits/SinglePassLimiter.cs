using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>Wraps the application's global limiter so that it counts a request once, even if the endpoint has a shared limiter.</summary>
/// <remarks>
/// The rate limiting middleware first tries the global and endpoint limiters synchronously. If either rejects the request, it acquires from
/// both again asynchronously. A shared limiter (one limit for all servers) always rejects the synchronous attempt. Window and token bucket
/// limiters do not refund permits, so the global limiter would be charged twice. For an endpoint with a limiter, this wrapper therefore rejects
/// the synchronous attempt without charging the global limiter.
/// </remarks>
internal sealed class SinglePassLimiter(PartitionedRateLimiter<HttpContext> inner) : PartitionedRateLimiter<HttpContext>
{
    public override RateLimiterStatistics? GetStatistics(HttpContext resource) => inner.GetStatistics(resource);

    protected override RateLimitLease AttemptAcquireCore(HttpContext resource, int permitCount) =>
        resource.GetEndpoint()?.Metadata.GetMetadata<EnableRateLimitingAttribute>() is null ? inner.AttemptAcquire(resource, permitCount) : SharedLease.Rejected;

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
