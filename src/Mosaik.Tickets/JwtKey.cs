using System.Buffers.Text;
using System.Security.Cryptography;
using Microsoft.IdentityModel.Tokens;
using Org.BouncyCastle.Asn1.X9;
using Org.BouncyCastle.Crypto.Parameters;
using Org.BouncyCastle.Math.EC.Rfc8032;
using BigInteger = Org.BouncyCastle.Math.BigInteger;
using CurvePoint = Org.BouncyCastle.Math.EC.ECPoint;
using UniqueId = Mosaik.Primitives.UniqueId;

namespace Mosaik.Tickets;

/// <summary>
/// A key that verifies tokens with one specific algorithm. A shared secret or a private key can also sign tokens.
/// </summary>
public sealed class JwtKey
{
    private const string EdDsa = "EdDSA";

    private static readonly Curve[] Curves =
    [
        new("ES256", "P-256", 32, ECCurve.NamedCurves.nistP256),
        new("ES384", "P-384", 48, ECCurve.NamedCurves.nistP384),
        new("ES512", "P-521", 66, ECCurve.NamedCurves.nistP521),
    ];

    private readonly Func<byte[], byte[], bool> _verify;
    private readonly Func<byte[], byte[]>? _sign;

    private JwtKey(string algorithm, ReadOnlySpan<byte> keyMaterial, Func<byte[], byte[], bool> verify, Func<byte[], byte[]>? sign)
    {
        Algorithm = algorithm;
        _verify = verify;
        _sign = sign;

        // The protocol fixes these spellings of the algorithm names (docs/protocol/tickets.md).
        Fingerprint = UniqueId.From(algorithm == EdDsa ? "EdDsa" : algorithm.ToLowerInvariant()).Derive(keyMaterial);
    }

    /// <summary>The algorithm name as it appears in a token header, such as <c>ES256</c>.</summary>
    public string Algorithm { get; }

    /// <summary>
    /// A hash of the key. It is an input to the id of any group that validates tokens with this key. A private key and its public key have
    /// the same fingerprint.
    /// </summary>
    public UniqueId Fingerprint { get; }

    /// <summary>
    /// The public key in the format that <see cref="EcdsaPublic"/> or <see cref="Ed25519Public"/> accepts. It is empty
    /// for other key types.
    /// </summary>
    public ReadOnlyMemory<byte> PublicBytes { get; private init; }

    /// <summary>The key id (<c>kid</c>), if any.</summary>
    internal string? Id { get; private init; }

    /// <summary>
    /// Creates an HMAC key from a shared secret. Anyone who can verify tokens with this key can also issue them.
    /// </summary>
    /// <param name="secret">
    /// The secret, at least as long as the hash: 32, 48 or 64 bytes. Rust nodes require exactly these lengths.
    /// </param>
    /// <param name="algorithm"><c>HS256</c>, <c>HS384</c> or <c>HS512</c>.</param>
    /// <returns>The key.</returns>
    public static JwtKey Hmac(ReadOnlySpan<byte> secret, string algorithm = "HS256") =>
        secret.IsEmpty ? throw CreateShortSecretException(0, algorithm, nameof(secret)) : From(new SymmetricSecurityKey(secret.ToArray()), algorithm);

    /// <summary>
    /// Creates a public key for <c>ES256</c>, <c>ES384</c> or <c>ES512</c>. The key length determines the algorithm.
    /// </summary>
    /// <param name="point">The point in SEC 1 encoding, either compressed (33, 49 or 67 bytes) or uncompressed.</param>
    /// <returns>The key.</returns>
    public static JwtKey EcdsaPublic(ReadOnlySpan<byte> point)
    {
        var length = point.Length;
        var curve = Array.Find(Curves, c => length == 1 + c.CoordinateLength || length == 1 + (2 * c.CoordinateLength))
            ?? throw new ArgumentException($"A compressed public key must be 33, 49 or 67 bytes long, not {length}.", nameof(point));
        return FromPoint(curve, curve.Parameters.Curve.DecodePoint(point.ToArray()), scalar: null);
    }

    /// <summary>
    /// Creates a key pair for <c>ES256</c>, <c>ES384</c> or <c>ES512</c> from a private key. The key length determines
    /// the algorithm.
    /// </summary>
    /// <param name="scalar">The private key: 32, 48 or 66 bytes, big-endian.</param>
    /// <returns>The key.</returns>
    public static JwtKey EcdsaPrivate(ReadOnlySpan<byte> scalar)
    {
        var length = scalar.Length;
        var curve = Array.Find(Curves, c => length == c.CoordinateLength)
            ?? throw new ArgumentException($"A private key must be 32, 48 or 66 bytes long, not {length}.", nameof(scalar));
        var number = new BigInteger(1, scalar.ToArray());
        if (number.SignValue == 0 || number.CompareTo(curve.Parameters.N) >= 0)
            throw new ArgumentException($"The value is not a valid private key for the curve {curve.Name}.", nameof(scalar));
        return FromPoint(curve, curve.Parameters.G.Multiply(number), scalar.ToArray());
    }

    /// <summary>Creates an Ed25519 public key for the <c>EdDSA</c> algorithm.</summary>
    /// <param name="key">The 32-byte public key.</param>
    /// <returns>The key.</returns>
    public static JwtKey Ed25519Public(ReadOnlySpan<byte> key) => FromEd25519(key.ToArray(), seed: null, id: null);

    /// <summary>Creates an Ed25519 key pair for the <c>EdDSA</c> algorithm from a private key.</summary>
    /// <param name="seed">The 32-byte private key.</param>
    /// <returns>The key.</returns>
    public static JwtKey Ed25519Private(ReadOnlySpan<byte> seed) => seed.Length == Ed25519.SecretKeySize
        ? FromEd25519(new Ed25519PrivateKeyParameters(seed).GeneratePublicKey().GetEncoded(), seed.ToArray(), id: null)
        : throw new ArgumentException($"A private key must be 32 bytes long, not {seed.Length}.", nameof(seed));

    /// <summary>
    /// Wraps a Microsoft.IdentityModel key, such as an RSA key, a certificate, a JSON Web Key or a key with a custom
    /// crypto provider.
    /// </summary>
    /// <param name="key">The key. The result keeps a reference to it.</param>
    /// <param name="algorithm">
    /// The algorithm, such as <c>RS256</c>. Rust nodes support only HMAC, ECDSA and EdDSA.
    /// </param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The key does not match the algorithm or is too short.</exception>
    public static JwtKey From(SecurityKey key, string algorithm)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentException.ThrowIfNullOrEmpty(algorithm);
        var id = string.IsNullOrEmpty(key.KeyId) ? null : key.KeyId;
        if (key is JsonWebKey { Kty: "OKP", Crv: "Ed25519" } okp && algorithm == EdDsa)
            return FromEd25519(Base64Url.DecodeFromChars(okp.X), okp.D is null ? null : Base64Url.DecodeFromChars(okp.D), id);
        var secret = key is JsonWebKey { Kty: "oct" } oct ? Base64Url.DecodeFromChars(oct.K) : (key as SymmetricSecurityKey)?.Key;
        var minSecretLength = algorithm switch { "HS384" => 48, "HS512" => 64, _ => 32 };
        if (secret is not null && secret.Length < minSecretLength)
            throw CreateShortSecretException(secret.Length, algorithm, nameof(key));
        var factory = key.CryptoProviderFactory;
        SignatureProvider verifier;
        try
        {
            verifier = factory.CreateForVerifying(key, algorithm, cacheProvider: false);
        }
        catch (Exception e) when (e is NotSupportedException or InvalidOperationException)
        {
            throw new ArgumentException($"This {key.GetType().Name} cannot be used with the algorithm {algorithm}.", nameof(algorithm), e);
        }

        var signer = new Lazy<SignatureProvider>(() => factory.CreateForSigning(key, algorithm, cacheProvider: false));
        var point = GetCompressedPoint(key);
        var keyMaterial = secret ?? point ?? GetThumbprintOrIdHash(key, id); // the input of the fingerprint
        return new JwtKey(algorithm, keyMaterial, verifier.Verify, data => signer.Value.Sign(data)) { PublicBytes = point, Id = id };
    }

    /// <summary>Returns the algorithm and a prefix of the fingerprint. The string contains nothing secret.</summary>
    /// <returns>A short description of the key.</returns>
    public override string ToString() => $"{Algorithm} {Fingerprint:S}";

    internal bool VerifySignature(SignedToken token)
    {
        try
        {
            return _verify(token.SigningInput, token.Signature);
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            return false; // the signature is malformed: it has the wrong length or is out of range for the key
        }
    }

    /// <exception cref="InvalidOperationException">This is a public key.</exception>
    internal byte[] Sign(byte[] data)
    {
        const string message = "This key cannot sign tokens. Give the private key to the issuer and the public key to the validators.";
        try
        {
            return _sign?.Invoke(data) ?? throw new InvalidOperationException(message);
        }
        catch (CryptographicException e)
        {
            throw new InvalidOperationException(message, e);
        }
    }

    private static byte[] GetThumbprintOrIdHash(SecurityKey key, string? id)
    {
        if (key.CanComputeJwkThumbprint())
            return key.ComputeJwkThumbprint();
        if (id is null)
            throw new ArgumentException("A custom key type must have a KeyId that identifies the key.", nameof(key));
        return UniqueId.From(id).ToByteArray();
    }

    private static ArgumentException CreateShortSecretException(int length, string algorithm, string parameter) => new(
        $"A secret of {length} bytes is too short for {algorithm}. Use at least as many random bytes as the hash size, "
        + "for example 32 for HS256.", parameter);

    private static JwtKey FromPoint(Curve curve, CurvePoint point, byte[]? scalar)
    {
        point = point.Normalize();
        var parameters = new ECParameters
        {
            Curve = curve.NamedCurve,
            Q = new ECPoint { X = point.AffineXCoord.GetEncoded(), Y = point.AffineYCoord.GetEncoded() },
            D = scalar,
        };
        return From(new ECDsaSecurityKey(ECDsa.Create(parameters)), curve.Algorithm);
    }

    private static JwtKey FromEd25519(byte[] key, byte[]? seed, string? id)
    {
        if (key.Length != Ed25519.PublicKeySize || !Ed25519.ValidatePublicKeyFull(key, 0))
            throw new ArgumentException(
                "The value is not an Ed25519 public key. The key must be 32 bytes long and encode a valid curve "
                + "point.", nameof(key));
        return new JwtKey(EdDsa, key, Verify, seed is null ? null : SignWithSeed) { PublicBytes = key.AsSpan().ToArray(), Id = id };

        bool Verify(byte[] data, byte[] signature) =>
            signature.Length == Ed25519.SignatureSize && Ed25519.Verify(signature, 0, key, 0, data, 0, data.Length);

        byte[] SignWithSeed(byte[] data)
        {
            var signature = new byte[Ed25519.SignatureSize];
            Ed25519.Sign(seed, 0, data, 0, data.Length, signature, 0);
            return signature;
        }
    }

    /// <summary>Returns an ECDSA key's point in SEC 1 form: 2 if Y is even or 3 if Y is odd, then X. Returns null for other keys.</summary>
    private static byte[]? GetCompressedPoint(SecurityKey key)
    {
        var point = key switch
        {
            ECDsaSecurityKey pair => pair.ECDsa.ExportParameters(includePrivateParameters: false).Q,
            JsonWebKey { Kty: "EC" } jwk => new ECPoint { X = Base64Url.DecodeFromChars(jwk.X), Y = Base64Url.DecodeFromChars(jwk.Y) },
            _ => default,
        };
        return point is { X: { } x, Y: [.., var last] } ? [(byte)(2 + (last & 1)), .. x] : null;
    }

    private sealed record Curve(string Algorithm, string Name, int CoordinateLength, ECCurve NamedCurve)
    {
        public X9ECParameters Parameters => Org.BouncyCastle.Crypto.EC.CustomNamedCurves.GetByName(Name);
    }
}
