using Mosaik.Networking;

namespace Mosaik.Discovery.Gossip;

/// <summary>
/// Options for the gossip protocol that propagates announcements. The protocol uses HyParView for membership and PlumTree for broadcast.
/// The options are validated when the node starts. All nodes of a network should use the same values, and must use the same
/// <see cref="MaxMessageSize"/>.
/// </summary>
public sealed record GossipOptions
{
    /// <summary>The smallest allowed value of <see cref="MaxMessageSize"/>.</summary>
    public const int MinMaxMessageSize = 512;

    private const int MaxMessageSizeUpperBound = 1024 * 1024;

    /// <summary>
    /// The maximum number of directly connected gossip neighbors (HyParView's active view). The default is 5.
    /// </summary>
    public int ActiveViewCapacity { get; init; } = 5;

    /// <summary>
    /// The maximum number of peers kept as replacements for failed neighbors (HyParView's passive view). The default is
    /// 30.
    /// </summary>
    public int PassiveViewCapacity { get; init; } = 30;

    /// <summary>The number of hops for which a node's join request is forwarded. The default is 6.</summary>
    public int ActiveRandomWalkLength { get; init; } = 6;

    /// <summary>
    /// A node that receives a forwarded join request with exactly this many hops left adds the joining node to its passive view. The
    /// default is 3.
    /// </summary>
    public int PassiveRandomWalkLength { get; init; } = 3;

    /// <summary>
    /// The number of hops for which a shuffle request is forwarded. Shuffles refresh the passive views. The default is
    /// 6.
    /// </summary>
    public int ShuffleRandomWalkLength { get; init; } = 6;

    /// <summary>The number of peers from the active view that a shuffle request includes. The default is 3.</summary>
    public int ShuffleActiveCount { get; init; } = 3;

    /// <summary>The number of peers from the passive view that a shuffle request includes. The default is 4.</summary>
    public int ShufflePassiveCount { get; init; } = 4;

    /// <summary>The interval between shuffles. The default is 60 seconds.</summary>
    public TimeSpan ShuffleInterval { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>
    /// How long to wait for a peer from the passive view to accept a neighbor request, including the time to connect. The effective timeout
    /// is this value plus three round-trip times. The default is 500 ms.
    /// </summary>
    public TimeSpan NeighborRequestTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How long to wait for a payload that a neighbor has advertised (IHave) before requesting it (Graft). The effective timeout is this
    /// value plus four round-trip times to the slowest neighbor. The default is 80 ms.
    /// </summary>
    public TimeSpan GraftTimeout1 { get; init; } = TimeSpan.FromMilliseconds(80);

    /// <summary>
    /// How long to wait for a payload that was requested from one neighbor before requesting it from another. The effective timeout is this
    /// value plus 1.1 round-trip times to the first neighbor. The default is 40 ms.
    /// </summary>
    public TimeSpan GraftTimeout2 { get; init; } = TimeSpan.FromMilliseconds(40);

    /// <summary>
    /// How long payload advertisements (IHave) are batched when traffic is low. If a batch was sent within the last
    /// <see cref="DispatchInterval"/>, the next batch also waits for that interval to elapse. The default is 5 ms.
    /// </summary>
    public TimeSpan DispatchTimeout { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The minimum interval between batches of payload advertisements (IHave). Higher message rates produce larger
    /// batches. The default is 100 ms.
    /// </summary>
    public TimeSpan DispatchInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long payloads and advertisements for one neighbor are batched after a send, so that they share packets. The
    /// first message after an idle period and all membership messages are sent immediately. The default is 10 ms.
    /// </summary>
    public TimeSpan SendInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>The broadcast tree switches to an alternative path if that path is at least this many hops shorter. The default is 7.</summary>
    public int OptimizationThreshold { get; init; } = 7;

    /// <summary>How long payloads are cached for peers that request them. The default is 30 seconds.</summary>
    public TimeSpan MessageCacheRetention { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long message ids are retained to detect duplicates. The default is 90 seconds.</summary>
    public TimeSpan MessageIdRetention { get; init; } = TimeSpan.FromSeconds(90);

    /// <summary>The interval at which expired payloads and message ids are removed. The default is 1 second.</summary>
    public TimeSpan CacheSweepInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The size limit of a gossip message in bytes, from 512 to 1 MiB. Sent messages must be smaller than the limit,
    /// and received messages may equal it. It must be the same on all nodes of a network. The default is 4096.
    /// </summary>
    public int MaxMessageSize { get; init; } = 4096;

    /// <summary>The maximum number of messages queued for sending on one connection. The default is 64.</summary>
    public int SendQueueCapacity { get; init; } = 64;

    /// <summary>
    /// The maximum number of calls queued for the gossip event loop. Further calls wait. The default is 64.
    /// </summary>
    public int CommandQueueCapacity { get; init; } = 64;

    /// <summary>
    /// The maximum number of received messages queued for the gossip event loop. Reading from connections pauses while
    /// the queue is full. The default is 1024.
    /// </summary>
    public int InboundQueueCapacity { get; init; } = 1024;

    /// <summary>
    /// The maximum number of events queued for one subscriber. If the queue is full, the oldest events are dropped and the subscriber is
    /// told how many it missed. The default is 2048.
    /// </summary>
    public int SubscriberQueueCapacity { get; init; } = 2048;

    private const string NamePrefix = nameof(GossipOptions) + ".";

    /// <summary>For simulations: makes the node's gossip behavior and peer entry match those of a Rust node.</summary>
    internal bool EmulatesRust { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid.</exception>
    internal void Validate()
    {
        OptionCheck.RequireInRange(ActiveViewCapacity, 1, 256, NamePrefix + nameof(ActiveViewCapacity));
        OptionCheck.RequireInRange(PassiveViewCapacity, 1, 4096, NamePrefix + nameof(PassiveViewCapacity));
        OptionCheck.RequireInRange(ActiveRandomWalkLength, 0, 1000, NamePrefix + nameof(ActiveRandomWalkLength));
        OptionCheck.RequireInRange(PassiveRandomWalkLength, 0, 1000, NamePrefix + nameof(PassiveRandomWalkLength));
        OptionCheck.RequireInRange(ShuffleRandomWalkLength, 0, 1000, NamePrefix + nameof(ShuffleRandomWalkLength));
        OptionCheck.RequireInRange(ShuffleActiveCount, 0, 15, NamePrefix + nameof(ShuffleActiveCount));
        OptionCheck.RequireInRange(ShufflePassiveCount, 0, 16, NamePrefix + nameof(ShufflePassiveCount));
        OptionCheck.RequirePositiveUpToDays(1, ShuffleInterval, NamePrefix + nameof(ShuffleInterval));
        OptionCheck.RequirePositiveUpToDays(1, NeighborRequestTimeout, NamePrefix + nameof(NeighborRequestTimeout));
        OptionCheck.RequirePositiveUpToDays(1, GraftTimeout1, NamePrefix + nameof(GraftTimeout1));
        OptionCheck.RequirePositiveUpToDays(1, GraftTimeout2, NamePrefix + nameof(GraftTimeout2));
        OptionCheck.RequirePositiveUpToDays(1, DispatchTimeout, NamePrefix + nameof(DispatchTimeout));
        OptionCheck.RequirePositiveUpToDays(1, DispatchInterval, NamePrefix + nameof(DispatchInterval));
        OptionCheck.RequirePositiveUpToDays(1, SendInterval, NamePrefix + nameof(SendInterval));
        OptionCheck.RequireInRange(OptimizationThreshold, 1, ushort.MaxValue, NamePrefix + nameof(OptimizationThreshold));
        OptionCheck.RequirePositiveUpToDays(1, MessageCacheRetention, NamePrefix + nameof(MessageCacheRetention));
        OptionCheck.RequirePositiveUpToDays(1, MessageIdRetention, NamePrefix + nameof(MessageIdRetention));
        OptionCheck.RequirePositiveUpToDays(1, CacheSweepInterval, NamePrefix + nameof(CacheSweepInterval));
        OptionCheck.RequireInRange(MaxMessageSize, MinMaxMessageSize, MaxMessageSizeUpperBound, NamePrefix + nameof(MaxMessageSize));
        OptionCheck.RequireInRange(SendQueueCapacity, 8, 65_536, NamePrefix + nameof(SendQueueCapacity));
        OptionCheck.RequireInRange(CommandQueueCapacity, 1, 65_536, NamePrefix + nameof(CommandQueueCapacity));
        OptionCheck.RequireInRange(InboundQueueCapacity, 1, 65_536, NamePrefix + nameof(InboundQueueCapacity));
        OptionCheck.RequireInRange(SubscriberQueueCapacity, 1, 1_048_576, NamePrefix + nameof(SubscriberQueueCapacity));
    }
}
