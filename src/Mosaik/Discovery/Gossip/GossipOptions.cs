using Mosaik.Networking;

namespace Mosaik.Discovery.Gossip;

/// <summary>
/// How announcements spread: HyParView membership and PlumTree broadcast. Validated when the network starts.
/// <see cref="MaxMessageSize"/> must be equal on all nodes of a network; the others should be.
/// </summary>
public sealed record GossipOptions
{
    /// <summary>The smallest <see cref="MaxMessageSize"/>.</summary>
    public const int MinMaxMessageSize = 512;

    private const int LargestMaxMessageSize = 1024 * 1024;

    /// <summary>Direct neighbors of this node, at most.</summary>
    public int ActiveViewCapacity { get; init; } = 5;

    /// <summary>Peers kept in reserve, at most.</summary>
    public int PassiveViewCapacity { get; init; } = 30;

    /// <summary>Hops that the news of a newcomer travels.</summary>
    public int ActiveRandomWalkLength { get; init; } = 6;

    /// <summary>At how many hops before its end that news puts the newcomer in reserve.</summary>
    public int PassiveRandomWalkLength { get; init; } = 3;

    /// <summary>Hops that a shuffle travels.</summary>
    public int ShuffleRandomWalkLength { get; init; } = 6;

    /// <summary>Neighbors told in a shuffle.</summary>
    public int ShuffleActiveCount { get; init; } = 3;

    /// <summary>Peers in reserve told in a shuffle.</summary>
    public int ShufflePassiveCount { get; init; } = 4;

    /// <summary>Time between two shuffles.</summary>
    public TimeSpan ShuffleInterval { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>How long a peer in reserve may take to become a neighbor, dialling included; three round trips are added.</summary>
    public TimeSpan NeighborRequestTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>How long to wait for a payload after its first announcement; four times the longest round trip to a neighbor is added.</summary>
    public TimeSpan GraftTimeout1 { get; init; } = TimeSpan.FromMilliseconds(80);

    /// <summary>How long to wait for a payload after asking for it; a good round trip to who was asked is added.</summary>
    public TimeSpan GraftTimeout2 { get; init; } = TimeSpan.FromMilliseconds(40);

    /// <summary>How long announcements of payloads are gathered, if none left for <see cref="DispatchInterval"/>.</summary>
    public TimeSpan DispatchTimeout { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// Least time between two dispatches of announcements: where payloads come more often, each dispatch has many of them.
    /// </summary>
    public TimeSpan DispatchInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long payloads and announcements for one neighbor are gathered after some have left, so that many of them
    /// share packets. What comes after a pause leaves at once, and membership always does.
    /// </summary>
    public TimeSpan SendInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>By how many rounds a path must be shorter to replace another one.</summary>
    public int OptimizationThreshold { get; init; } = 7;

    /// <summary>How long payloads are kept for peers that miss them.</summary>
    public TimeSpan MessageCacheRetention { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long payloads are recognized as repetitions.</summary>
    public TimeSpan MessageIdRetention { get; init; } = TimeSpan.FromSeconds(90);

    /// <summary>Time between two looks at what has expired.</summary>
    public TimeSpan CacheSweepInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The frame limit in bytes: payloads are smaller when sent, and up to this size when received. It must be equal on
    /// all nodes of a network; 512 to 1 MiB.
    /// </summary>
    public int MaxMessageSize { get; init; } = 4096;

    /// <summary>Messages that wait for one connection.</summary>
    public int SendQueueCapacity { get; init; } = 64;

    /// <summary>Calls that wait for the loop; further ones wait for room.</summary>
    public int CommandQueueCapacity { get; init; } = 64;

    /// <summary>Received messages that wait for the loop; connections are not read further meanwhile.</summary>
    public int InboundQueueCapacity { get; init; } = 1024;

    /// <summary>Events that wait for one subscriber; beyond, the oldest are lost and it is told how many.</summary>
    public int SubscriberQueueCapacity { get; init; } = 2048;

    private const string Record = nameof(GossipOptions) + ".";

    /// <summary>For the simulation: the node behaves as one of Rust does, here and in its entry.</summary>
    internal bool IsPlain { get; init; }

    /// <summary>Refuses values that cannot work.</summary>
    /// <exception cref="MosaikConfigurationException">Names the property.</exception>
    internal void Validate()
    {
        OptionCheck.Within(ActiveViewCapacity, 1, 256, Record + nameof(ActiveViewCapacity));
        OptionCheck.Within(PassiveViewCapacity, 1, 4096, Record + nameof(PassiveViewCapacity));
        OptionCheck.Within(ActiveRandomWalkLength, 0, 1000, Record + nameof(ActiveRandomWalkLength));
        OptionCheck.Within(PassiveRandomWalkLength, 0, 1000, Record + nameof(PassiveRandomWalkLength));
        OptionCheck.Within(ShuffleRandomWalkLength, 0, 1000, Record + nameof(ShuffleRandomWalkLength));
        OptionCheck.Within(ShuffleActiveCount, 0, 15, Record + nameof(ShuffleActiveCount));
        OptionCheck.Within(ShufflePassiveCount, 0, 16, Record + nameof(ShufflePassiveCount));
        OptionCheck.PositiveUpTo(1, ShuffleInterval, Record + nameof(ShuffleInterval));
        OptionCheck.PositiveUpTo(1, NeighborRequestTimeout, Record + nameof(NeighborRequestTimeout));
        OptionCheck.PositiveUpTo(1, GraftTimeout1, Record + nameof(GraftTimeout1));
        OptionCheck.PositiveUpTo(1, GraftTimeout2, Record + nameof(GraftTimeout2));
        OptionCheck.PositiveUpTo(1, DispatchTimeout, Record + nameof(DispatchTimeout));
        OptionCheck.PositiveUpTo(1, DispatchInterval, Record + nameof(DispatchInterval));
        OptionCheck.PositiveUpTo(1, SendInterval, Record + nameof(SendInterval));
        OptionCheck.Within(OptimizationThreshold, 1, ushort.MaxValue, Record + nameof(OptimizationThreshold));
        OptionCheck.PositiveUpTo(1, MessageCacheRetention, Record + nameof(MessageCacheRetention));
        OptionCheck.PositiveUpTo(1, MessageIdRetention, Record + nameof(MessageIdRetention));
        OptionCheck.PositiveUpTo(1, CacheSweepInterval, Record + nameof(CacheSweepInterval));
        OptionCheck.Within(MaxMessageSize, MinMaxMessageSize, LargestMaxMessageSize, Record + nameof(MaxMessageSize));
        OptionCheck.Within(SendQueueCapacity, 8, 65_536, Record + nameof(SendQueueCapacity));
        OptionCheck.Within(CommandQueueCapacity, 1, 65_536, Record + nameof(CommandQueueCapacity));
        OptionCheck.Within(InboundQueueCapacity, 1, 65_536, Record + nameof(InboundQueueCapacity));
        OptionCheck.Within(SubscriberQueueCapacity, 1, 1_048_576, Record + nameof(SubscriberQueueCapacity));
    }
}
