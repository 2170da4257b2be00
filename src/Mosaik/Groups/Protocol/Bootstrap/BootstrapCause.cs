namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>
/// Why a member may or may not bootstrap (create) its group. The table in docs/protocol/definitions.md#bootstrapping has a row for each value,
/// in the order in which the rules apply.
/// </summary>
internal enum BootstrapCause
{
    /// <summary>The group has a voter set, the member is a learner, or nothing keeps a group without a quorum from starting.</summary>
    NotNeeded,

    Suspended,

    /// <summary>The node refuses a peer for its release, and that peer may run the group.</summary>
    UnsupportedPeer,
    ExistsElsewhere,

    /// <summary>The members' data from the time without a quorum differs, as another member has found, or is being merged.</summary>
    AwaitsMerge,

    /// <summary>Data from the time without a quorum exists, and this member cannot convert it now.</summary>
    AwaitsConversion,

    /// <summary>This member has the latest data from the time without a quorum, but lacks writes that another member has.</summary>
    SourcesDiffer,

    Converts,

    /// <summary>The backup has not been checked, cannot be used, or is restored by another voter.</summary>
    AwaitsBackup,

    RestoresBackup,

    /// <summary>This node seals the source of the group's migration, and converts its state.</summary>
    Migrates,
    OutsideCluster,

    /// <summary>The option <c>AllowBootstrap</c> is false.</summary>
    NotAllowed,

    /// <summary>The member has lost its log, because the journal was corrupted or another history replaced it.</summary>
    LostData,

    /// <summary>The group has no quorum, and discovery may still find other members.</summary>
    AwaitsDiscovery,

    TooFewVoters,

    /// <summary>A peer is reading its data directory, or is bootstrapping a variant with fewer voters.</summary>
    PeerIsBusy,

    /// <summary>Enough voters for two bootstraps are known, so all of them must agree, but some are not connected.</summary>
    VotersUnreachable,

    AwaitsAnchorQuorum,
    AwaitsConfiguredPeers,

    /// <summary>The member may bootstrap the group, but its node is creating many groups, which take turns.</summary>
    AwaitsTurn,

    AllowedWithAllVoters,
    Allowed,
}
