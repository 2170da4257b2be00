using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Threading.RateLimiting;
using Microsoft.Extensions.Logging;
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
public sealed partial class MosaikRateLimits
{
    private const int MaxTrackedLimits = 1024;

    private readonly PermitBatcher _batcher;
    private readonly ILogger _logger;

    // These two dictionaries serve only WarnIfDuplicate, which detects unnamed ASP.NET Core policies that share permits by accident.
    // For each unnamed limit, the options factory that first created it. Null means that the warning has already been logged.
    private readonly ConcurrentDictionary<Limit, MethodInfo?> _factories = new();

    // The recently created limiters of unnamed policies.
    private readonly ConcurrentDictionary<BucketKey, SharedLimiter> _recentLimiters = new();

    internal MosaikRateLimits(PermitBatcher batcher, ILogger logger) => (_batcher, _logger) = (batcher, logger);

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
        var isUnnamedPolicy = name.Length == 0 && optionsFactory is not null; // only ASP.NET Core policies pass a factory
        if (isUnnamedPolicy && _batcher.Context.Policy.IsStrict) // a strict node rejects the settings that other nodes only warn about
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
        var limiter = new SharedLimiter(_batcher, bucket, limit, rule.Queue);
        if (name.Length == 0 && optionsFactory is not null)
            WarnIfDuplicate(limit, optionsFactory.Method, bucket, limiter);
        return limiter;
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

    [LoggerMessage(7552, LogLevel.Warning,
        "Two unnamed rate limits with {Permits} permits have identical options, so they share their permits for each partition key. "
        + "Name each limit, as in GetFixedWindowLimiter(context, key, factory, name: \"login\"). Use the same name if they should share permits.", EventName = "Alike")]
    private static partial void DuplicateLimits(ILogger logger, int permits);

    /// <summary>
    /// Warns if two policies share permits because neither passed a limit name. ASP.NET Core does not pass the policy name to a partition,
    /// so this class cannot separate the policies automatically.
    /// </summary>
    private void WarnIfDuplicate(Limit limit, MethodInfo optionsFactory, BucketKey bucket, SharedLimiter limiter)
    {
        // Policies added by a loop or a helper method have the same factory. Detect them by finding two live limiters for the same bucket.
        var hasDuplicate = _recentLimiters.TryGetValue(bucket, out var otherLimiter) && !otherLimiter.IsDisposed;
        if (_recentLimiters.Count >= MaxTrackedLimits)
            _recentLimiters.Clear();
        _recentLimiters[bucket] = limiter;

        // A different factory indicates another policy. Only the thread that replaces the first factory with null logs the warning.
        if (!_factories.TryGetValue(limit, out var firstFactory) && _factories.Count < MaxTrackedLimits)
            firstFactory = _factories.GetOrAdd(limit, optionsFactory);
        var isFromAnotherPolicy = firstFactory != optionsFactory || hasDuplicate;
        if (firstFactory is not null && isFromAnotherPolicy && _factories.TryUpdate(limit, newValue: null, firstFactory))
            DuplicateLimits(_logger, limit.Permits);
    }
}
