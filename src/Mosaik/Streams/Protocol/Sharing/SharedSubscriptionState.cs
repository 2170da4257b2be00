using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>One producer's view of a shared subscription, for the status.</summary>
/// <param name="Stream">The stream.</param>
/// <param name="Name">The subscription's name.</param>
/// <param name="Members">The members, oldest first.</param>
/// <param name="UnfinishedCount">The messages that no member has acknowledged yet.</param>
/// <param name="OldestAge">The age of the oldest unfinished message, or zero if there is none.</param>
/// <param name="RedeliveredCount">The messages that were delivered again after a member had failed.</param>
/// <param name="AbandonedCount">The messages that were given up.</param>
internal sealed record SharedSubscriptionState(
    StreamId Stream, string Name, IReadOnlyList<SharedMemberState> Members, long UnfinishedCount, TimeSpan OldestAge, long RedeliveredCount, long AbandonedCount)
{
    /// <summary>The cause of the latest loss, and the time since then. Only the producer's own node knows it.</summary>
    public (AbandonCause Cause, TimeSpan Age)? LastLoss { get; init; }

    /// <summary>The member that has the oldest unfinished message. Only the producer's own node knows it.</summary>
    public PeerId? OldestMember { get; init; }

    /// <summary>What has delayed the writes for most of the last 10 s, as a noun phrase. Only the producer's own node knows it.</summary>
    public string? Blocker { get; init; }

    /// <summary>The failures that delay the messages. Only the producer's own node knows them.</summary>
    public SharingTrouble? Trouble { get; init; }

    /// <summary>Whether the subscription gives up each new message for lack of members. Only the producer's own node knows it.</summary>
    public bool IsRetired { get; init; }

    /// <summary>The messages that the subscription has ever accepted. Only the producer's own node knows it.</summary>
    public long AcceptedCount { get; init; }
}

/// <summary>One producer's view of a member of a shared subscription.</summary>
/// <param name="Id">The member's node.</param>
/// <param name="Role">What the member does.</param>
/// <param name="FinishedCount">The messages that the member has acknowledged since the members last changed.</param>
/// <param name="UnfinishedCount">The unfinished messages that are assigned to the member.</param>
internal sealed record SharedMemberState(PeerId Id, MemberRole Role, long FinishedCount, long UnfinishedCount);
