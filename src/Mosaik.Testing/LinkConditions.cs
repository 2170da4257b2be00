namespace Mosaik.Testing;

/// <summary>Describes the latency, loss and other faults of the simulated link from one host to another.</summary>
public sealed record LinkConditions
{
    /// <summary>The minimum one-way latency. The default is 1 ms.</summary>
    public TimeSpan MinLatency { get; init; } = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// The maximum one-way latency, excluding tail latency. Latencies are uniformly distributed between
    /// <see cref="MinLatency"/> and this value, which must not be lower. The default is 1 ms.
    /// </summary>
    public TimeSpan MaxLatency { get; init; } = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// The probability that a datagram's latency is multiplied by <see cref="TailFactor"/>. The default is 0.
    /// </summary>
    public double TailProbability { get; init; }

    /// <summary>
    /// The latency multiplier for datagrams selected by <see cref="TailProbability"/>. The default is 20.
    /// </summary>
    public double TailFactor { get; init; } = 20;

    /// <summary>
    /// The probability that a datagram is lost. The default is 0. A value of 1 silently drops all traffic in this
    /// direction.
    /// </summary>
    public double Loss { get; init; }

    /// <summary>The probability that a datagram is delivered twice. The default is 0.</summary>
    public double Duplication { get; init; }

    /// <summary>
    /// The probability that a datagram is delayed by up to three times the latency, so that later datagrams overtake
    /// it. The default is 0.
    /// </summary>
    public double Reordering { get; init; }

    /// <summary>The probability that one bit of a datagram is flipped. The default is 0.</summary>
    public double Corruption { get; init; }

    /// <summary>The probability that an ECN-capable datagram is marked as congested. The default is 0.</summary>
    public double EcnMarking { get; init; }

    /// <summary>
    /// The bandwidth in bytes per second. Datagrams are dropped when the link's queue is full. Null (the default) means
    /// no limit.
    /// </summary>
    public long? Bandwidth { get; init; }

    /// <summary>
    /// The maximum datagram size in bytes. Larger datagrams are dropped silently. The default is 1500.
    /// </summary>
    public int MaxDatagramSize { get; init; } = 1500;
}
