using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Streams;

/// <summary>Settings of one node's part in a <see cref="Broadcast{T}"/>. They may differ from node to node.</summary>
public sealed record BroadcastOptions
{
    /// <summary>
    /// How many datums the fastest listener may be behind before senders wait; default 16,384. A listener that is behind by twice as many
    /// gets a gap.
    /// </summary>
    public int BufferSize { get; init; } = 16_384;

    /// <summary>The same in bytes; default 32 MiB.</summary>
    public long MaxBufferedBytes { get; init; } = 32L * 1024 * 1024;

    /// <summary>How long senders wait while the buffer is full and no listener takes anything; default 5 s. Those listeners get a gap.</summary>
    public TimeSpan StallTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Which nodes may hear this one, and are heard by it; by default all. Fast and without blocking; one that throws says no.</summary>
    public Func<PeerInfo, bool>? AcceptIf { get; init; }

    /// <summary>Tickets that they must have for that, one for each validator; by default none.</summary>
    public IReadOnlyList<ITicketValidator> Tickets { get; init; } = [];

    /// <summary>
    /// Whether the broadcast counts for <see cref="Network.CheckReadiness()"/> and the health checks of a host. The default is true.
    /// </summary>
    public bool AffectsReadiness { get; init; } = true;

    /// <summary>
    /// How datums are serialized; null (the default) = <see cref="NetworkOptions.Format"/>. Nodes receive each other's datums only if their
    /// formats have the same name. It must not be set together with a codec.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Throws <see cref="MosaikConfigurationException"/>, naming the property, when a value makes no sense.</summary>
    public void Validate()
    {
        OptionCheck.AtLeast(BufferSize, 1);
        OptionCheck.AtLeast(MaxBufferedBytes, 1);
        OptionCheck.Positive(StallTimeout, nameof(StallTimeout));
        OptionCheck.NoNulls(Tickets);
    }
}
