namespace Mosaik.Quic.Connection;

/// <summary>Counters of a connection; plain fields, written by the connection alone.</summary>
internal sealed class ConnectionStatistics
{
    public ulong BytesReceived;

    public ulong BytesSent;

    /// <summary>Packets decrypted and processed.</summary>
    public ulong PacketsReceived;

    public ulong PacketsSent;

    public ulong DuplicatePackets;

    /// <summary>Packets whose authentication failed.</summary>
    public ulong DecryptionFailures;

    /// <summary>Peer address changes that the connection followed.</summary>
    public ulong Migrations;
}
