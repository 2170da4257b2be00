namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The optional capabilities and facts that a peer announces in its handshake.</summary>
[Flags]
internal enum BondTraits
{
    None = 0,

    /// <summary>The peer supports bootstrapping with more than n voters, by the rules of <see cref="Voting.BootstrapQuorum"/>.</summary>
    SupportsBootstrapQuorum = 1,

    /// <summary>The peer has a disk. In Majority, it acknowledges only durable entries and restarts as the same member.</summary>
    Durable = 2,

    /// <summary>The peer had seen no term, in this run or an earlier one.</summary>
    New = 4,

    /// <summary>The peer is new, and starts an <see cref="Voting.EarlyElection"/> if it can.</summary>
    Eager = 8,

    /// <summary>The connection has a coalesced heartbeat (pulse), which can replace Raft heartbeats and their responses.</summary>
    Pulsed = 16,

    /// <summary>The peer announces its departure and, as a leader, releases leaving members.</summary>
    AnnouncesDeparture = 32,
}
