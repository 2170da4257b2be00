using System.Globalization;
using Microsoft.AspNetCore.RateLimiting;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.RateLimits;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Groups;
using Mosaik.Hosting;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Registers rate limits that are shared by all servers.</summary>
public static class MosaikRateLimitExtensions
{
    /// <summary>
    /// Adds the group <c>rate-limits</c>, which holds the counters for <see cref="MosaikRateLimitPartition"/> and
    /// <see cref="MosaikRateLimits"/>. When a shared limiter rejects a request, the response includes a <c>Retry-After</c> header.
    /// </summary>
    /// <param name="mosaik">The builder that <c>AddMosaik</c> returns.</param>
    /// <param name="answerTimeout">
    /// How long a request waits for the other servers before this server decides locally. Null means 500 ms.
    /// </param>
    /// <param name="configure">
    /// Changes the options of the group, which uses <see cref="Safety.Available"/> and is not persisted, regardless of
    /// the node's defaults. Null leaves the options unchanged.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static MosaikBuilder AddRateLimits(this MosaikBuilder mosaik, TimeSpan? answerTimeout = null, Func<GroupOptions, GroupOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(mosaik);
        var timeout = answerTimeout ?? TimeSpan.FromMilliseconds(500);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeout, TimeSpan.Zero, nameof(answerTimeout));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(timeout, TimeSpan.FromDays(1), nameof(answerTimeout));
        mosaik.AddGroup(BucketTable.Type.Name, static _ => new BucketTable(), options => BucketTable.GetGroupOptions(options, configure), BucketTable.Key);
        mosaik.Services.AddSingleton(services =>
        {
            var logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Mosaik.RateLimits");
            var time = services.GetService<TimeProvider>() ?? TimeProvider.System;
            var group = services.GetRequiredService<Group<Take, Unit, int, Decision>>(); // Take is the command that requests permits
            var batcher = new PermitBatcher(group, timeout, time, logger);
            batcher.Start(group);
            return new MosaikRateLimits(batcher);
        });
        mosaik.Services.PostConfigure<RateLimiterOptions>(AddRetryAfter);
        // A shared limiter rejects the middleware's synchronous attempt, so the middleware tries all limiters again asynchronously. The
        // wrapper prevents the global limiter from being charged for both attempts.
        mosaik.Services.PostConfigure<RateLimiterOptions>(
            static options => options.GlobalLimiter = options.GlobalLimiter is { } original ? new SinglePassLimiter(original) : null);
        return mosaik;
    }

    /// <summary>Sets the header before the application's callback runs, which may change the header or start the response.</summary>
    private static void AddRetryAfter(RateLimiterOptions options)
    {
        var original = options.OnRejected;
        options.OnRejected = (context, cancellationToken) =>
        {
            if (context.Lease is SharedLease { RetryAfter: { } retryAfter })
                context.HttpContext.Response.Headers.RetryAfter = Math.Ceiling(retryAfter.TotalSeconds).ToString("0", CultureInfo.InvariantCulture);
            return original?.Invoke(context, cancellationToken) ?? default;
        };
    }
}
