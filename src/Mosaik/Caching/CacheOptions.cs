using Mosaik.Caching.Protocol;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// The options of a cache on one node. Except for <see cref="Format"/>, they may differ between nodes. The record is
/// immutable; use <c>with</c> to create a modified copy.
/// </summary>
public sealed record CacheOptions
{
    private const int MinBytes = 4096;

    /// <summary>
    /// The memory limit for this node's entries in bytes, counting the serialized keys and values plus 240 bytes per
    /// entry. The default is 128 MiB. The least-read entries are evicted first. One entry may use a quarter of the
    /// limit, and at most 16 MiB. The cache shrinks when other data needs the node's memory quota.
    /// </summary>
    public long MaxBytes { get; init; } = 128L * 1024 * 1024;

    /// <summary>
    /// The time to live (TTL) of entries that are written without a lifetime. By default they do not expire, and stay
    /// until they are evicted.
    /// </summary>
    public TimeSpan Lifetime { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>
    /// How long the asynchronous methods wait for a node that makes no progress before they continue without it. The
    /// default is 1 s, and the resolution is 250 ms.
    /// </summary>
    public TimeSpan ResponseTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long <c>GetOrAddAsync</c> waits for a value factory on another node before it runs the local factory. The default is 30 s.
    /// </summary>
    public TimeSpan FactoryTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The period over which this node invalidates possibly stale entries after it has missed writes that it cannot
    /// recover. Spreading the invalidation avoids recomputing all entries at the same time. The default is 5 s.
    /// </summary>
    public TimeSpan InvalidationSpread { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The ticket validators that other nodes must satisfy to share the cache with this node. The default is none.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// Whether the cache is included in <see cref="Network.CheckReadiness()"/> and in the .NET host's health checks. The default is true.
    /// If a node opens the cache several times, the setting of the first call applies.
    /// </summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// The serialization format of values. If null (the default), <see cref="NetworkOptions.Format"/> applies. Keys
    /// always use postcard. Only nodes that use the same format share the cache.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(MaxBytes, MinBytes);
        OptionCheck.Require(Lifetime > TimeSpan.Zero || Lifetime == Timeout.InfiniteTimeSpan, nameof(Lifetime),
            "must be positive or infinite");
        OptionCheck.RequirePositiveUpToDays(1, ResponseTimeout); // at most 1 day
        OptionCheck.RequirePositiveUpToDays(1, FactoryTimeout);
        OptionCheck.Require(InvalidationSpread >= TimeSpan.Zero && InvalidationSpread <= TimeSpan.FromDays(1), nameof(InvalidationSpread),
            "must be from zero to one day");
        OptionCheck.RequireNoNulls(Tickets);
    }

    internal CacheSettings ToSettings() => new()
    {
        MaxBytes = MaxBytes,
        ResponseTimeoutTicks = CacheSettings.ToTimerTicks(ResponseTimeout),
        FactoryTimeoutTicks = CacheSettings.ToTimerTicks(FactoryTimeout),
        InvalidationSpread = InvalidationSpread,
    };
}
