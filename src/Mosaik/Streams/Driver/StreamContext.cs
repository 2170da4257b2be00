using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Streams.Driver.Broadcasting;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>What all streams of a node share.</summary>
internal sealed class StreamContext(NetworkDiscovery discovery, ILogger logger) : RoomContext(discovery, WireProtocol.Streams, logger)
{
    private long _generation;
    private volatile bool _isStopping;

    public required StreamsOptions Options { get; init; }

    public required StreamMetrics Metrics { get; init; }

    /// <inheritdoc cref="NetworkOptions.Format"/>
    public DatumFormat DefaultFormat { get; init; } = DatumFormat.Postcard;

    /// <summary>Where the producers' encoded datums come from.</summary>
    public FramePool Frames { get; } = new();

    public FailureDetector FailureDetector => LazyInitializer.EnsureInitialized(ref field, () => new FailureDetector(this));

    /// <summary>Why the node has failed; null if it has not.</summary>
    public required Func<Exception?> Failure { get; init; }

    /// <summary>Cancelled when the node stops.</summary>
    public required CancellationToken Stopping { get; init; }

    /// <summary>Whether the network is leaving, which is why its streams are closed.</summary>
    public bool IsStopping
    {
        get => _isStopping;
        set => _isStopping = value;
    }

    /// <summary>The codec of a stream: the one that was given, else that of the type.</summary>
    /// <exception cref="NotSupportedException">The type cannot be sent.</exception>
    public static IDatumCodec<T> CodecOf<T>(IDatumCodec<T>? given)
    {
        try
        {
            return given ?? DatumCodec.Default<T>();
        }
        catch (NotSupportedException error) when (error.Message.Contains(nameof(PostcardConverter), StringComparison.Ordinal))
        {
            throw new NotSupportedException(
                $"{error.Message} For a stream, set Codec = DatumCodec.Postcard<T>(converter) in its options.", error);
        }
    }

    /// <summary>How long to wait for a moment of <see cref="RoomContext.Now"/>; infinite for none.</summary>
    public TimeSpan TimeUntil(TimeSpan? moment)
    {
        if (moment is not { } at)
            return Timeout.InfiniteTimeSpan;
        var now = Now;
        return at <= now ? TimeSpan.Zero : at - now;
    }

    /// <summary>When a ticket ends, as a moment of <see cref="RoomContext.Now"/>; null for never.</summary>
    public TimeSpan? MonotonicOf(Expiration expiration) => Now + expiration.Remaining(TimeProvider.GetUtcNow());

    /// <summary>Links from consumers of this node to its own producers.</summary>
    public OwnLinks OwnLinks { get; } = new(discovery.Driver.Node.Links, discovery.Driver.Node.Id);

    /// <summary>A node as rules see it, however far away it is; this one too. Null if it is not known.</summary>
    public PeerInfo? Find(PeerId id) =>
        id == LocalId ? new PeerInfo(Discovery.Driver.Local.Entry, TimeSpan.Zero) : Discovery.Catalog.GetKnown(id);

    /// <summary>The channels of a producer or consumer, and the source of its online conditions.</summary>
    public (ChannelSet Channels, ConditionSource Online) NewConditions(string stream) => (
        new ChannelSet(Scheduler) { Time = TimeProvider, Subject = $"stream {stream}" },
        new ConditionSource(met: false, Scheduler) { Time = TimeProvider, Subject = $"stream {stream}" });

    /// <summary>A channel with a number that no other channel of the node has.</summary>
    public ChannelInfo NewChannel(StreamId stream, PeerId producer, PeerId consumer, PeerEntry peer, Criteria criteria) =>
        new(Interlocked.Increment(ref _generation), stream, producer, consumer, peer, TimeProvider, Scheduler, criteria);

    /// <summary>
    /// An online condition as it is now. Its predicates are user code: where one throws the condition is not met, so
    /// that a failure of theirs never takes down the loop that changed the channels.
    /// </summary>
    public bool IsMet(ChannelTally condition, string stream)
    {
        if (condition.Error is { } error && LogLimiter.TryPass(nameof(IsMet), out _))
            StreamsLog.ConditionFailed(Logger, stream, error);
        return condition.IsMet;
    }
}
