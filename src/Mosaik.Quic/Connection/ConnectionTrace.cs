using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Connection;

internal enum PacketDropReason
{
    /// <summary>The header could not be read, the fixed bit was 0 or the version was not ours.</summary>
    HeaderInvalid,

    /// <summary>The connection id is unknown, or the first packet in the same datagram has a different id.</summary>
    ConnectionIdMismatch,

    /// <summary>The keys for this level are not available yet, and the packet could not be buffered.</summary>
    KeysUnavailable,

    /// <summary>The keys for this level have been discarded.</summary>
    KeysDiscarded,

    /// <summary>The authentication tag is wrong.</summary>
    AuthenticationFailed,

    /// <summary>The packet number was seen before.</summary>
    Duplicate,

    /// <summary>The connection does not currently accept packets from the source address.</summary>
    UnexpectedPath,

    /// <summary>The packet is a Retry or Version Negotiation packet that must be ignored.</summary>
    Unexpected,
}

/// <summary>
/// Receives a connection's qlog events (draft-ietf-quic-qlog-quic-events). Without a trace, each event costs one null check. All methods do
/// nothing by default. Overrides must not throw.
/// </summary>
internal abstract class ConnectionTrace
{
    /// <summary>connectivity:connection_started.</summary>
    public virtual void OnStarted(TimeSpan now, bool isClient, in PathAddress path) { }

    /// <summary>connectivity:connection_state_updated.</summary>
    public virtual void OnStateChanged(TimeSpan now, ConnectionState state, QuicCloseInfo? close) { }

    /// <summary>transport:packet_sent.</summary>
    public virtual void OnPacketSent(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, bool ackEliciting)
    { }

    /// <summary>transport:packet_received, with the decrypted payload.</summary>
    public virtual void OnPacketReceived(TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size,
        ReadOnlySpan<byte> payload)
    { }

    /// <summary>transport:packet_dropped.</summary>
    public virtual void OnPacketDropped(TimeSpan now, PacketDropReason reason, int size) { }

    /// <summary>recovery:packet_lost.</summary>
    public virtual void OnPacketsLost(TimeSpan now, EncryptionLevel level, int count) { }

    /// <summary>recovery:metrics_updated.</summary>
    public virtual void OnMetricsUpdated(
        TimeSpan now, TimeSpan smoothedRtt, long congestionWindow, long bytesInFlight)
    { }

    /// <summary>security:key_updated (generation above 0) and the installation of keys (generation 0).</summary>
    public virtual void OnKeyUpdated(TimeSpan now, EncryptionLevel level, bool write, ulong generation) { }

    /// <summary>security:key_discarded.</summary>
    public virtual void OnKeyDiscarded(TimeSpan now, EncryptionLevel level) { }

    /// <summary>connectivity:mtu_updated.</summary>
    public virtual void OnDatagramSizeChanged(TimeSpan now, int size) { }

    /// <summary>connectivity:path_assigned, or a change of the peer's address.</summary>
    public virtual void OnPathChanged(TimeSpan now, in PathAddress path, bool validated) { }
}
