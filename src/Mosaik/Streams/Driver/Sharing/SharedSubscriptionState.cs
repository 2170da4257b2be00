using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>One producer's view of a shared subscription, for the status.</summary>
/// <param name="Name">The subscription's name.</param>
/// <param name="Key">The key's property, an empty string for the message itself, or null without a key.</param>
/// <param name="Members">The members, oldest first.</param>
/// <param name="UnfinishedCount">The messages that no member has acknowledged yet.</param>
/// <param name="OldestAge">The age of the oldest unfinished message, or null if there is none.</param>
/// <param name="RedeliveredCount">The messages that were delivered again after a member had failed.</param>
/// <param name="AbandonedCount">The messages that were given up.</param>
/// <param name="TimeSinceAbandoned">The time since a message was last given up, or null if none was.</param>
internal sealed record SharedSubscriptionState(
    string Name, string? Key, IReadOnlyList<SharedMemberState> Members, int UnfinishedCount, TimeSpan? OldestAge, long RedeliveredCount,
    long AbandonedCount, TimeSpan? TimeSinceAbandoned);

/// <summary>One producer's view of a member of a shared subscription.</summary>
/// <param name="Id">The member's node.</param>
/// <param name="Role">What the member does.</param>
/// <param name="FinishedCount">The messages that the member has acknowledged on its current link.</param>
/// <param name="UnfinishedCount">The unfinished messages that are assigned to the member.</param>
/// <param name="BlocksWriters">Whether the member has delayed the writes for most of the last 10 s.</param>
internal sealed record SharedMemberState(PeerId Id, MemberRole Role, long FinishedCount, int UnfinishedCount, bool BlocksWriters);
