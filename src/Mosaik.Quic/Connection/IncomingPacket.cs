using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>The packet that is being received. Each step of receiving fills in what it has found out.</summary>
internal ref struct IncomingPacket(TimeSpan now, NumberedPath on, in PathAddress path, Ecn ecn, Span<byte> datagram, int datagramLength)
{
    /// <summary>When it is handled.</summary>
    public readonly TimeSpan Now = now;

    /// <summary>The path for which its destination id was issued.</summary>
    public readonly NumberedPath On = on;

    /// <summary>Where it came from, and to which of our addresses.</summary>
    public readonly PathAddress Path = path;

    /// <summary>The mark of its datagram.</summary>
    public readonly Ecn Ecn = ecn;

    /// <summary>The bytes that <see cref="Header"/> points into.</summary>
    public readonly Span<byte> Datagram = datagram;

    /// <summary>Bytes of the datagram as it arrived. Of a packet that has waited for its keys only the packet was kept.</summary>
    public readonly int DatagramLength = datagramLength;

    /// <summary>Whether a client got it from an address at which it does not know its server: it is opened, but not read.</summary>
    public bool IsFromElsewhere;

    /// <summary>What can be read without keys.</summary>
    public PacketHeader Header;

    /// <summary>Which keys protect it.</summary>
    public EncryptionLevel Level;

    /// <summary>Where its number counts: follows from level and path.</summary>
    public PacketSpace Space = on.Application.Space;

    /// <summary>Once it is opened: its number.</summary>
    public ulong Number;

    /// <summary>Once it is opened: how often the keys that protected it had been updated.</summary>
    public ulong KeyGeneration;

    /// <summary>Once it is opened: its frames.</summary>
    public ReadOnlySpan<byte> Payload;

    /// <summary>Once its frames are handled: whether it has to be acknowledged.</summary>
    public bool IsAckEliciting;

    /// <summary>Once its frames are handled: whether it only tries a path (RFC 9000 §9.1).</summary>
    public bool IsProbing;

    /// <summary>Its bytes, with header and tag.</summary>
    public readonly Span<byte> Bytes => Datagram[Header.Start..Header.End];

    /// <summary>Their number.</summary>
    public readonly int Size => Header.End - Header.Start;
}
