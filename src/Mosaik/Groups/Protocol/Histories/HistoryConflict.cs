using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Describes a split brain: the group has two independent logs (histories) that both contain writes. An operator has to choose which to
/// keep.
/// </summary>
/// <param name="OtherHistoryId">The id of the other history, or <see cref="GroupHistory.NoId"/> if it has no id.</param>
/// <param name="Peer">A connected member of the other history; null if there is none at present.</param>
/// <param name="IsFenced">Whether the local member has stopped serving.</param>
internal sealed record HistoryConflict(UniqueId OtherHistoryId, PeerId? Peer, bool IsFenced);

/// <summary>The decision that the local member must discard its history and adopt a peer's history.</summary>
/// <param name="Peer">A member of the winning history, or the local node if it discards its copy to load a backup.</param>
/// <param name="DiscardedHistoryId">The id of the discarded history, or <see cref="GroupHistory.NoId"/> if it has no id.</param>
/// <param name="HasWrites">Whether the discarded history has writes.</param>
/// <param name="AwaitsData">
/// Whether the winning history has writes. If so, this node must wait for that data when it rejoins, instead of bootstrapping an empty
/// group.
/// </param>
internal sealed record HistoryDiscard(PeerId Peer, UniqueId DiscardedHistoryId, bool HasWrites, bool AwaitsData)
{
    /// <summary>What proves that the member has started from a stale copy of its directory, or null if the discard has another cause.</summary>
    public string? StaleCopyEvidence { get; init; }
}
