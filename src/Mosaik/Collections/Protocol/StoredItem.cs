using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Decoding;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// An element or key-value entry of a collection, in the encoding that commands and snapshots use. It consists of length-prefixed parts,
/// such as a key in canonical form followed by a value exactly as it was written.
/// </summary>
/// <remarks>The bytes are immutable. The base class caches the decoded key and value if decoding them allocates.</remarks>
internal abstract class StoredItem : DecodedSlots
{
    /// <summary>The size of a buffer with which <see cref="GetPart"/> does not allocate.</summary>
    public const int BufferBytes = SharedValue.BufferBytes;

    private const int VarintContinuationBit = 0x80;

    /// <summary>All parts, with their length prefixes.</summary>
    public abstract ReadOnlySpan<byte> Bytes { get; }

    public virtual ReadOnlySpan<byte> KeyBytes => GetPart(0);

    /// <summary>Compares items by their key bytes, which breaks ties between keys with the same hash.</summary>
    public static int CompareKeys(StoredItem left, StoredItem right) => left.KeyBytes.SequenceCompareTo(right.KeyBytes);

    /// <summary>Whether two items have the same bytes, or both are null.</summary>
    public static bool AreEqual(StoredItem? left, StoredItem? right) =>
        ReferenceEquals(left, right) || (left is not null && right is not null && left.Bytes.SequenceEqual(right.Bytes));

    /// <summary>Returns a part without its length prefix.</summary>
    /// <param name="index">The position of the part.</param>
    /// <param name="buffer">Receives the part if the item has compressed it. Without enough room, the method allocates an array.</param>
    public virtual ReadOnlySpan<byte> GetPart(int index, Span<byte> buffer = default) => FindPart(Bytes, index);

    /// <summary>Decodes a new copy of a part. Returns false if the bytes cannot be decoded as the codec's type.</summary>
    [SkipLocalsInit]
    public bool TryDecodePart<T>(int index, ValueCodec<T> codec, [MaybeNullWhen(false)] out T value) =>
        codec.TryDecode(GetPart(index, stackalloc byte[BufferBytes]), out value);

    protected static ReadOnlySpan<byte> FindPart(ReadOnlySpan<byte> remainingBytes, int index)
    {
        while (true)
        {
            int length = remainingBytes[0];
            var start = 1;
            if (length >= VarintContinuationBit)
                length = ReadLength(remainingBytes, out start);
            if (index-- == 0)
                return remainingBytes.Slice(start, length);
            remainingBytes = remainingBytes[(start + length)..];
        }
    }

    private static int ReadLength(ReadOnlySpan<byte> bytes, out int end)
    {
        var reader = new PostcardReader(bytes);
        _ = reader.TryReadUInt32(out var length); // validated when the item was created
        end = reader.Position;
        return (int)length;
    }
}

/// <summary>An item whose bytes are in an array, which may be shared with the command that wrote the item.</summary>
internal class ArrayItem(ArraySegment<byte> bytes) : StoredItem
{
    public sealed override ReadOnlySpan<byte> Bytes => bytes;
}
