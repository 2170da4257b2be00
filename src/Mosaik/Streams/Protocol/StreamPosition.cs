using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The last block of a producer's handshake, which says where a subscription starts (docs/protocol/streams.md#messages). It also announces
/// that the producer reads <see cref="ConsumerHints"/> and <see cref="WaitReport"/>s.
/// </summary>
/// <param name="Session">A random number that identifies the producer until it closes.</param>
/// <param name="Count">The number of messages that the producer has accepted before this position.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamPosition(ulong Session, long Count)
{
    public const int Size = 21;

    private static ReadOnlySpan<byte> Marker => "from\x01"u8;

    /// <summary>Returns the position at the end of a handshake, or null if there is none.</summary>
    public static StreamPosition? Find(ReadOnlySpan<byte> extension) => extension.Length >= Size && extension[^Size..].StartsWith(Marker)
        ? new(BinaryPrimitives.ReadUInt64LittleEndian(extension[^16..]), BinaryPrimitives.ReadInt64LittleEndian(extension[^8..]))
        : null;

    public byte[] Encode()
    {
        var block = new byte[Size];
        Marker.CopyTo(block);
        BinaryPrimitives.WriteUInt64LittleEndian(block.AsSpan(^16), Session);
        BinaryPrimitives.WriteInt64LittleEndian(block.AsSpan(^8), Count);
        return block;
    }
}
