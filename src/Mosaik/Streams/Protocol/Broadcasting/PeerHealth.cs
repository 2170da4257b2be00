namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>The failure detector's verdict on a peer.</summary>
internal enum PeerHealth
{
    /// <summary>The peer has recently sent or acknowledged data, or a probe has not timed out yet.</summary>
    Responsive,

    /// <summary>Bulk data is being transferred to or from the peer, so a response may be queued behind that data.</summary>
    Transferring,

    /// <summary>The peer does not acknowledge probes. It has crashed, is paused or is partitioned.</summary>
    Suspected,

    /// <summary>No broadcast has a connection to the peer.</summary>
    Disconnected,
}
