using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>Who is told what becomes of a group's bonds. All calls come in a turn of the group's loop.</summary>
internal interface IBondObserver
{
    /// <summary>What a handshake says of how far this node is.</summary>
    BondTraits Traits { get; }

    /// <summary>The voter count and zone that a handshake announces.</summary>
    MemberProfile Profile { get; }

    /// <summary>The history that a handshake announces; null in Available.</summary>
    HistoryClaim? History { get; }

    /// <summary>What the member has of its group.</summary>
    LocalProgress Progress { get; }

    /// <inheritdoc cref="RaftCore.IsResized"/>
    bool IsResized { get; }

    /// <summary>A bond was made; one with the same peer is replaced.</summary>
    void OnBondUp(BondConnection bond);

    /// <summary>A bond has ended.</summary>
    void OnBondDown(BondConnection bond);

    /// <summary>Whether this node's own tickets satisfy the group.</summary>
    void OnAuthorized(bool isAuthorized);

    /// <summary>Whether this node is alone only because members have no room for it.</summary>
    void OnShutOut(bool isShutOut);
}
