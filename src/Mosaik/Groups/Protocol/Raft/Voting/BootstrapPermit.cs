namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Controls whether a voter may bootstrap a group that has no voter set yet. <see cref="Bootstrap.BootstrapCore"/> chooses the value.
/// </summary>
internal enum BootstrapPermit
{
    /// <summary>
    /// The voter may bootstrap the group if the number of connected voters is within the limits of <see cref="BootstrapQuorum"/>.
    /// </summary>
    Bounded,

    /// <summary>
    /// All known voters are connected. The voter may bootstrap the group regardless of their number, but needs all of their votes.
    /// </summary>
    Unanimous,

    /// <summary>The voter does not campaign, but it may vote.</summary>
    Wait,

    /// <summary>
    /// This voter must not help to start the group empty. It does not campaign while its log is empty, and does not vote for a candidate with
    /// an empty log. In Available mode, only the first restriction applies.
    /// </summary>
    Refuse,
}
