using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The state of one path id: packet numbers, loss recovery, connection ids, addresses and MTU. A connection without multipath has only path
/// 0.
/// </summary>
/// <remarks>
/// With multipath, each path tracks its own health. A path is <em>validated</em> once its address has answered a challenge. A path is
/// marked as <em>suspect</em> when it may have failed, and stays suspect until the peer acknowledges a packet that was sent afterwards.
/// </remarks>
internal sealed class ConnectionPath(
    uint id, EncryptionLevelState applicationLevel, LossDetector loss, ConnectionIds ids, PathAddressManager addresses, PathMtuController mtu, DatagramBuilder builder)
{
    private ulong _firstPacketAfterSuspicion;     // the lowest packet number whose ACK clears the suspicion
    private (ulong Generation, ulong PacketNumber) _keyPhaseStart;

    /// <summary>The path id. The handshake uses path 0.</summary>
    public uint Id { get; } = id;

    public EncryptionLevelState ApplicationLevel { get; } = applicationLevel;

    public LossDetector Loss { get; } = loss;

    public ConnectionIds Ids { get; } = ids;

    /// <summary>The path's addresses, which can change through migration (RFC 9000 §9).</summary>
    public PathAddressManager Addresses { get; } = addresses;

    public PathMtuController Mtu { get; } = mtu;

    public DatagramBuilder Builder { get; } = builder;

    /// <summary>Whether the peer's address has been validated at least once.</summary>
    public bool IsValidated { get; set; } = id == 0;

    /// <summary>When the path became suspect; null if it is not suspect.</summary>
    public TimeSpan? SuspectSince { get; private set; }

    public bool IsHealthy => IsValidated && SuspectSince is null;

    public TimeSpan LastReceivedAt { get; set; }

    /// <summary>When the path last received a packet or scheduled a keep-alive PING.</summary>
    public TimeSpan IdleSince { get; set; }

    public bool IsPingDue { get; set; }

    /// <summary>Whether the peer has issued a connection id for this path.</summary>
    public bool CanSend => !Ids.Remote.Current.IsEmpty;

    public void MarkSuspect(TimeSpan now)
    {
        SuspectSince ??= now;
        _firstPacketAfterSuspicion = ApplicationLevel.Space.NextPacketNumber;
    }

    /// <summary>Handles an ACK frame whose largest packet number is <paramref name="largestAcknowledged"/>.</summary>
    public void OnAcknowledged(ulong largestAcknowledged, OneRttKeys keys)
    {
        if (largestAcknowledged >= _firstPacketAfterSuspicion)
            SuspectSince = null;
        // After a key update, detect when the peer acknowledges a packet that used the new keys. The send path does not record the first
        // such packet, to stay fast. Use the next packet number instead: all packets from that number on use the new keys.
        if (_keyPhaseStart.Generation != keys.WriteGeneration)
            _keyPhaseStart = (keys.WriteGeneration, ApplicationLevel.Space.NextPacketNumber);
        else if (largestAcknowledged >= _keyPhaseStart.PacketNumber)
            keys.OnWritePhaseAcknowledged();
    }
}
