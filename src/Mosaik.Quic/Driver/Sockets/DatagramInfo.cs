namespace Mosaik.Quic.Driver.Sockets;

/// <summary>The metadata of received datagrams, read from socket control messages.</summary>
internal ref struct DatagramInfo
{
    /// <summary>Length of each coalesced datagram; 0 if the bytes are one datagram.</summary>
    public int SegmentSize;

    /// <summary>The ECN bits.</summary>
    public Ecn Ecn;

    /// <summary>The local address, 4 or 16 bytes; empty if the OS did not report it.</summary>
    public ReadOnlySpan<byte> LocalAddress;
}
