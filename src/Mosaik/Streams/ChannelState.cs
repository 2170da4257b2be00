namespace Mosaik.Streams;

/// <summary>The state of a channel, which is one consumer's subscription to one producer.</summary>
public enum ChannelState
{
    /// <summary>The channel is connecting or reconnecting.</summary>
    Connecting = 0,

    /// <summary>The producer has confirmed the subscription, and messages are delivered.</summary>
    Connected = 1,

    /// <summary>The channel is permanently closed.</summary>
    Terminated = 2,
}
