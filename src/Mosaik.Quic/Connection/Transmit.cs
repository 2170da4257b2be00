using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection;

/// <summary>A batch to send: one or more datagrams with the same path and ECN mark, stored back to back in the caller's buffer.</summary>
/// <param name="Path">Where the datagrams go, and from which local address.</param>
/// <param name="Length">Bytes used in the buffer.</param>
/// <param name="SegmentSize">Size of every datagram but the last, which may be shorter. Equal to <see cref="Length"/>
/// for one datagram.</param>
/// <param name="Ecn">The ECN codepoint of the datagrams.</param>
internal readonly record struct Transmit(PathAddress Path, int Length, int SegmentSize, Ecn Ecn)
{
    /// <summary>The maximum number of datagrams in a batch.</summary>
    public const int MaxSegments = 32;

    public const int MaxBytes = 60_000;

    public int DatagramCount => SegmentSize == 0 ? 0 : (Length + SegmentSize - 1) / SegmentSize;
}
