namespace Mosaik.Diagnostics;

/// <summary>What a node remembers of its past. The numbers are told to others (docs/protocol/figures.md#events).</summary>
internal enum HappeningKind : byte
{
    /// <summary>The peer has started and was found.</summary>
    Joined = 1,

    /// <summary>The peer said goodbye; the number is 1 if it had only just joined.</summary>
    Left = 2,

    /// <summary>The peer was not heard of for so long that it is no longer listed.</summary>
    Forgotten = 3,

    /// <summary>The peer does not answer; the number is the reason.</summary>
    Silent = 4,

    /// <summary>The peer answers again.</summary>
    Back = 5,

    /// <summary>The peer is reached through the relay that the text names.</summary>
    Relayed = 6,

    /// <summary>The peer is reached directly, at the address that the text names.</summary>
    Direct = 7,

    /// <summary>The peer leads the group; the other one did before.</summary>
    NewLeader = 8,

    /// <summary>Too few voters of the group are there; the text says how many.</summary>
    NoQuorum = 9,

    /// <summary>So many committed entries of the group were taken back, because the peer leads with others.</summary>
    TakenBack = 10,

    /// <summary>The peer is no voter of the group any more.</summary>
    VoterRemoved = 11,

    /// <summary>The group has ended on this node; the number is 0 for a failure of the program, or 1 more than the problem of its storage.</summary>
    GroupEnded = 12,

    /// <summary>The peer misses datums of the stream.</summary>
    TooSlow = 13,

    /// <summary>Datums of the stream from the peer are not what this node's type accepts.</summary>
    Undecodable = 14,

    /// <summary>The clock of the peer differs by what the text says.</summary>
    ClocksDiffer = 15,

    /// <summary>The peer, which this node was told to contact, belongs to another network.</summary>
    OtherNetwork = 16,

    /// <summary>Another process, at the address that the text names, has this node's identity.</summary>
    IdentityShared = 17,

    /// <summary>That process is gone.</summary>
    IdentityFree = 18,
}
