using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>A packet whose frames are written but not yet encrypted, so that it can still be padded.</summary>
internal struct PendingPacket
{
    public EncryptionLevelState LevelState;

    /// <summary>The packet's offset in its datagram.</summary>
    public int Start;

    public PacketHeaderLayout Layout;

    public ulong Number;

    /// <summary>Bytes of frames, padding included.</summary>
    public int PayloadLength;

    public bool IsAckEliciting;

    /// <summary>Whether the packet has PADDING and therefore counts as in flight (RFC 9002 §2).</summary>
    public bool IsPadded;

    /// <summary>The frame records for loss recovery.</summary>
    public SentFrameList Frames;

    /// <summary>The packet's size after encryption.</summary>
    public readonly int SealedLength => Layout.HeaderLength + PayloadLength + PacketProtection.TagLength;
}
