using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using Mosaik.Postcard;
using Mosaik.Quic.Crypto;

namespace Mosaik.Primitives;

/// <summary>
/// Identifies a node by its 32-byte Ed25519 public key. The handshake of every connection authenticates this id.
/// </summary>
/// <remarks>
/// Unlike other ids, a peer id is not a hash, so it cannot be created from an arbitrary string. Every conversion checks
/// that the bytes are a point on the curve. A key of small order passes that check, but no signature is ever valid for
/// it.
/// </remarks>
[JsonConverter(typeof(IdentifierJsonConverter<PeerId>))]
[PostcardConverter(typeof(IdentifierPostcardConverter<PeerId>))]
public readonly partial record struct PeerId : IComparable<PeerId>, ISpanFormattable, IUtf8SpanFormattable, ISpanParsable<PeerId>,
    IIdentifier<PeerId>
{
    /// <summary>The size in bytes.</summary>
    public const int Length = Bytes32.Length;

    private readonly UniqueId _id;

    private PeerId(ReadOnlySpan<byte> bytes) => _id = new UniqueId(bytes);

    /// <summary>
    /// Creates a peer id from a raw public key. Validating the key takes tens of microseconds, unless it was used
    /// recently.
    /// </summary>
    /// <param name="bytes">32 bytes.</param>
    /// <returns>The peer id.</returns>
    /// <exception cref="ArgumentException">The bytes are not a valid Ed25519 public key of 32 bytes.</exception>
    public static PeerId FromRaw(ReadOnlySpan<byte> bytes) => TryFromRaw(bytes, out var id)
        ? id
        : throw new ArgumentException("A peer id must be a valid Ed25519 public key of 32 bytes.", nameof(bytes));

    /// <summary>Tries to create a peer id from a raw public key.</summary>
    /// <param name="bytes">The bytes.</param>
    /// <param name="id">The peer id.</param>
    /// <returns>True if the bytes are a valid Ed25519 public key of 32 bytes.</returns>
    public static bool TryFromRaw(ReadOnlySpan<byte> bytes, out PeerId id)
    {
        id = default;
        if (bytes.Length != Length)
            return false;
        if (!ValidatedKeyCache.Contains(bytes))
        {
            if (!Ed25519Strict.IsValidPoint(bytes))
                return false;
            ValidatedKeyCache.Add(bytes);
        }

        id = new PeerId(bytes);
        return true;
    }

    /// <summary>
    /// Creates a peer id without validating the public key. Use this only if a handshake or signature check will validate the key, or if
    /// the id is used only for lookups.
    /// </summary>
    internal static PeerId FromRawUnchecked(ReadOnlySpan<byte> bytes) => new(bytes);

    /// <inheritdoc cref="UniqueId.AsSpan"/>
    [UnscopedRef]
    public ReadOnlySpan<byte> AsSpan() => _id.AsSpan();

    /// <summary>Sets the name that this process shows for the node in log and error messages.</summary>
    internal void SetDisplayName(string name) => RecentNames.Assign(_id, name);

    /// <inheritdoc cref="Parse(string, IFormatProvider)"/>
    public static PeerId Parse(string s) => Parse(s, null);

    /// <summary>Parses a peer id from 64 lowercase hexadecimal characters, or 52 base32 characters in any case.</summary>
    /// <param name="s">The string.</param>
    /// <param name="provider">Ignored.</param>
    /// <returns>The peer id.</returns>
    /// <exception cref="FormatException">The string has another format, or is not a valid Ed25519 public key.</exception>
    public static PeerId Parse(string s, IFormatProvider? provider)
    {
        ArgumentNullException.ThrowIfNull(s);
        return Parse(s.AsSpan(), provider);
    }

    /// <inheritdoc cref="Parse(string, IFormatProvider)"/>
    public static PeerId Parse(ReadOnlySpan<char> s, IFormatProvider? provider) => TryParse(s, provider, out var id)
        ? id
        : throw new FormatException(
            "A peer id must be a valid Ed25519 public key, written as 64 lowercase hexadecimal or 52 base32 characters.");

    /// <inheritdoc cref="TryParse(ReadOnlySpan{char}, IFormatProvider, out PeerId)"/>
    public static bool TryParse([NotNullWhen(true)] string? s, out PeerId result) => TryParse(s.AsSpan(), null, out result);

    /// <inheritdoc cref="TryParse(ReadOnlySpan{char}, IFormatProvider, out PeerId)"/>
    public static bool TryParse([NotNullWhen(true)] string? s, IFormatProvider? provider, out PeerId result) =>
        TryParse(s.AsSpan(), provider, out result);

    /// <summary>
    /// Tries to parse a peer id from 64 lowercase hexadecimal characters, or 52 base32 characters in any case.
    /// </summary>
    /// <param name="s">The string.</param>
    /// <param name="provider">Ignored.</param>
    /// <param name="result">The peer id.</param>
    /// <returns>True if the string is a valid Ed25519 public key in one of these formats.</returns>
    public static bool TryParse(ReadOnlySpan<char> s, IFormatProvider? provider, out PeerId result)
    {
        Span<byte> raw = stackalloc byte[Length];
        var isParsed = s.Length == Length * 2 ? IdText.TryParseHex(s, raw, lowerOnly: true) : Base32.TryDecode(s, raw);
        if (isParsed)
            return TryFromRaw(raw, out result);
        result = default;
        return false;
    }

    /// <summary>Converts a raw public key to a peer id. See <see cref="FromRaw"/>.</summary>
    /// <param name="bytes">32 bytes.</param>
    public static explicit operator PeerId(ReadOnlySpan<byte> bytes) => FromRaw(bytes);

    /// <summary>Converts a peer id to a copy of its 32 bytes.</summary>
    /// <param name="id">The peer id.</param>
    public static explicit operator byte[](PeerId id) => id.ToByteArray();
}
