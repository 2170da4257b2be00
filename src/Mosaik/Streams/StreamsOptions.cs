using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// Options that apply to all streams of a node. The record is immutable; use a <c>with</c> expression to create a
/// modified copy.
/// </summary>
public sealed record StreamsOptions
{
    /// <summary>The upper limit of timeouts. It is long enough in practice, and within the range of timers.</summary>
    internal static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(1);

    /// <summary>
    /// The maximum size in bytes of a serialized message that is sent or received. A producer or consumer can set a
    /// lower limit. The default is 64 MiB.
    /// </summary>
    public int MaxDatumBytes { get; init; } = 64 * 1024 * 1024;

    /// <summary>How long a producer waits for a consumer's handshake. The default is 5 seconds.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a consumer waits for the producer's response to its handshake. The default is 5 seconds.</summary>
    public TimeSpan StartTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a consumer tries to connect to a producer. The default is 10 seconds, which is also the upper limit of
    /// any connection attempt.
    /// </summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The longest time for which a closing producer waits until its receivers have the sent messages. A producer can override it. Unless you set
    /// it, producers wait while their receivers make progress, and its value of 500 ms applies only to broadcasts and to a consumer that waits
    /// for the close of a withdrawn producer.
    /// </summary>
    public TimeSpan DrainTimeout { get => ChosenDrainTimeout ?? TimeSpan.FromMilliseconds(500); init => ChosenDrainTimeout = value; }

    /// <summary>
    /// A function that creates the reconnection backoff for each subscription. Null (the default) uses
    /// <see cref="ExponentialBackoff"/>, with delays from 0.5 to 60 seconds for a total of 5 minutes. Only that default skips its delays
    /// for an unreachable producer, and reconnects as soon as the producer is back.
    /// </summary>
    public Func<IBackoff>? Backoff { get; init; }

    /// <summary>The timeout that the application has set, if any.</summary>
    internal TimeSpan? ChosenDrainTimeout { get; init; }

    /// <summary>For simulations: emulates Rust nodes, which support no handshake extensions, such as filters and backpressure.</summary>
    internal bool EmulatesRust { get; init; }

    /// <summary>Whether the node's consumers belong to an operator's tool, so that the status does not report the node's loss.</summary>
    internal bool IsTool { get; init; }

    /// <summary>Whether a test runs the handlers of shared subscriptions twice for each message, as a member's crash does.</summary>
    internal bool RepeatsHandlers { get; init; }

    /// <summary>
    /// Validates the options. Throws a <see cref="MosaikConfigurationException"/> that names the option if a value is
    /// invalid.
    /// </summary>
    public void Validate()
    {
        OptionCheck.Require(MaxDatumBytes >= 1, nameof(MaxDatumBytes), "must be at least 1 byte");
        RequireValidTimeout(HandshakeTimeout, nameof(HandshakeTimeout));
        RequireValidTimeout(StartTimeout, nameof(StartTimeout));
        RequireValidTimeout(ConnectTimeout, nameof(ConnectTimeout));
        OptionCheck.Require(DrainTimeout >= TimeSpan.Zero && DrainTimeout <= MaxTimeout, nameof(DrainTimeout),
            "must be between zero and one day");
    }

    private static void RequireValidTimeout(TimeSpan value, string property)
    {
        OptionCheck.RequirePositive(value, property);
        OptionCheck.Require(value <= MaxTimeout, property, "must not be longer than one day");
    }
}
