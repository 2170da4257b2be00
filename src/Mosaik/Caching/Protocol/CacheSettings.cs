namespace Mosaik.Caching.Protocol;

/// <summary>The limits and timeouts of a cache on one node.</summary>
/// <remarks>
/// Timeouts count timer ticks of length <see cref="TickInterval"/> instead of clock time, so that a paused process does not time out its peers.
/// </remarks>
internal sealed record CacheSettings
{
    public const int MaxKeyBytes = 16 * 1024;

    /// <summary>The maximum size of an encoded value, regardless of the memory limit.</summary>
    public const int MaxValueBytes = 16 * 1024 * 1024;

    /// <summary>Limits pending lookups, queued lookup responses and queued expiration renewals, each separately.</summary>
    public const int MaxPendingCount = 65_536;

    public const int HeartbeatIntervalTicks = 4;

    /// <summary>With this many members, heartbeats are a large part of an idle node's traffic.</summary>
    private const int ManyMembers = 8;

    /// <summary>How long a new node looks for members before it assumes that it has found them all.</summary>
    public const int DiscoveryTimeoutTicks = 20;

    /// <summary>
    /// The additional time that a node waits for missed writes after a network partition. It is long enough for one connection attempt to
    /// time out.
    /// </summary>
    public const int ReconnectTimeoutTicks = 48;

    /// <summary>The time after which a new node reports its warm-up as complete, even if it is still copying the other nodes' entries.</summary>
    public const int WarmupTimeoutTicks = 240;

    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(250);

    public static readonly TimeSpan InfiniteLifetime = TimeSpan.FromDays(36_500);

    public required long MaxBytes { get; init; }

    /// <summary>How long to wait for another node's response.</summary>
    public required int ResponseTimeoutTicks { get; init; }

    /// <summary>How long to wait for a value factory on another node.</summary>
    public required int FactoryTimeoutTicks { get; init; }

    /// <summary>The period over which possibly stale entries expire after missed writes.</summary>
    public required TimeSpan InvalidationSpread { get; init; }

    /// <summary>The number of local writes that are kept for resending.</summary>
    public int MaxLoggedWrites { get; init; } = 65_536;

    /// <summary>The target size of a message. The last entry that is added may take the message over this size.</summary>
    public int TargetMessageBytes { get; init; } = 32 * 1024;

    /// <summary>Larger values are sent in chunks of this size.</summary>
    public int ChunkBytes { get; init; } = 64 * 1024;

    /// <summary>How long to wait for a silent node or for missing writes.</summary>
    public int SilenceTimeoutTicks => ResponseTimeoutTicks + (2 * HeartbeatIntervalTicks);

    /// <summary>The maximum combined size of an entry's key and value. One entry may use at most a quarter of the cache's memory.</summary>
    public int MaxEntryBytes => (int)Math.Min(MaxValueBytes, MaxBytes / 4);

    /// <summary>
    /// The interval of heartbeats that repeat what all members know. It is doubled only if a peer, which may wait
    /// no longer than <see cref="SilenceTimeoutTicks"/>, then still tolerates a delay of a second.
    /// </summary>
    public int GetIdleHeartbeatIntervalTicks(int memberCount) =>
        memberCount >= ManyMembers && ResponseTimeoutTicks >= HeartbeatIntervalTicks ? 2 * HeartbeatIntervalTicks : HeartbeatIntervalTicks;

    public static int ToTimerTicks(TimeSpan time) => (int)Math.Ceiling(time / TickInterval);
}
