using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Receives events from a group's bonds (its connections to other members), and supplies the local state to announce in handshakes. All
/// calls are made on the group's event loop.
/// </summary>
internal interface IBondObserver
{
    /// <summary>Flags that describe this node's Raft state.</summary>
    BondTraits Traits { get; }

    /// <summary>This member's settings, such as the desired voter count and the zone.</summary>
    MemberProfile Profile { get; }

    /// <summary>Identifies the bootstrap, restore or recovery that started this member's log. Null with <c>Safety.Available</c>.</summary>
    HistoryClaim? History { get; }

    /// <summary>Whether the local member has bootstrapped and has log entries.</summary>
    LocalProgress Progress { get; }

    /// <inheritdoc cref="RaftCore.Leader"/>
    PeerId? Leader { get; }

    /// <summary>Called when a bond is established. The new bond replaces any existing bond with the same peer.</summary>
    void OnBondUp(BondConnection bond);

    void OnBondDown(BondConnection bond);

    /// <summary>Reports whether the group's validators accept this node's tickets (credentials).</summary>
    void OnAuthorizationChanged(bool isAuthorized);

    /// <summary>
    /// Reports whether this node is excluded from the group: it is either suspended, or has no bonds only because the other members have
    /// reached their connection limits.
    /// </summary>
    void OnExclusionChanged(bool isExcluded);
}
