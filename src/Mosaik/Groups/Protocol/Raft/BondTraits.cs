namespace Mosaik.Groups.Protocol.Raft;

/// <summary>What a peer has said of itself in its handshake that not all say.</summary>
[Flags]
internal enum BondTraits
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>It founds by <see cref="Voting.BootstrapQuorum"/>.</summary>
    FoundsAmongMany = 1,

    /// <summary>It has a disk. In Majority what it answers for is there, and it comes back as the same member.</summary>
    Durable = 2,

    /// <summary>It had seen no term, in this run or before.</summary>
    New = 4,

    /// <summary>It is new, and takes a <see cref="Voting.EarlyElection"/> if it can.</summary>
    Eager = 8,

    /// <summary>The bond's connection has a pulse, which stands in for heartbeats and their answers.</summary>
    Pulsed = 16,

    /// <summary>It announces its departure, and as a leader it releases members that leave.</summary>
    AnnouncesDeparture = 32,
}
