using System.Collections.Concurrent;
using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Streams.Driver.Broadcasting;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>The services and state that all streams of a node share.</summary>
internal sealed class StreamContext(NetworkDiscovery discovery, ILogger logger) : ModuleContext(discovery, WireProtocol.Streams, logger)
{
    private long _lastChannelGeneration;
    private volatile bool _isStopping;
    private ImmutableList<WaitingReader> _readers = [];

    public required StreamsOptions Options { get; init; }

    public required StreamMetrics Metrics { get; init; }

    /// <inheritdoc cref="NetworkOptions.Format"/>
    public DatumFormat DefaultFormat { get; init; } = DatumFormat.Postcard;

    /// <summary>Whether <see cref="DefaultFormat"/> is JSON only by default. A format mismatch with a peer then affects the node's readiness.</summary>
    public bool IsFormatImplicit => !IsFormatChosen && !DefaultFormat.IsPostcard;

    /// <summary>Whether the application has set <see cref="DefaultFormat"/>. Consumers then adopt another format only until they see a producer with their own.</summary>
    public bool IsFormatChosen { get; init; }

    /// <summary>The policy of a producer that has set none.</summary>
    public LagPolicy DefaultLagPolicy { get; init; } = LagPolicy.SlowProducer;

    /// <summary>Canceled when a stopping node has no more time for closing producers to wait for their receivers.</summary>
    public CancellationToken DrainToken { get; set; }

    public SubscriptionLimits Limits { get; } = new(discovery.Driver.Node);

    public FramePool Frames { get; } = new();

    /// <summary>The peers of all broadcasts of the node.</summary>
    public BroadcastPeers BroadcastPeers => LazyInitializer.EnsureInitialized(ref field, () => new BroadcastPeers(this));

    public ConsumerAdvertisements Consumers => LazyInitializer.EnsureInitialized(ref field, () => new ConsumerAdvertisements(this));

    public SubscriptionDirectory Subscriptions => LazyInitializer.EnsureInitialized(ref field, () => new SubscriptionDirectory(this));

    /// <summary>The open consumers that ignore a producer on this node for lack of <c>IncludeOwnNode</c>, with that producer's stream.</summary>
    public ConcurrentDictionary<IConsumerWorker, StreamId> IgnoredLocalStreams { get; } = [];

    /// <summary>Returns the error that stopped the node, or null.</summary>
    public required Func<Exception?> GetFailure { get; init; }

    /// <summary>Cancelled when the node stops.</summary>
    public required CancellationToken StoppingToken { get; init; }

    /// <summary>Whether streams are closing because the node is stopping.</summary>
    public bool IsStopping
    {
        get => _isStopping;
        set => _isStopping = value;
    }

    /// <summary>Whether a consumer has been refused with StreamNotFound since the node last created a producer.</summary>
    public bool HasRefusedMissingStream { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether the node has produced a stream other than a broadcast. Until then, reads need no <see cref="ReadingScope"/>.</summary>
    public bool HasProducers { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The open consumers, oldest first. Members are not listed, because nothing hides a handler's mark.</summary>
    public ImmutableList<WaitingReader> Readers => Volatile.Read(ref _readers);

    public void UpdateReaders(Func<ImmutableList<WaitingReader>, ImmutableList<WaitingReader>> update) => ImmutableInterlocked.Update(ref _readers, update);

    /// <summary>Returns the given codec, or the type's default codec if none is given.</summary>
    /// <exception cref="NotSupportedException">The type cannot be serialized.</exception>
    public static IDatumCodec<T> GetCodecOrDefault<T>(IDatumCodec<T>? codec)
    {
        try
        {
            return codec ?? DatumCodec.CreateDefault<T>();
        }
        catch (NotSupportedException error) when (error.Message.Contains(nameof(PostcardConverter), StringComparison.Ordinal))
        {
            // The message suggests a custom converter, so add how to pass one to a stream.
            throw new NotSupportedException(
                $"{error.Message} For a stream, set Codec = DatumCodec.Postcard<T>(converter) in its options.", error);
        }
    }

    /// <summary>Returns the delay until a time on the <see cref="ModuleContext.Now"/> clock, or an infinite delay for null.</summary>
    public TimeSpan GetTimeUntil(TimeSpan? deadline)
    {
        if (deadline is not { } dueAt)
            return Timeout.InfiniteTimeSpan;
        var now = Now;
        return dueAt <= now ? TimeSpan.Zero : dueAt - now;
    }

    /// <summary>Converts a ticket's expiration to the <see cref="ModuleContext.Now"/> clock. Returns null if it never expires.</summary>
    public TimeSpan? ToMonotonicTime(Expiration expiration) => Now + expiration.Remaining(TimeProvider.GetUtcNow());

    /// <summary>Links from consumers of this node to its own producers.</summary>
    public InProcessLinks InProcessLinks { get; } = new(discovery.Driver.Node.Links, discovery.Driver.Node.Id);

    /// <summary>
    /// Looks up a peer or this node, for evaluating access rules. Peers that exceed the round-trip time limit are included. Returns null if
    /// the id is unknown.
    /// </summary>
    public PeerInfo? FindPeer(PeerId id) =>
        id == LocalId ? new PeerInfo(Discovery.Driver.Local.Entry, TimeSpan.Zero) : Discovery.Catalog.GetKnown(id);

    /// <summary>Creates a producer's or consumer's set of channels (subscriptions), and its awaitable "is online" flag.</summary>
    public (ChannelSet Channels, ConditionSource Online) CreateConditions(
        string stream, string peerRole, WaitLog waits, Func<IEnumerable<string>> describeMissingPeers)
    {
        var subject = $"stream {stream}";
        var channels = new ChannelSet(Scheduler)
        {
            Time = TimeProvider,
            Subject = subject,
            Waits = waits,
            PeerRole = peerRole,
            DescribeMissingPeers = describeMissingPeers,
        };
        return (channels, new ConditionSource(isMet: false, Scheduler)
        {
            Time = TimeProvider,
            Subject = subject,
            Describe = () => channels.Describe(),
            WatchWait = () => channels.WatchWait(),
        });
    }

    /// <summary>Creates a channel (one subscription). Its generation is a sequential id that is unique within the node.</summary>
    public ChannelInfo CreateChannel(StreamId stream, PeerId producer, PeerId consumer, PeerEntry peer, Criteria criteria) =>
        new(Interlocked.Increment(ref _lastChannelGeneration), stream, producer, consumer, peer, TimeProvider, Scheduler, criteria);

    /// <summary>
    /// Returns whether enough channels match for a stream to be online. A predicate that threw is logged and treated as not met, so user
    /// code cannot crash the loop that changed the channels.
    /// </summary>
    public bool IsMet(ChannelCounter condition, string stream)
    {
        if (condition.Error is { } error && LogLimiter.ShouldLog(nameof(IsMet), out _))
            StreamsLog.ConditionFailed(Logger, stream, error);
        return condition.IsMet;
    }
}
