namespace Mosaik.Diagnostics;

/// <summary>
/// The kind of a <see cref="NodeEvent"/>. The values are part of the wire format (docs/protocol/figures.md#events). The member names cannot
/// change, because <c>mosaik events --json</c> prints them in its <c>kind</c> field.
/// </summary>
internal enum NodeEventKind : byte
{
    /// <summary>The peer has started and was discovered.</summary>
    Joined = 1,

    /// <summary>The peer left gracefully. <c>Number</c> is 1 if the peer left shortly after joining, as CLI commands do.</summary>
    Left = 2,

    /// <summary>The peer's entry expired and was removed from the catalog.</summary>
    Forgotten = 3,

    /// <summary>The peer stopped responding. <c>Number</c> is the <c>OutageReason</c>.</summary>
    Silent = 4,

    /// <summary>A previously unresponsive peer is responding again.</summary>
    Back = 5,

    /// <summary>The peer is reached through the relay in <c>Text</c>.</summary>
    Relayed = 6,

    /// <summary>The peer is reached directly, at the address in <c>Text</c>.</summary>
    Direct = 7,

    /// <summary>The peer became the group's leader. <c>OtherPeer</c> is the previous leader.</summary>
    NewLeader = 8,

    /// <summary>The group lost its quorum. <c>Text</c> has the voter counts.</summary>
    NoQuorum = 9,

    /// <summary>
    /// Committed entries were rolled back because they conflict with the leader's log. <c>Peer</c> is the leader, and <c>Number</c> is the
    /// number of entries.
    /// </summary>
    TakenBack = 10,

    /// <summary>The peer is no longer a voter of the group.</summary>
    VoterRemoved = 11,

    /// <summary>
    /// The group stopped on this node. <c>Number</c> is 0 for an application failure, <see cref="NodeEvent.OutOfMemory"/>, or the
    /// <c>StorageProblem</c> plus 1.
    /// </summary>
    GroupEnded = 12,

    /// <summary>The peer is too slow and misses messages of the stream.</summary>
    TooSlow = 13,

    /// <summary>This node cannot deserialize the peer's messages on the stream.</summary>
    Undecodable = 14,

    /// <summary>The peer's clock is skewed by the amount in <c>Text</c>.</summary>
    ClocksDiffer = 15,

    /// <summary>The peer, which is a configured seed node, belongs to another network.</summary>
    OtherNetwork = 16,

    /// <summary>Another process, at the address in <c>Text</c>, uses this node's identity.</summary>
    IdentityShared = 17,

    /// <summary>The conflict reported by <see cref="IdentityShared"/> has been resolved.</summary>
    IdentityFree = 18,

    /// <summary>
    /// The reporting node's clock differs from the clocks of a quorum by the amount in <c>Text</c>, and is ignored. <c>Peer</c> is the
    /// reporting node.
    /// </summary>
    ClockIgnored = 19,

    /// <summary>
    /// The group's replicated clock is ahead of real time and cannot be set back yet. <c>Text</c> has the reason, and <c>Number</c> is 1 if
    /// the clock will return without help.
    /// </summary>
    TimeAhead = 20,

    /// <summary>Resolves <see cref="TimeAhead"/> if the event has a <c>Subject</c>, and otherwise <see cref="ClockIgnored"/>.</summary>
    ClockCorrected = 21,
}
