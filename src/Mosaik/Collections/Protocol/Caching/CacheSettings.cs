namespace Mosaik.Collections.Protocol.Caching;

/// <summary>The limits and times of one node's part of a cache.</summary>
/// <remarks>Patience is counted in beats, not read from a clock: a process that was paused does not blame the others for it.</remarks>
internal sealed record CacheSettings
{
    /// <summary>The largest encoded key.</summary>
    public const int MaxKeyBytes = 16 * 1024;

    /// <summary>The largest encoded value, whatever room there is.</summary>
    public const int MaxValueBytes = 16 * 1024 * 1024;

    /// <summary>Lookups under way, and answers or renewals that wait to be sent.</summary>
    public const int MaxPending = 65_536;

    /// <summary>A node says something once in so many beats.</summary>
    public const int HeartbeatBeats = 4;

    /// <summary>How long a node that has just begun looks out for others, before it takes those that it has met for all.</summary>
    public const int MeetingBeats = 20;

    /// <summary>How much longer a node waits for the missed writes of a writer from which it was partitioned. It covers one dial that times out.</summary>
    public const int ReconnectBeats = 48;

    /// <summary>After so long it counts as warm, with whatever it has.</summary>
    public const int WarmingBeats = 240;

    /// <summary>How often <see cref="CacheCore.OnBeat"/> is called.</summary>
    public static readonly TimeSpan Beat = TimeSpan.FromMilliseconds(250);

    /// <summary>The lifetime of what does not expire.</summary>
    public static readonly TimeSpan Forever = TimeSpan.FromDays(36_500);

    public required long MaxBytes { get; init; }

    /// <summary>How long others get to answer.</summary>
    public required int AnswerBeats { get; init; }

    /// <summary>How long another node gets to make a value.</summary>
    public required int MakeBeats { get; init; }

    /// <summary>Over which time entries go that a missed write may have changed.</summary>
    public required TimeSpan ForgetWithin { get; init; }

    /// <summary>Own writes that can be repeated.</summary>
    public int LoggedWrites { get; init; } = 65_536;

    /// <summary>Where a message ends, if its last entry does not take it further.</summary>
    public int MessageBytes { get; init; } = 32 * 1024;

    /// <summary>Larger values are sent in chunks of this size.</summary>
    public int ChunkBytes { get; init; } = 64 * 1024;

    /// <summary>How long a node may say nothing, or missed writes stay away.</summary>
    public int SilenceBeats => AnswerBeats + (2 * HeartbeatBeats);

    /// <summary>Key and value of one entry.</summary>
    public int MaxEntryBytes => (int)Math.Min(MaxValueBytes, MaxBytes / 4);

    public static int BeatsOf(TimeSpan time) => (int)Math.Ceiling(time / Beat);
}
