using System.Runtime.InteropServices;

namespace Mosaik.Quic.Recovery;

/// <summary>
/// The kinds of sent frames. RFC 9000 §13.3 defines how the loss of each is handled.
/// </summary>
/// <remarks>
/// The fields of <see cref="SentFrame"/> depend on the kind. Fields that are not listed are zero.
/// <list type="table">
/// <item><term><see cref="Ack"/></term><description>Id = path, Offset = largest packet number acknowledged by the
/// frame.</description></item>
/// <item><term><see cref="Crypto"/></term><description>Offset, Length; the level is that of the packet's
/// space.</description></item>
/// <item><term><see cref="Stream"/></term><description>Id = stream, Offset, Length, Fin.</description></item>
/// <item><term><see cref="MaxData"/>, <see cref="DataBlocked"/></term><description>Offset = the
/// limit.</description></item>
/// <item><term><see cref="MaxStreamData"/>, <see cref="StreamDataBlocked"/></term><description>Id = stream, Offset =
/// the limit.</description></item>
/// <item><term><see cref="MaxStreams"/>, <see cref="StreamsBlocked"/></term><description>Id = 0 bidirectional, 1
/// unidirectional; Offset = the limit.</description></item>
/// <item><term><see cref="ResetStream"/>, <see cref="StopSending"/></term><description>Id = stream, Offset = error
/// code.</description></item>
/// <item><term><see cref="NewConnectionId"/>, <see cref="RetireConnectionId"/>, <see cref="ObservedAddress"/></term><description>Id = sequence
/// number, Offset = path.</description></item>
/// <item><term><see cref="PathChallenge"/>, <see cref="PathResponse"/></term><description>Offset = the eight
/// bytes of data.</description></item>
/// <item><term><see cref="MtuProbe"/></term><description>a PING that fills a datagram; Id = path, Length = its
/// size.</description></item>
/// <item><term><see cref="PathAbandon"/>, <see cref="PathStatus"/>, <see cref="MaxPathId"/></term><description>Id = path, Offset = the
/// sequence number of a status.</description></item>
/// <item><term><see cref="AddAddress"/>, <see cref="RemoveAddress"/>, <see cref="ReachOut"/></term><description>Id = the
/// sequence number of the address.</description></item>
/// <item><term><see cref="HandshakeDone"/>, <see cref="NewToken"/>, <see cref="Datagram"/>,
/// <see cref="Ping"/></term><description>No fields.</description></item>
/// </list>
/// PADDING and CONNECTION_CLOSE are never recorded.
/// </remarks>
internal enum SentFrameKind : byte
{
    Ack,
    Crypto,
    Stream,
    MaxData,
    MaxStreamData,
    MaxStreams,
    ResetStream,
    StopSending,
    DataBlocked,
    StreamDataBlocked,
    StreamsBlocked,
    NewConnectionId,
    RetireConnectionId,
    HandshakeDone,
    PathChallenge,
    PathResponse,
    NewToken,
    Ping,
    MtuProbe,
    Datagram,
    ObservedAddress,
    PathAbandon,
    PathStatus,
    MaxPathId,
    AddAddress,
    RemoveAddress,
    ReachOut,
}

/// <summary>
/// The metadata needed to handle a sent frame's acknowledgement or loss. The payload stays in the component that sent it (such as a send
/// buffer), so a record never owns memory.
/// </summary>
[StructLayout(LayoutKind.Auto)]   // 24 bytes instead of 32
internal readonly record struct SentFrame(SentFrameKind Kind, ulong Id, ulong Offset, int Length, bool Fin)
{
    /// <summary>Creates a record without a length or FIN flag.</summary>
    public SentFrame(SentFrameKind kind, ulong id = 0, ulong offset = 0) : this(kind, id, offset, 0, false) { }
}
