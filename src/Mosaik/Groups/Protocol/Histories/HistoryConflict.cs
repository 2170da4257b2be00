using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>A second history of a group. Both histories have writes, so an operator has to choose one.</summary>
/// <param name="Rival">The id of the other history, or <see cref="GroupHistory.Unnamed"/>.</param>
/// <param name="Peer">A connected member of the other history; null if there is none at present.</param>
/// <param name="IsFenced">Whether the local member has stopped serving.</param>
internal sealed record HistoryConflict(UniqueId Rival, PeerId? Peer, bool IsFenced);

/// <summary>The decision that a member discards its history and joins that of a peer.</summary>
/// <param name="Peer">A member of the history that remains.</param>
/// <param name="History">The id of the discarded history, or <see cref="GroupHistory.Unnamed"/>.</param>
/// <param name="HasWrites">Whether the discarded history has writes.</param>
/// <param name="AwaitsData">Whether the remaining history has writes, so that the next member must not bootstrap an empty group.</param>
internal sealed record HistoryYield(PeerId Peer, UniqueId History, bool HasWrites, bool AwaitsData);
