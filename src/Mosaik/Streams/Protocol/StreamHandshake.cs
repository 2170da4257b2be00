using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The first message of either side: network id ‖ stream id, 64 raw bytes, perhaps followed by an extension: the
/// consumer's criteria, the producer's confirmation of them (<see cref="CriteriaCodec"/>). Bytes after the known fields
/// are ignored.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamHandshake(NetworkId Network, StreamId Stream)
{
    /// <summary>Encoded size without an extension.</summary>
    public const int Size = 2 * UniqueId.Length;

    /// <summary>
    /// Ends the producer's message: it keeps datums for a consumer that does not read, and slows down where it was told to.
    /// Without it (Rust) the consumer had better go on reading.
    /// </summary>
    public static ReadOnlySpan<byte> KeepsMark => "keep\x01"u8;

    /// <summary>
    /// Behind <see cref="KeepsMark"/>: the producer reads empty frames, by which a slow consumer says that its application
    /// takes datums all the same.
    /// </summary>
    public static ReadOnlySpan<byte> HearsMark => "took\x01"u8;

    /// <summary>Ends the message of a broadcast's listener: it accepts skipped numbers, so it need not be sent what is for other nodes.</summary>
    public static ReadOnlySpan<byte> AddressedMark => "addr\x01"u8;

    /// <summary>Writes the 64 bytes.</summary>
    public byte[] Encode() => Encode(Network, Stream, []);

    /// <summary>Writes the 64 bytes and an extension.</summary>
    public static byte[] Encode(NetworkId network, StreamId stream, ReadOnlySpan<byte> extension)
    {
        var bytes = new byte[Size + extension.Length];
        ((UniqueId)network).AsSpan().CopyTo(bytes);
        ((UniqueId)stream).AsSpan().CopyTo(bytes.AsSpan(UniqueId.Length));
        extension.CopyTo(bytes.AsSpan(Size));
        return bytes;
    }

    /// <summary>Takes a mark from the front of an extension, if it is there.</summary>
    public static bool TryTake(ref ReadOnlySpan<byte> extension, ReadOnlySpan<byte> mark)
    {
        if (!extension.StartsWith(mark))
            return false;
        extension = extension[mark.Length..];
        return true;
    }

    /// <summary>Reads a handshake; false when it is shorter than its two ids.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> payload, out StreamHandshake handshake)
    {
        if (payload.Length < Size)
        {
            handshake = default;
            return false;
        }

        handshake = new StreamHandshake(
            (NetworkId)UniqueId.FromRaw(payload[..UniqueId.Length]),
            (StreamId)UniqueId.FromRaw(payload[UniqueId.Length..Size]));
        return true;
    }
}
