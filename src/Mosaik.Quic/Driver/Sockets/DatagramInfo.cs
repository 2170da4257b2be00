namespace Mosaik.Quic.Driver.Sockets;

/// <summary>The metadata of received datagrams, read from socket control messages.</summary>
internal ref struct DatagramInfo
{
    /// <summary>The length of each datagram if the OS coalesced several datagrams; 0 for a single datagram.</summary>
    public int SegmentSize;

    public Ecn Ecn;

    /// <summary>The local address, 4 or 16 bytes; empty if the OS did not report it.</summary>
    public ReadOnlySpan<byte> LocalAddress;
}
