using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Receives the events of a group's bonds, and supplies the local state for handshakes. All calls are made on the group's loop.
/// </summary>
internal interface IBondObserver
{
    /// <summary>The flags about this node's Raft state that a handshake announces.</summary>
    BondTraits Traits { get; }

    /// <summary>The voter count and zone that a handshake announces.</summary>
    MemberProfile Profile { get; }

    /// <summary>The history that a handshake announces; null in Available.</summary>
    HistoryClaim? History { get; }

    /// <summary>Whether the local member has bootstrapped and has log entries.</summary>
    LocalProgress Progress { get; }

    /// <inheritdoc cref="RaftCore.IsResized"/>
    bool IsResized { get; }

    /// <summary>Called when a bond is established. It replaces any bond with the same peer.</summary>
    void OnBondUp(BondConnection bond);

    void OnBondDown(BondConnection bond);

    /// <summary>Reports whether the group's validators accept this node's tickets.</summary>
    void OnAuthorized(bool isAuthorized);

    /// <summary>Reports whether this node is suspended, or is alone only because members are at their connection limit.</summary>
    void OnExcluded(bool isExcluded);
}
