using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// Settings of all streams of a network. Immutable; <c>with</c> makes a changed copy.
/// </summary>
public sealed record StreamsOptions
{
    /// <summary>Longer than anybody waits, and less than the clock's timers can count.</summary>
    internal static readonly TimeSpan Longest = TimeSpan.FromDays(1);

    /// <summary>
    /// Largest encoded datum in bytes, sent or received; default 64 MiB. A producer or consumer may lower it.
    /// </summary>
    public int MaxDatumBytes { get; init; } = 64 * 1024 * 1024;

    /// <summary>How long a producer waits for a consumer's handshake; default 5 s.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a consumer waits for the producer's answer to its handshake; default 5 s.</summary>
    public TimeSpan StartTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a consumer tries to connect to a producer; default 10 s, which is also the longest any dial takes.
    /// </summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a closing producer waits until its consumers have acknowledged what was sent; default 500 ms. A producer may
    /// set another time.
    /// </summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Makes the reconnection backoff of one subscription; default <see cref="ExponentialBackoff"/> (0.5 s to 60 s, 5 min
    /// in all).
    /// </summary>
    public Func<IBackoff>? Backoff { get; init; }

    /// <summary>For the simulation: producers neither know criteria nor keep datums for long, as those of Rust.</summary>
    internal bool IsPlain { get; init; }

    /// <summary>
    /// Throws <see cref="MosaikConfigurationException"/>, naming the property, when a value makes no sense.
    /// </summary>
    public void Validate()
    {
        OptionCheck.Require(MaxDatumBytes >= 1, nameof(MaxDatumBytes), "must be at least 1 byte");
        RequirePositive(HandshakeTimeout, nameof(HandshakeTimeout));
        RequirePositive(StartTimeout, nameof(StartTimeout));
        RequirePositive(ConnectTimeout, nameof(ConnectTimeout));
        OptionCheck.Require(DrainTimeout >= TimeSpan.Zero && DrainTimeout <= Longest, nameof(DrainTimeout),
            "must be between zero and one day");
    }

    private static void RequirePositive(TimeSpan value, string property)
    {
        OptionCheck.Positive(value, property);
        OptionCheck.Require(value <= Longest, property, "must not be longer than one day");
    }
}
