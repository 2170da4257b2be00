using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Threading.RateLimiting;
using Mosaik.AspNetCore.RateLimits;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore;

/// <summary>
/// Creates rate limiters whose permits are shared by all servers. <c>AddRateLimits()</c> registers this service. To
/// limit HTTP requests, use <see cref="MosaikRateLimitPartition"/>.
/// </summary>
/// <remarks>
/// Limiters share their permits if they have the same name, key, algorithm and limits. Only
/// <see cref="RateLimiter.AcquireAsync"/> grants permits: <see cref="RateLimiter.AttemptAcquire"/> cannot wait for the
/// other servers, so it fails. <c>QueueLimit</c> applies per server, and <c>AutoReplenishment</c> is ignored.
/// </remarks>
public sealed class MosaikRateLimits
{
    private readonly PermitBatcher _batcher;

    internal MosaikRateLimits(PermitBatcher batcher) => _batcher = batcher;

    /// <summary>
    /// Creates a shared token bucket limiter. Tokens are replenished evenly, at <c>TokensPerPeriod</c> per
    /// <c>ReplenishmentPeriod</c>.
    /// </summary>
    /// <param name="key">The key that the permits are counted for, such as a user name or an IP address.</param>
    /// <param name="options">The limiter options, which must be the same on all servers.</param>
    /// <param name="name">Distinguishes limits that have the same options.</param>
    /// <exception cref="ArgumentException">An option has an invalid value.</exception>
    public RateLimiter CreateTokenBucketLimiter(string key, TokenBucketRateLimiterOptions options, string name = "") =>
        Create(key, CreateRule(options), name);

    /// <summary>
    /// Creates a shared fixed window limiter. A window starts with the first request, and all permits are replenished
    /// when it ends.
    /// </summary>
    /// <inheritdoc cref="CreateTokenBucketLimiter"/>
    public RateLimiter CreateFixedWindowLimiter(string key, FixedWindowRateLimiterOptions options, string name = "") =>
        Create(key, CreateRule(options), name);

    /// <summary>
    /// Creates a shared sliding window limiter with at most 64 segments. A permit is replenished one window after the
    /// start of the segment in which it was acquired.
    /// </summary>
    /// <inheritdoc cref="CreateTokenBucketLimiter"/>
    public RateLimiter CreateSlidingWindowLimiter(string key, SlidingWindowRateLimiterOptions options, string name = "") =>
        Create(key, CreateRule(options), name);

    // A rule is the shared limit plus this server's queue limit. Limit.Parts is a bucket's tokens per period, or a window's segment count.
    internal static (Limit Limit, int Queue) CreateRule(TokenBucketRateLimiterOptions options) => (
        new Limit(LimitKind.TokenBucket, ValidatePositive(options.TokenLimit), ValidatePeriod(options.ReplenishmentPeriod),
            Parts: ValidatePositive(options.TokensPerPeriod)),
        ValidateQueueLimit(options.QueueLimit, options.QueueProcessingOrder));

    internal static (Limit Limit, int Queue) CreateRule(FixedWindowRateLimiterOptions options) => (
        new Limit(LimitKind.Window, ValidatePositive(options.PermitLimit), ValidatePeriod(options.Window), Parts: 1),
        ValidateQueueLimit(options.QueueLimit, options.QueueProcessingOrder));

    internal static (Limit Limit, int Queue) CreateRule(SlidingWindowRateLimiterOptions options) => (
        new Limit(LimitKind.Window, ValidatePositive(options.PermitLimit), ValidatePeriod(options.Window),
            Parts: Math.Min(ValidatePositive(options.SegmentsPerWindow), Limit.MaxSegments)),
        ValidateQueueLimit(options.QueueLimit, options.QueueProcessingOrder));

    internal RateLimiter Create(string key, (Limit Limit, int Queue) rule, string name, Delegate? optionsFactory = null)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length == 0 && optionsFactory is not null) // only ASP.NET Core policies pass a factory
        {
            throw new ArgumentException(
                "A shared rate limit must have a name, because unnamed policies with equal options share their permits. "
                + "Pass one, as in GetFixedWindowLimiter(context, key, factory, name: \"login\").", nameof(name));
        }

        var limit = rule.Limit;

        // Limiters with the same hash share one bucket of permits. The name's length marks where the name ends and the key starts.
        // Hash the UTF-16 code units, so that a malformed string is also a valid key.
        var text = FormattableString.Invariant($"{(int)limit.Kind} {limit.Permits} {limit.Period} {limit.Parts} {name.Length} {name}{key}");
        var hash = UniqueId.Hash(MemoryMarshal.AsBytes(text.AsSpan()));
        var bucket = new BucketKey(BinaryPrimitives.ReadUInt64LittleEndian(hash.AsSpan()), BinaryPrimitives.ReadUInt64LittleEndian(hash.AsSpan()[8..]));
        return new SharedLimiter(_batcher, bucket, limit, rule.Queue);
    }

    private static int ValidatePositive(int value, [CallerArgumentExpression(nameof(value))] string name = "") =>
        value > 0 ? value : throw new ArgumentException($"{name} is {value}; it must be at least 1.", name);

    private static long ValidatePeriod(TimeSpan value, [CallerArgumentExpression(nameof(value))] string name = "") =>
        value.Ticks is >= TimeSpan.TicksPerMillisecond and <= Limit.MaxPeriod
            ? value.Ticks
            : throw new ArgumentException($"{name} is {value}; it must be between 1 millisecond and 10 years.", name);

    private static int ValidateQueueLimit(int limit, QueueProcessingOrder order)
    {
        if (limit < 0)
            throw new ArgumentException($"options.QueueLimit is {limit}; it must not be negative.", nameof(limit));
        if (limit > 0 && order != QueueProcessingOrder.OldestFirst)
            throw new ArgumentException("options.QueueProcessingOrder must be OldestFirst for a shared rate limit.", nameof(order));
        return limit;
    }
}
