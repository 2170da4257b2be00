namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>The failure detector's verdict on a peer.</summary>
internal enum PeerHealth
{
    /// <summary>The peer has sent or acknowledged bytes recently, or has not had the time to answer a probe yet.</summary>
    Responsive,

    /// <summary>Bulk data is moving to or from the peer, so a reply may be queued behind it.</summary>
    Transferring,

    /// <summary>The peer does not acknowledge probes. It has crashed, is paused or is partitioned.</summary>
    Suspected,

    /// <summary>No broadcast has a connection to the peer.</summary>
    Disconnected,
}
