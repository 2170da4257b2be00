using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>A received packet. Each processing step fills in more of its fields.</summary>
internal ref struct IncomingPacket(TimeSpan now, ConnectionPath arrivalPath, in PathAddress address, Ecn ecn, Span<byte> datagram, int datagramLength)
{
    public readonly TimeSpan Now = now;

    /// <summary>The path that the packet's destination connection id belongs to.</summary>
    public readonly ConnectionPath ArrivalPath = arrivalPath;

    /// <summary>The source and destination addresses.</summary>
    public readonly PathAddress Address = address;

    public readonly Ecn Ecn = ecn;

    /// <summary>The bytes that <see cref="Header"/> points into.</summary>
    public readonly Span<byte> Datagram = datagram;

    /// <summary>
    /// The length of the datagram as it was received. <see cref="Datagram"/> can be shorter if the packet was copied out of its datagram to
    /// wait for keys.
    /// </summary>
    public readonly int DatagramLength = datagramLength;

    /// <summary>
    /// Whether a client received the packet from an unknown server address. If so, the packet is decrypted but not processed, unless it is
    /// a multipath probe.
    /// </summary>
    public bool IsFromUnknownAddress;

    /// <summary>The header fields that can be read without removing header protection.</summary>
    public PacketHeader Header;

    public EncryptionLevel Level;

    /// <summary>The packet number space, determined by the level and the path.</summary>
    public PacketSpace Space = arrivalPath.ApplicationLevel.Space;

    /// <summary>The packet number. Set by decryption.</summary>
    public ulong Number;

    /// <summary>The key update generation that protected the packet. Set by decryption.</summary>
    public ulong KeyGeneration;

    /// <summary>The plaintext frames. Set by decryption.</summary>
    public ReadOnlySpan<byte> Payload;

    /// <summary>Whether the packet requires an ACK. Set by frame processing.</summary>
    public bool IsAckEliciting;

    /// <summary>Whether the packet contains only probing frames (RFC 9000 §9.1). Set by frame processing.</summary>
    public bool IsProbing;

    /// <summary>The whole packet, including header and tag.</summary>
    public readonly Span<byte> Bytes => Datagram[Header.Start..Header.End];

    public readonly int Size => Header.End - Header.Start;
}
