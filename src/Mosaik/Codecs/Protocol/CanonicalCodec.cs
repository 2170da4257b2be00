using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol.Rust;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Validates and canonicalizes the postcard encoding of a key, priority or value, so that replicas can compare the encoded bytes.
/// </summary>
/// <param name="bitWidth">The bit width of an integer type, <see cref="ByteArrayWidth"/> for a byte array, or 0 for any other type.</param>
internal abstract class CanonicalCodec(int bitWidth)
{
    /// <summary>The bit width that denotes a length-prefixed byte array.</summary>
    protected const int ByteArrayWidth = -1;

    private const int MaxVarintLength = 10;
    private const byte ContinuationBit = 0x80;

    /// <summary>
    /// A fast check for integers and byte arrays. False is inconclusive: call <see cref="TryCanonicalize"/> then. The method is non-generic
    /// so that it runs as optimized code immediately after process start.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public bool IsKnownCanonical(ReadOnlySpan<byte> bytes)
    {
        if (bitWidth == 0)
            return false;

        // Decode the leading varint, which is the integer itself or the length of the array.
        var length = 0;
        var number = 0UL;
        var currentByte = ContinuationBit;
        while (currentByte >= ContinuationBit)
        {
            if (length == bytes.Length)
                return false;
            currentByte = bytes[length];
            if (length == MaxVarintLength - 1 && currentByte > 1)
                return false; // more than 64 bits
            number |= (ulong)(currentByte & (ContinuationBit - 1)) << (7 * length++);
        }

        if (currentByte == 0 && length > 1)
            return false; // not the shortest form
        if (bitWidth == ByteArrayWidth)
            return number == (ulong)(bytes.Length - length);
        return length == bytes.Length && (bitWidth == 64 || number >> bitWidth == 0);
    }

    /// <summary>
    /// Converts a received key to its canonical form: shortest varints, and no trailing bytes. Replicas compare and sort encoded keys, so
    /// each key must have exactly one encoding.
    /// </summary>
    /// <param name="bytes">The bytes from a command or a snapshot.</param>
    /// <param name="canonical">The same bytes if they are already canonical, or else a canonical copy.</param>
    /// <returns>False if the bytes are not a valid value of the type.</returns>
    public abstract bool TryCanonicalize(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> canonical);

    /// <summary>
    /// Like <see cref="TryCanonicalize"/>, but for values: keeps trailing bytes, which may be fields from a newer application version. Returns
    /// a value unchanged if it is already canonical or cannot be decoded. .NET nodes write only canonical values, so all application versions
    /// get the same result for those values.
    /// </summary>
    public abstract ReadOnlySpan<byte> Normalize(ReadOnlySpan<byte> value);

    /// <summary>Whether a key fails to decode at an enum member, subclass or wide integer that another release may have added.</summary>
    public abstract bool IsFromOtherRelease(ReadOnlySpan<byte> key);

    /// <summary>Writes the bytes that Rust nodes hash to order the keys in a snapshot. Null if those bytes are unknown for this type.</summary>
    public abstract HashInputWriter? RustHashInput { get; }
}

/// <summary>Encodes and canonicalizes the values of one type in the postcard format.</summary>
internal sealed class CanonicalCodec<T>() : CanonicalCodec(GetBitWidth())
{
    public static CanonicalCodec<T> Instance { get; } = new();

    /// <summary>True for numbers, strings, byte arrays and ids. They always decode, because decoding them runs no application code.</summary>
    public static bool IsSimpleType { get; } = typeof(T).IsPrimitive || typeof(T) == typeof(string) || typeof(T) == typeof(byte[])
        || (typeof(T).IsValueType && typeof(T).Namespace == typeof(PeerId).Namespace);

    public PostcardConverter<T> Converter { get; } = PostcardSerializer.Default.GetConverter<T>();

    public override HashInputWriter? RustHashInput => RustHashInputs.Create<T>();

    public override bool TryCanonicalize(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> canonical)
    {
        canonical = bytes;
        if (typeof(T) == typeof(string))
        {
            // Validate without allocating the string.
            var reader = new PostcardReader(bytes, PostcardForm.Canonical);
            if (reader.TryReadUtf8(out _) && reader.IsAtEnd)
                return true;
        }
        else if (typeof(T) == typeof(byte[]))
        {
            // Validate without allocating the array.
            var reader = new PostcardReader(bytes, PostcardForm.Canonical);
            if (reader.TryReadBytes(out _) && reader.IsAtEnd)
                return true;
        }
        else if (Converter.TryDecode(bytes, out _, PostcardForm.Canonical).IsSuccess)
        {
            return true;
        }

        if (!Converter.TryDecode(bytes, out var value).IsSuccess)
            return false;
        try
        {
            canonical = Converter.Encode(in value!); // decoding succeeded
            return true;
        }
        catch (PostcardEncodeException)
        {
            return false;
        }
    }

    public override ReadOnlySpan<byte> Normalize(ReadOnlySpan<byte> value) =>
        Converter.TryDecode(value, out _) is { IsSuccess: true, Offset: var knownLength }
        && TryCanonicalize(value[..knownLength], out var canonical) && !canonical.SequenceEqual(value[..knownLength])
            ? (byte[])[.. canonical, .. value[knownLength..]]
            : value;

    public override bool IsFromOtherRelease(ReadOnlySpan<byte> key) =>
        !IsSimpleType && Converter.TryDecode(key, out _, PostcardForm.Canonical).Error is PostcardError.InvalidVariant or PostcardError.VarintRange;

    public T Decode(ReadOnlySpan<byte> bytes) => Converter.Decode(bytes);

    /// <exception cref="CollectionDecodingException">Only another release can decode the key.</exception>
    public T DecodeKey(ReadOnlySpan<byte> bytes, StoreId store)
    {
        try
        {
            return Converter.Decode(bytes);
        }
        catch (PostcardDecodeException error)
        {
            throw new CollectionDecodingException(store, typeof(T), error);
        }
    }

    /// <summary>
    /// Encodes a value and verifies that it can be decoded. Otherwise, a value that the type's constructor rejects would be unreadable on
    /// every node.
    /// </summary>
    public byte[] Encode(T value, int maxBytes = int.MaxValue)
    {
        var bytes = Converter.EncodeLimited(in value, maxBytes);
        if (!IsSimpleType)
            Decode(bytes);
        return bytes;
    }

    private static int GetBitWidth()
    {
        if (typeof(T) == typeof(ulong) || typeof(T) == typeof(long))
            return 64;
        if (typeof(T) == typeof(uint) || typeof(T) == typeof(int))
            return 32;
        if (typeof(T) == typeof(ushort) || typeof(T) == typeof(short))
            return 16;
        return typeof(T) == typeof(byte[]) ? ByteArrayWidth : 0;
    }
}
