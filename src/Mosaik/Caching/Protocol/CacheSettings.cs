namespace Mosaik.Caching.Protocol;

/// <summary>The limits and timeouts of a cache on one node.</summary>
/// <remarks>
/// Timeouts count timer ticks of length <see cref="TickInterval"/> instead of clock time, so that a paused process does not time out its peers.
/// </remarks>
internal sealed record CacheSettings
{
    /// <summary>The largest encoded key.</summary>
    public const int MaxKeyBytes = 16 * 1024;

    /// <summary>The largest encoded value, regardless of the memory limit.</summary>
    public const int MaxValueBytes = 16 * 1024 * 1024;

    /// <summary>The limit on pending lookups, and on queued answers or renewals.</summary>
    public const int MaxPending = 65_536;

    public const int HeartbeatTicks = 4;

    /// <summary>How long a new node looks for members before it assumes that it has found them all.</summary>
    public const int DiscoveryTicks = 20;

    /// <summary>How much longer a node waits for the missed writes of a writer from which it was partitioned. It covers one dial that times out.</summary>
    public const int ReconnectTicks = 48;

    /// <summary>After this time a node is considered warm, even if its copy is incomplete.</summary>
    public const int WarmupTicks = 240;

    /// <summary>How often <see cref="CacheCore.OnTick"/> is called.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The lifetime of entries that do not expire.</summary>
    public static readonly TimeSpan Forever = TimeSpan.FromDays(36_500);

    public required long MaxBytes { get; init; }

    /// <summary>How long to wait for a member's response.</summary>
    public required int ResponseTicks { get; init; }

    /// <summary>How long to wait for a value factory on another node.</summary>
    public required int FactoryTicks { get; init; }

    /// <summary>The period over which possibly stale entries expire after missed writes.</summary>
    public required TimeSpan InvalidationSpread { get; init; }

    /// <summary>The number of local writes that are kept for resending.</summary>
    public int LoggedWrites { get; init; } = 65_536;

    /// <summary>The target size of a message. Its last entry may exceed it.</summary>
    public int MessageBytes { get; init; } = 32 * 1024;

    /// <summary>Larger values are sent in chunks of this size.</summary>
    public int ChunkBytes { get; init; } = 64 * 1024;

    /// <summary>How long to wait for a silent node or for missing writes.</summary>
    public int SilenceTicks => ResponseTicks + (2 * HeartbeatTicks);

    /// <summary>The limit on an entry's key and value together.</summary>
    public int MaxEntryBytes => (int)Math.Min(MaxValueBytes, MaxBytes / 4);

    public static int ToTimerTicks(TimeSpan time) => (int)Math.Ceiling(time / TickInterval);
}
