using System.Buffers.Binary;
using Mosaik.Quic.Crypto;

namespace Mosaik.Bench.Floors;

/// <summary>
/// Performs only the cryptographic work of a 1200-byte QUIC packet: one AES-128-GCM call, and one AES block for header protection. It uses
/// the same cipher implementations as Mosaik does on this machine.
/// </summary>
internal sealed class PacketCipher : IDisposable
{
    private const int PacketNumberOffset = 9;
    private const int PacketNumberLength = 4;
    private const int HeaderLength = PacketNumberOffset + PacketNumberLength;

    /// <summary>The application payload of one datagram, in bytes.</summary>
    public const int PayloadLength = NativeUdp.DatagramSize - HeaderLength - Aead.TagLength - 7;

    private readonly Aead _aead = Aead.Create(CipherSuite.Aes128GcmSha256, new byte[16]);
    private readonly HeaderProtection _headers = HeaderProtection.Create(CipherSuite.Aes128GcmSha256, new byte[16]);
    private readonly byte[] _mask = new byte[HeaderProtection.MaskLength];
    private readonly byte[] _nonce = new byte[Aead.NonceLength];

    public void Seal(Span<byte> packet, uint number)
    {
        packet[0] = 0x43;
        BinaryPrimitives.WriteUInt32BigEndian(packet[PacketNumberOffset..], number);
        BinaryPrimitives.WriteUInt32BigEndian(_nonce.AsSpan(8), number);
        _aead.Seal(_nonce, packet[HeaderLength..^Aead.TagLength], packet[^Aead.TagLength..], packet[..HeaderLength]);
        Mask(packet);
    }

    public void Open(Span<byte> packet)
    {
        Mask(packet);
        packet.Slice(PacketNumberOffset, PacketNumberLength).CopyTo(_nonce.AsSpan(8));
        if (!_aead.TryOpen(_nonce, packet[HeaderLength..^Aead.TagLength], packet[^Aead.TagLength..], packet[..HeaderLength]))
            throw new InvalidDataException("A packet failed to decrypt.");
    }

    public void Dispose()
    {
        _aead.Dispose();
        _headers.Dispose();
    }

    private void Mask(Span<byte> packet)
    {
        _headers.ComputeMask(packet.Slice(PacketNumberOffset + 4, HeaderProtection.SampleLength), _mask);
        packet[0] ^= (byte)(_mask[0] & 0x1F);
        for (var i = 0; i < PacketNumberLength; i++)
            packet[PacketNumberOffset + i] ^= _mask[i + 1];
    }
}
