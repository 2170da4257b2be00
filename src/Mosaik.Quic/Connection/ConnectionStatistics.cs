namespace Mosaik.Quic.Connection;

/// <summary>The counters of a connection. Only the connection writes these fields.</summary>
internal sealed class ConnectionStatistics
{
    public ulong BytesReceived;

    public ulong BytesSent;

    /// <summary>Packets decrypted and processed.</summary>
    public ulong PacketsReceived;

    public ulong PacketsSent;

    /// <summary>Sent packets that the peer has acknowledged.</summary>
    public ulong PacketsAcknowledged;

    /// <summary>Sent stream bytes that the peer has acknowledged.</summary>
    public ulong StreamBytesAcknowledged;

    public ulong DuplicatePackets;

    public ulong DecryptionFailures;

    /// <summary>The number of times that the connection switched to a new peer address.</summary>
    public ulong Migrations;
}
