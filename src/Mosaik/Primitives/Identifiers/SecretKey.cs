using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Mosaik.Quic;
using Mosaik.Quic.Crypto;

namespace Mosaik.Primitives;

/// <summary>
/// A node's private identity key, which is a 32-byte Ed25519 seed (RFC 8032). Its public key is the node's
/// <see cref="PeerId"/>.
/// </summary>
/// <remarks>
/// The key is never logged or sent. This class deliberately has no public signing method. The protocol's signatures have no domain
/// separation, so a signature over application data could be misused as a signature over a protocol message.
/// </remarks>
public sealed class SecretKey : IEquatable<SecretKey>
{
    /// <summary>The size of the seed in bytes.</summary>
    public const int Length = 32;

    private readonly byte[] _seed;
    private readonly Ed25519SigningKey _signingKey;

    private SecretKey(ReadOnlySpan<byte> seed)
    {
        _seed = seed.ToArray();
        _signingKey = Ed25519SigningKey.FromSeed(seed);
        PeerId = PeerId.FromRawUnchecked(_signingKey.PublicKey.Span); // a key derived from a seed is always valid
    }

    /// <summary>The public key, which is the node's id.</summary>
    public PeerId PeerId { get; }

    /// <summary>The raw seed, which the transport needs to authenticate its handshakes.</summary>
    internal ReadOnlyMemory<byte> Seed => _seed;

    /// <summary>Creates a key from a 32-byte seed.</summary>
    /// <param name="seed">32 secret bytes.</param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The length is not 32.</exception>
    public static SecretKey FromSeed(ReadOnlySpan<byte> seed) => seed.Length == Length
        ? new SecretKey(seed)
        : throw new ArgumentException($"The seed must be {Length} bytes long, not {seed.Length}.", nameof(seed));

    /// <summary>Creates a key that uses the bytes of an identifier as its seed.</summary>
    /// <param name="id">The identifier, which must then be kept secret.</param>
    /// <returns>The key.</returns>
    public static SecretKey FromId(UniqueId id) => new(id.AsSpan());

    /// <summary>
    /// Derives a key from a string. A string of 64 hexadecimal digits is decoded as the seed, and any other string is
    /// hashed. Surrounding white space, such as a trailing newline, is ignored.
    /// </summary>
    /// <param name="text">The secret string. Anyone who can guess it can impersonate the node.</param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The string is empty, which usually means that a setting is missing.</exception>
    /// <exception cref="FormatException">
    /// The string looks like a mistyped key, or is enclosed in quotation marks. See <see cref="SettingText.Read"/>.
    /// </exception>
    public static SecretKey FromText(string text)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(text);
        return FromId(UniqueId.From(SettingText.Read(text)));
    }

    /// <summary>Generates a new key with the operating system's cryptographic random number generator.</summary>
    /// <returns>The key.</returns>
    public static SecretKey Generate() => Random(RandomSource.Cryptographic);

    /// <summary>Generates a new key from the given source of randomness.</summary>
    /// <param name="source">The source of randomness, which must be cryptographically secure outside of tests.</param>
    /// <returns>The key.</returns>
    public static SecretKey Random(RandomSource source)
    {
        ArgumentNullException.ThrowIfNull(source);
        Span<byte> seed = stackalloc byte[Length];
        source.Fill(seed);
        var key = new SecretKey(seed);
        CryptographicOperations.ZeroMemory(seed);
        return key;
    }

    /// <summary>
    /// Parses a key from 64 hexadecimal digits or 52 base32 characters. Surrounding white space is ignored.
    /// </summary>
    /// <param name="text">The string.</param>
    /// <returns>The key.</returns>
    /// <exception cref="FormatException">The string has another format.</exception>
    public static SecretKey Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParse(text, out var key)
            ? key
            : throw new FormatException("A secret key must be 64 hexadecimal or 52 base32 characters.");
    }

    /// <summary>
    /// Tries to parse a key from 64 hexadecimal digits or 52 base32 characters. Surrounding white space is ignored.
    /// </summary>
    /// <param name="text">The string.</param>
    /// <param name="key">The key.</param>
    /// <returns>True if the string was parsed.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out SecretKey? key)
    {
        Span<byte> seed = stackalloc byte[Length];
        var digits = text.AsSpan().Trim();
        var isParsed = IdText.TryParseHex(digits, seed) || Base32.TryDecode(digits, seed);
        key = isParsed ? new SecretKey(seed) : null;
        CryptographicOperations.ZeroMemory(seed);
        return isParsed;
    }

    /// <summary>
    /// Exports the key as a string that <see cref="Parse"/> and <see cref="FromText"/> accept, for example for a secret
    /// store. Keep it secret: anyone who has it can impersonate the node.
    /// </summary>
    /// <returns>64 hexadecimal digits.</returns>
    public string ToSecretText() => Convert.ToHexStringLower(_seed);

    /// <summary>
    /// Exports the key's seed, for example to keep a stable identity in a secret store. Anyone who has it can
    /// impersonate the node.
    /// </summary>
    /// <returns>32 secret bytes.</returns>
    public byte[] ExportSeed() => _seed.AsSpan().ToArray();

    /// <summary>Compares the seeds in constant time.</summary>
    /// <param name="other">The other key.</param>
    /// <returns>Whether both are the same key.</returns>
    public bool Equals(SecretKey? other) => other is not null && CryptographicOperations.FixedTimeEquals(_seed, other._seed);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as SecretKey);

    /// <inheritdoc/>
    public override int GetHashCode() => PeerId.GetHashCode();

    /// <summary>Returns a placeholder that does not reveal the key.</summary>
    /// <returns><c>&lt;redacted&gt;</c>.</returns>
    public override string ToString() => "<redacted>";

    /// <summary>Signs a message with pure Ed25519 (RFC 8032).</summary>
    internal Signature Sign(ReadOnlySpan<byte> message)
    {
        Span<byte> signature = stackalloc byte[Signature.Length];
        _signingKey.Sign(message, signature);
        return Signature.FromRaw(signature);
    }
}
