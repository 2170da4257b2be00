namespace Mosaik.Networking.Protocol;

/// <summary>
/// The failure detector's verdict on a peer's process, from best to worst. The verdict is a hint for choosing peers. Any verdict can be
/// wrong, so safety must never depend on it.
/// </summary>
internal enum PeerState
{
    /// <summary>The peer has recently acknowledged or sent data, or a probe has not timed out yet.</summary>
    Answering,

    /// <summary>The peer does not acknowledge probes. Its host has failed, or the peer is paused or partitioned.</summary>
    Silent,

    /// <summary>The peer's host has reported that the peer's port is closed, and the peer has not acknowledged the probe that followed.</summary>
    Exited,
}
