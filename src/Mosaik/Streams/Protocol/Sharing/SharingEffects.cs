using Mosaik.Networking;
using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>Why a producer has given up a message of a shared subscription.</summary>
internal enum AbandonCause
{
    /// <summary>The member's handler has thrown in each attempt, or the member cannot read the message.</summary>
    Skipped,

    /// <summary>The message has been delivered <see cref="SharingCore.MaxDeliveries"/> times, and its member has failed each time.</summary>
    TooManyDeliveries,

    /// <summary>The subscription has no member, and is retired or may not delay the writes.</summary>
    NoMember,

    /// <summary>The member lags, and the producer's policy is <see cref="LagPolicy.Skip"/>.</summary>
    Lagging,

    /// <summary>The subscription's new filter does not select the message.</summary>
    RuleChanged,

    /// <summary>The producer has closed.</summary>
    Closed,
}

/// <summary>The work that a <see cref="SharingCore"/> leaves to its driver, which empties the lists after each call.</summary>
internal sealed class SharingEffects
{
    /// <summary>The members whose idle writers have something to send.</summary>
    public List<SharedMember> Woken { get; } = [];

    /// <summary>The members that the core has removed, with the codes for their links.</summary>
    public List<(SharedMember Member, CloseCode Code)> Closed { get; } = [];

    /// <summary>The messages that were given up. The driver must release each frame.</summary>
    public List<(SharedFrame Frame, AbandonCause Cause)> Abandoned { get; } = [];
}
