using System.Net;

namespace Mosaik.Quic;

/// <summary>
/// One or more datagrams for one destination, stored contiguously. Each is <see cref="SegmentSize"/> bytes long, except
/// that the last may be shorter.
/// </summary>
/// <param name="payload">
/// The datagram bytes. The span must not be empty, and is valid only during the call that receives it.
/// </param>
/// <param name="segmentSize">The length of each datagram except the last.</param>
/// <param name="remote">The destination.</param>
/// <param name="ecn">The ECN marking for the datagrams.</param>
public readonly ref struct OutgoingDatagrams(ReadOnlySpan<byte> payload, int segmentSize, IPEndPoint remote, Ecn ecn)
{
    /// <summary>
    /// The datagram bytes. The span is never empty, and is valid only during the call that receives it.
    /// </summary>
    public ReadOnlySpan<byte> Payload { get; } = payload;

    /// <summary>The length of each datagram except the last, in bytes.</summary>
    public int SegmentSize { get; } = segmentSize;

    /// <summary>The destination address.</summary>
    public IPEndPoint Remote { get; } = remote;

    /// <summary>The ECN marking for the datagrams. A socket that does not support ECN sends them unmarked.</summary>
    public Ecn Ecn { get; } = ecn;

    /// <summary>
    /// The source address to send from, which is the local address that the peer contacted. Null lets the operating
    /// system choose. A socket that is bound to a single address can ignore this value.
    /// </summary>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>The number of datagrams.</summary>
    public int Count => (Payload.Length + SegmentSize - 1) / SegmentSize;
}
