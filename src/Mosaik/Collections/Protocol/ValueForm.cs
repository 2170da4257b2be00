using System.Runtime.CompilerServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>Validates and canonicalizes the postcard encoding of a key, priority or value, so that members can compare its bytes.</summary>
/// <param name="bits">Of a whole number; <see cref="ByteArray"/>; 0 = any other type.</param>
internal abstract class ValueForm(int bits)
{
    /// <summary>In place of the bits of a number: a length, and so many bytes.</summary>
    protected const int ByteArray = -1;

    private const int LongestVarint = 10;
    private const byte More = 0x80;

    /// <summary>
    /// Whether bytes are those of a number or of a byte array as they have to be; false = <see cref="TryCanonicalize"/> has to tell. It is
    /// not generic, so that a process that has just started runs it optimized.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public bool IsCanonical(ReadOnlySpan<byte> bytes)
    {
        if (bits == 0)
            return false;
        var (length, number, part) = (0, 0UL, More);
        while (part >= More)
        {
            if (length == bytes.Length)
                return false;
            part = bytes[length];
            if (length == LongestVarint - 1 && part > 1)
                return false; // more than 64 bits
            number |= (ulong)(part & (More - 1)) << (7 * length++);
        }

        if (part == 0 && length > 1)
            return false; // not the shortest form
        return bits == ByteArray ? number == (ulong)(bytes.Length - length) : length == bytes.Length && (bits == 64 || number >> bits == 0);
    }

    /// <summary>
    /// A received key as every member keeps it: numbers in their shortest form, nothing behind the value. Members
    /// compare and order encodings, so one value must have one.
    /// </summary>
    /// <param name="bytes">What a command or a snapshot has.</param>
    /// <param name="canonical">The same bytes if they are canonical already, else new ones.</param>
    /// <returns>False when it is no value of the type.</returns>
    public abstract bool TryCanonicalize(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> canonical);

    /// <summary>
    /// A value with its known members in canonical form, followed by its other bytes. A value that is canonical already, or that this
    /// release cannot decode, is returned unchanged. So the result does not depend on the release for any value that .NET has written.
    /// </summary>
    public abstract ReadOnlySpan<byte> Normalize(ReadOnlySpan<byte> value);

    /// <summary>What Rust members hash of a value; null when that is not known.</summary>
    public abstract HashedBytes? InRust { get; }
}

/// <summary>Encodes and canonicalizes the values of one type in the postcard format.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
internal sealed class ValueForm<T>() : ValueForm(BitsOf())
{
    /// <summary>The form of a type.</summary>
    public static ValueForm<T> Instance { get; } = new();

    /// <summary>Whether everything that is written can be read: numbers, text, bytes and ids, which run no code of the user.</summary>
    public static bool IsPlain { get; } = typeof(T).IsPrimitive || typeof(T) == typeof(string) || typeof(T) == typeof(byte[])
        || (typeof(T).IsValueType && typeof(T).Namespace == typeof(PeerId).Namespace);

    /// <summary>Its converter.</summary>
    public PostcardConverter<T> Converter { get; } = PostcardSerializer.Default.GetConverter<T>();

    /// <inheritdoc/>
    public override HashedBytes? InRust => RustKeys.Of<T>();

    /// <inheritdoc/>
    public override bool TryCanonicalize(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> canonical)
    {
        canonical = bytes;
        if (typeof(T) == typeof(string))
        {
            // Checked without making the string.
            var reader = new PostcardReader(bytes, PostcardForm.Canonical);
            if (reader.TryReadUtf8(out _) && reader.IsAtEnd)
                return true;
        }
        else if (typeof(T) == typeof(byte[]))
        {
            // Likewise.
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

    /// <inheritdoc/>
    public override ReadOnlySpan<byte> Normalize(ReadOnlySpan<byte> value) =>
        Converter.TryDecode(value, out _) is { IsSuccess: true, Offset: var known }
        && TryCanonicalize(value[..known], out var canonical) && !canonical.SequenceEqual(value[..known])
            ? (byte[])[.. canonical, .. value[known..]]
            : value;

    /// <summary>The value of canonical bytes.</summary>
    public T Decode(ReadOnlySpan<byte> bytes) => Converter.Decode(bytes);

    /// <summary>The bytes of a value that can be read again: its constructor may refuse it, and then on every node.</summary>
    public byte[] Encode(T value)
    {
        var bytes = Converter.Encode(in value);
        if (!IsPlain)
            Decode(bytes);
        return bytes;
    }

    private static int BitsOf() =>
        typeof(T) == typeof(ulong) || typeof(T) == typeof(long) ? 64
        : typeof(T) == typeof(uint) || typeof(T) == typeof(int) ? 32
        : typeof(T) == typeof(ushort) || typeof(T) == typeof(short) ? 16
        : typeof(T) == typeof(byte[]) ? ByteArray
        : 0;
}
