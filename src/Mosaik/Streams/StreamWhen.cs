using Mosaik.Primitives;
using Mosaik.Streams.Driver;

namespace Mosaik.Streams;

/// <summary>
/// Provides awaitable conditions on a producer or consumer, as in <c>await producer.When.Subscribed().AtLeast(2)</c>.
/// </summary>
/// <remarks>
/// Each call returns a new condition, whose first wait completes immediately if the condition is already met.
/// </remarks>
public sealed class StreamWhen
{
    private readonly ChannelSet _channels;
    private readonly ConditionSource _online;

    internal StreamWhen(ChannelSet channels, ConditionSource online) => (_channels, _online) = (channels, online);

    /// <summary>Whether the producer or consumer is currently online.</summary>
    public bool IsOnline => _online.IsMet;

    /// <summary>
    /// Returns a condition that is met while the producer or consumer is online. Every wait completes immediately
    /// during that time. After the stream is closed, waits throw
    /// <see cref="System.Threading.Channels.ChannelClosedException"/>.
    /// </summary>
    public Condition Online() => _online.LevelTriggeredCondition;

    /// <summary>
    /// Returns a condition that is met while the producer or consumer is offline. It stays met after the stream is
    /// closed.
    /// </summary>
    public Condition Offline() => _online.LevelTriggeredCondition.Not();

    /// <summary>
    /// Returns a condition that signals each transition to online. The first wait completes immediately if the producer or consumer is
    /// online. Each later wait completes after another transition to online, even if the producer or consumer has since gone offline.
    /// </summary>
    public Condition CameOnline() => _online.Condition;

    /// <summary>
    /// Returns a condition that is met while at least one channel (subscription) is connected. Refine it with methods
    /// such as <see cref="ChannelCondition.AtLeast"/>.
    /// </summary>
    public ChannelCondition Subscribed() => new(_channels);

    /// <summary>Returns a condition that is met while no channel (subscription) is connected.</summary>
    public ChannelCondition Unsubscribed() => Subscribed().Not();
}
