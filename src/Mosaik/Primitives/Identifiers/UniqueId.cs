using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json.Serialization;
using Mosaik.Postcard;
using Mosaik.Quic;

namespace Mosaik.Primitives;

/// <summary>
/// An opaque 32-byte identifier, usually the BLAKE3 hash of a string. The typed ids, such as <see cref="StreamId"/>,
/// are based on it. Rust mosaik calls it <i>Digest</i>.
/// </summary>
/// <remarks>
/// Ids are ordered lexicographically by their unsigned bytes. The wire format is 32 raw bytes without a length prefix.
/// The JSON format is exactly 64 hexadecimal characters; other JSON strings are rejected, not hashed.
/// </remarks>
[JsonConverter(typeof(IdentifierJsonConverter<UniqueId>))]
[PostcardConverter(typeof(IdentifierPostcardConverter<UniqueId>))]
public readonly partial record struct UniqueId : IEquatable<UniqueId>, IComparable<UniqueId>, ISpanFormattable, IUtf8SpanFormattable,
    ISpanParsable<UniqueId>, IIdentifier<UniqueId>
{
    /// <summary>The size of every identifier in bytes.</summary>
    public const int Length = Bytes32.Length;

    private readonly Bytes32 _bytes;

    internal UniqueId(ReadOnlySpan<byte> bytes) => _bytes = new Bytes32(bytes);

    /// <summary>The id whose 32 bytes are all zero. It equals <c>default</c>.</summary>
    public static UniqueId Zero => default;

    /// <summary>
    /// Creates an id from a string. A string of exactly 64 hexadecimal digits (in any case) is decoded, and any other
    /// string is hashed as UTF-8. The string is not trimmed or normalized.
    /// </summary>
    /// <param name="text">Any string, including the empty string.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId From(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return From(text.AsSpan());
    }

    /// <inheritdoc cref="From(string)"/>
    public static UniqueId From(ReadOnlySpan<char> text)
    {
        Span<byte> raw = stackalloc byte[Length];
        if (IdText.TryParseHex(text, raw))
            return new UniqueId(raw);
        var size = Encoding.UTF8.GetByteCount(text);
        byte[]? rented = null;
        var utf8 = size <= 256 ? stackalloc byte[size] : (rented = ArrayPool<byte>.Shared.Rent(size)).AsSpan(0, size);
        Encoding.UTF8.GetBytes(text, utf8);
        var id = Hash(utf8);
        if (rented is not null)
            ArrayPool<byte>.Shared.Return(rented);
        return id;
    }

    /// <summary>
    /// Creates an id from bytes that represent a string. Exactly 64 ASCII hexadecimal digits are decoded, and any other
    /// input is hashed. A raw 32-byte value is therefore <b>hashed</b>; use <see cref="FromRaw"/> to use the bytes
    /// unchanged.
    /// </summary>
    /// <param name="bytes">The bytes.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId From(ReadOnlySpan<byte> bytes)
    {
        Span<byte> raw = stackalloc byte[Length];
        return IdText.TryParseHex(bytes, raw) ? new UniqueId(raw) : Hash(bytes);
    }

    /// <summary>Creates an id from its 32 raw bytes, without hashing them.</summary>
    /// <param name="bytes">32 bytes.</param>
    /// <returns>The identifier.</returns>
    /// <exception cref="ArgumentException">The length is not 32.</exception>
    public static UniqueId FromRaw(ReadOnlySpan<byte> bytes) => TryFromRaw(bytes, out var id)
        ? id
        : throw new ArgumentException($"An identifier must be {Length} bytes long, not {bytes.Length}.", nameof(bytes));

    /// <summary>Tries to create an id from its 32 raw bytes, without hashing them.</summary>
    /// <param name="bytes">The bytes.</param>
    /// <param name="id">The identifier.</param>
    /// <returns>True if the input is exactly 32 bytes long.</returns>
    public static bool TryFromRaw(ReadOnlySpan<byte> bytes, out UniqueId id)
    {
        id = bytes.Length == Length ? new UniqueId(bytes) : default;
        return bytes.Length == Length;
    }

    /// <summary>
    /// Computes the BLAKE3 hash of the bytes. Unlike <see cref="From(ReadOnlySpan{byte})"/>, it never decodes
    /// hexadecimal input.
    /// </summary>
    /// <param name="bytes">The bytes.</param>
    /// <returns>The hash.</returns>
    public static UniqueId Hash(ReadOnlySpan<byte> bytes) => Hash(bytes, default);

    /// <summary>
    /// Computes the BLAKE3 hash of the concatenated UTF-8 strings. No separator is added, so ("ab", "c") and ("a",
    /// "bc") give the same id.
    /// </summary>
    /// <param name="parts">The parts.</param>
    /// <returns>The hash.</returns>
    public static UniqueId FromParts(params ReadOnlySpan<string> parts)
    {
        var hasher = new Blake3Hasher();
        foreach (var part in parts)
            hasher.Append(part);
        return FromHasher(hasher);
    }

    /// <summary>Computes the BLAKE3 hash of the concatenated parts. No separator is added.</summary>
    /// <param name="parts">The parts.</param>
    /// <returns>The hash.</returns>
    public static UniqueId FromParts(params ReadOnlySpan<ReadOnlyMemory<byte>> parts)
    {
        var hasher = new Blake3Hasher();
        foreach (var part in parts)
            hasher.Append(part.Span);
        return FromHasher(hasher);
    }

    /// <summary>Creates an id from 32 random bytes.</summary>
    /// <param name="source">The source of randomness.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId Random(RandomSource source)
    {
        ArgumentNullException.ThrowIfNull(source);
        Span<byte> raw = stackalloc byte[Length];
        source.Fill(raw);
        return new UniqueId(raw);
    }

    /// <summary>Creates an id from the result of an incremental hash computation.</summary>
    /// <param name="hasher">The hasher, which is reset for reuse.</param>
    /// <returns>The hash.</returns>
    internal static UniqueId FromHasher(Blake3Hasher hasher)
    {
        ArgumentNullException.ThrowIfNull(hasher);
        Span<byte> raw = stackalloc byte[Length];
        hasher.Finish(raw);
        return new UniqueId(raw);
    }

    /// <summary>
    /// Derives an id by computing the BLAKE3 hash of this id followed by <paramref name="info"/>. This is not BLAKE3's
    /// key derivation mode.
    /// </summary>
    /// <param name="info">Arbitrary bytes, such as a UTF-8 string, another id or a little-endian integer.</param>
    /// <returns>The derived identifier.</returns>
    public UniqueId Derive(ReadOnlySpan<byte> info) => Hash(_bytes.AsSpan(), info);

    /// <summary>
    /// Derives an id by computing the BLAKE3 hash of this id followed by the UTF-8 bytes of <paramref name="info"/>.
    /// Hexadecimal strings are not decoded.
    /// </summary>
    /// <param name="info">The string.</param>
    /// <returns>The derived identifier.</returns>
    public UniqueId Derive(string info)
    {
        ArgumentNullException.ThrowIfNull(info);
        return Derive(Encoding.UTF8.GetBytes(info));
    }

    /// <summary>Derives an id by computing the BLAKE3 hash of this id followed by another id.</summary>
    /// <param name="info">The other id.</param>
    /// <returns>The derived identifier.</returns>
    public UniqueId Derive(UniqueId info) => Derive(info.AsSpan());

    /// <summary>Computes the BLAKE3 hash of this id's 32 bytes.</summary>
    /// <returns>The hash.</returns>
    public UniqueId Hashed() => Hash(_bytes.AsSpan());

    /// <summary>Returns the id's 32 bytes without copying them.</summary>
    /// <returns>A span over this value.</returns>
    [UnscopedRef]
    public ReadOnlySpan<byte> AsSpan() => _bytes.AsSpan();

    /// <summary>Returns a copy of the id's 32 bytes.</summary>
    /// <returns>A new array.</returns>
    public byte[] ToByteArray() => _bytes.AsSpan().ToArray();

    /// <summary>Copies the 32 bytes.</summary>
    /// <param name="destination">At least 32 bytes.</param>
    public void CopyTo(Span<byte> destination) => _bytes.AsSpan().CopyTo(destination);

    /// <inheritdoc/>
    public bool Equals(UniqueId other) => _bytes.Equals(other._bytes);

    /// <inheritdoc/>
    public override int GetHashCode() => _bytes.GetHashCode();

    /// <summary>Compares two ids lexicographically by their unsigned bytes.</summary>
    /// <param name="other">The other id.</param>
    /// <returns>Negative, zero or positive.</returns>
    public int CompareTo(UniqueId other) => _bytes.CompareBytes(other._bytes);

    /// <summary>Returns the id as 64 lowercase hexadecimal characters.</summary>
    /// <returns>The full id.</returns>
    public override string ToString() => ToString(null, null);

    /// <summary>
    /// Formats the id. <c>null</c>, <c>""</c> and <c>"G"</c> give all 64 hexadecimal characters, and <c>"S"</c> gives
    /// the first 10.
    /// </summary>
    /// <param name="format">The format.</param>
    /// <param name="formatProvider">Ignored.</param>
    /// <returns>The string.</returns>
    public string ToString(string? format, IFormatProvider? formatProvider) => IdText.ToString(_bytes.AsSpan(), format);

    /// <summary>
    /// Formats the id. <c>null</c>, <c>""</c> and <c>"G"</c> give all 64 hexadecimal characters, and <c>"S"</c> gives
    /// the first 10.
    /// </summary>
    /// <param name="format">The format.</param>
    /// <returns>The string.</returns>
    public string ToString(string? format) => IdText.ToString(_bytes.AsSpan(), format);

    /// <summary>Returns the first and last bytes of the id in hexadecimal, with the middle omitted.</summary>
    /// <param name="length">
    /// The number of bytes to show, half (rounded down) from each end. With 32 or more, the whole id is shown.
    /// </param>
    /// <returns>The abbreviated id, such as <c>e039..d811</c>.</returns>
    public string ToAbbreviatedString(int length) => IdText.Abbreviate(_bytes.AsSpan(), length);

    /// <inheritdoc/>
    public bool TryFormat(
        Span<char> destination, out int charsWritten, ReadOnlySpan<char> format, IFormatProvider? provider) =>
        IdText.TryFormat(_bytes.AsSpan(), destination, out charsWritten, format);

    /// <inheritdoc/>
    public bool TryFormat(
        Span<byte> utf8Destination, out int bytesWritten, ReadOnlySpan<char> format, IFormatProvider? provider) =>
        IdText.TryFormat(_bytes.AsSpan(), utf8Destination, out bytesWritten, format);

    /// <summary>Creates an id from a string. This is equivalent to <see cref="From(string)"/>.</summary>
    /// <param name="s">The string.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId Parse(string s) => From(s);

    /// <summary>Creates an id from a string. This is equivalent to <see cref="From(string)"/>.</summary>
    /// <param name="s">The string.</param>
    /// <param name="provider">Ignored.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId Parse(string s, IFormatProvider? provider) => From(s);

    /// <summary>Creates an id from a string. This is equivalent to <see cref="From(string)"/>.</summary>
    /// <param name="s">The string.</param>
    /// <param name="provider">Ignored.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId Parse(ReadOnlySpan<char> s, IFormatProvider? provider) => From(s);

    /// <summary>Creates an id from a string like <see cref="From(string)"/>. It fails only for <c>null</c>.</summary>
    /// <param name="s">The string.</param>
    /// <param name="provider">Ignored.</param>
    /// <param name="result">The identifier.</param>
    /// <returns>True unless <paramref name="s"/> is null.</returns>
    public static bool TryParse([NotNullWhen(true)] string? s, IFormatProvider? provider, out UniqueId result)
    {
        result = s is null ? default : From(s);
        return s is not null;
    }

    /// <summary>Creates an id from a string like <see cref="From(string)"/>. It always succeeds.</summary>
    /// <param name="s">The string.</param>
    /// <param name="provider">Ignored.</param>
    /// <param name="result">The identifier.</param>
    /// <returns>True.</returns>
    public static bool TryParse(ReadOnlySpan<char> s, IFormatProvider? provider, out UniqueId result)
    {
        result = From(s);
        return true;
    }

    private static UniqueId Hash(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        Span<byte> raw = stackalloc byte[Length];
        Blake3Hasher.Hash(first, second, raw);
        return new UniqueId(raw);
    }
}
