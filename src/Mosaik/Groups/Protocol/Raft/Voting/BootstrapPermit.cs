namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>What a voter may do while its log has no voter set. The driver derives it from what it knows of other nodes.</summary>
internal enum BootstrapPermit
{
    /// <summary>The voter may bootstrap the group among as many voters as <see cref="BootstrapQuorum"/> allows.</summary>
    Bounded,

    /// <summary>Every known voter is bonded, so the voter may bootstrap among any number if all of them vote for it.</summary>
    Unanimous,

    /// <summary>The voter does not campaign, but it may vote.</summary>
    Wait,

    /// <summary>Data exists elsewhere. The voter neither campaigns nor votes for an empty log.</summary>
    Refuse,
}
