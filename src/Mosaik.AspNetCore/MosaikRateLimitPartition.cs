using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.AspNetCore.RateLimits.Protocol;

namespace Mosaik.AspNetCore;

/// <summary>
/// Creates rate limit partitions like <see cref="RateLimitPartition"/> does, except that each limit applies to all servers combined. This
/// requires <c>AddRateLimits()</c>.
/// </summary>
/// <example>
/// <code>
/// builder.Services.AddMosaik("shop").AddRateLimits();
/// builder.Services.AddRateLimiter(limits => limits.AddPolicy("api", context =>
///     MosaikRateLimitPartition.GetFixedWindowLimiter(
///         context, context.User.Identity?.Name ?? "", _ => new() { PermitLimit = 100, Window = TimeSpan.FromMinutes(1) }, name: "api")));
/// </code>
/// </example>
public static class MosaikRateLimitPartition
{
    /// <inheritdoc cref="MosaikRateLimits.CreateTokenBucketLimiter" path="/summary"/>
    /// <param name="context">The context of the current request.</param>
    /// <param name="partitionKey">
    /// The key that the permits are counted for, such as a user name or an IP address.
    /// </param>
    /// <param name="factory">
    /// Returns the limiter options for a key. It must return the same options on all servers.
    /// </param>
    /// <param name="name">
    /// Distinguishes policies that have the same options and keys. Without different names, they share their permits.
    /// </param>
    /// <returns>The partition to return from a rate limiting policy.</returns>
    /// <exception cref="InvalidOperationException"><c>AddRateLimits()</c> was not called.</exception>
    public static RateLimitPartition<string> GetTokenBucketLimiter(
        HttpContext context, string partitionKey, Func<string, TokenBucketRateLimiterOptions> factory, string name = "") =>
        GetPartition(context, partitionKey, factory, name, MosaikRateLimits.CreateRule);

    /// <inheritdoc cref="MosaikRateLimits.CreateFixedWindowLimiter" path="/summary"/>
    /// <inheritdoc cref="GetTokenBucketLimiter"/>
    public static RateLimitPartition<string> GetFixedWindowLimiter(
        HttpContext context, string partitionKey, Func<string, FixedWindowRateLimiterOptions> factory, string name = "") =>
        GetPartition(context, partitionKey, factory, name, MosaikRateLimits.CreateRule);

    /// <inheritdoc cref="MosaikRateLimits.CreateSlidingWindowLimiter" path="/summary"/>
    /// <inheritdoc cref="GetTokenBucketLimiter"/>
    public static RateLimitPartition<string> GetSlidingWindowLimiter(
        HttpContext context, string partitionKey, Func<string, SlidingWindowRateLimiterOptions> factory, string name = "") =>
        GetPartition(context, partitionKey, factory, name, MosaikRateLimits.CreateRule);

    // createRule returns the rate limit and the queue limit. The factory also identifies the policy, to detect unnamed duplicates.
    private static RateLimitPartition<string> GetPartition<TOptions>(
        HttpContext context, string partitionKey, Func<string, TOptions> factory, string name, Func<TOptions, (Limit, int)> createRule)
    {
        ArgumentNullException.ThrowIfNull(context);
        ArgumentNullException.ThrowIfNull(partitionKey);
        ArgumentNullException.ThrowIfNull(factory);
        var limits = context.RequestServices.GetService<MosaikRateLimits>()
            ?? throw new InvalidOperationException(
                "Shared rate limits are not registered. Call builder.Services.AddMosaik(\"name\").AddRateLimits().");
        return RateLimitPartition.Get(partitionKey, key => limits.Create(key, createRule(factory(key)), name, factory));
    }
}
