namespace Mosaik.Streams;

/// <summary>Specifies how a producer handles a consumer that cannot keep up.</summary>
public enum LagPolicy
{
    /// <summary>
    /// The producer waits only for the fastest consumer. A consumer that lags by twice the buffer size is disconnected
    /// with the close code <c>TooSlow</c>.
    /// </summary>
    Disconnect = 0,

    /// <summary>
    /// The producer waits only for the fastest consumer. A consumer that lags by twice the buffer size misses new
    /// messages until it has caught up.
    /// </summary>
    Skip = 1,

    /// <summary>
    /// The producer waits for the slowest consumer (backpressure), so every connected consumer receives every message. A consumer is removed
    /// only if its node stops answering, or after a <see cref="ProducerOptions{T}.StallTimeout"/> that you have set. This is the default.
    /// </summary>
    SlowProducer = 2,
}
