using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>
/// Options for one node's participation in a <see cref="Broadcast{T}"/>. Apart from <see cref="Format"/>, they can
/// differ between nodes.
/// </summary>
public sealed record BroadcastOptions
{
    /// <summary>
    /// The number of messages by which the fastest listener can lag before senders wait (backpressure). A listener that lags by twice this
    /// number loses messages and receives a gap marker. The default is 16,384.
    /// </summary>
    public int BufferSize { get; init; } = 16_384;

    /// <summary>The equivalent of <see cref="BufferSize"/> in bytes. The default is 32 MiB.</summary>
    public long MaxBufferedBytes { get; init; } = 32L * 1024 * 1024;

    /// <summary>
    /// How long senders wait while the buffer is full and no listener makes progress. The stalled listeners then lose messages and receive
    /// a gap marker. The default is 5 seconds.
    /// </summary>
    public TimeSpan StallTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// An access rule that returns true for the peers with which this node exchanges messages. It must be fast and must
    /// not block. If it throws, the peer is rejected. Null (the default) accepts all nodes.
    /// </summary>
    public Func<PeerInfo, bool>? AcceptIf { get; init; }

    /// <summary>
    /// Ticket validators. A peer must have a valid ticket for each validator to exchange messages with this node. The
    /// default is empty.
    /// </summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// Whether the broadcast affects <see cref="Network.CheckReadiness()"/> and the .NET host's health checks. The
    /// default is true.
    /// </summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// The serialization format of the messages. Null (the default) uses <see cref="NetworkOptions.Format"/>. Nodes
    /// receive each other's messages only if their formats have the same name. It must not be set together with a
    /// codec.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>
    /// Whether this handle's listener opts out of read-your-writes. Its messages then never wait for a leader, and its reads may miss the
    /// writes that preceded a message. The default is false. The option has no effect on a node without read-your-writes.
    /// </summary>
    public bool AllowsStaleReads { get; init; }

    /// <summary>
    /// Whether topic routing is enabled: the node announces its topic subscriptions, and can publish a message to a topic's subscribers.
    /// </summary>
    internal bool HasTopics { get; init; }

    /// <summary>
    /// Validates the options. Throws a <see cref="MosaikConfigurationException"/> that names the option if a value is
    /// invalid.
    /// </summary>
    public void Validate()
    {
        OptionCheck.RequireAtLeast(BufferSize, 1);
        OptionCheck.RequireAtLeast(MaxBufferedBytes, 1);
        OptionCheck.RequirePositive(StallTimeout, nameof(StallTimeout));
        OptionCheck.RequireNoNulls(Tickets);
    }
}
