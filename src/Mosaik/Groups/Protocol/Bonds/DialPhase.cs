namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>The state of this node's connection to another member.</summary>
internal enum DialPhase
{
    /// <summary>No dial is in flight or scheduled.</summary>
    Idle,

    /// <summary>The dial is delayed, so that the peer, which has the smaller id, can dial first.</summary>
    Delayed,

    Dialling,

    Bonded,

    /// <summary>A retry is scheduled after a failed dial or a lost connection.</summary>
    Backoff,
}
