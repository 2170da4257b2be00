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

/// <summary>A key that checks tokens, and signs them if it has the private half, with the one algorithm that it is for.</summary>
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

    private JwtKey(string algorithm, ReadOnlySpan<byte> material, Func<byte[], byte[], bool> verify, Func<byte[], byte[]>? sign)
    {
        (Algorithm, _verify, _sign) = (algorithm, verify, sign);
        Fingerprint = UniqueId.From(algorithm == EdDsa ? "EdDsa" : algorithm.ToLowerInvariant()).Derive(material);
    }

    /// <summary>As the header of a token names it, such as <c>ES256</c>.</summary>
    public string Algorithm { get; }

    /// <summary>What of the key enters the ids of groups; the same for both halves of a pair.</summary>
    public UniqueId Fingerprint { get; }

    /// <summary>What <see cref="EcdsaPublic"/> or <see cref="Ed25519Public"/> takes; empty for other kinds.</summary>
    public ReadOnlyMemory<byte> PublicBytes { get; private init; }

    /// <summary>The <c>kid</c> by which tokens name it, if it has one.</summary>
    internal string? Id { get; private init; }

    /// <summary>A shared secret. Whoever can check tokens with it can make them, too.</summary>
    /// <param name="secret">At least as long as the hash: 32, 48 or 64 bytes. Rust nodes take exactly these.</param>
    /// <param name="algorithm"><c>HS256</c>, <c>HS384</c> or <c>HS512</c>.</param>
    /// <returns>The key.</returns>
    public static JwtKey Hmac(ReadOnlySpan<byte> secret, string algorithm = "HS256") =>
        secret.IsEmpty ? throw TooShort(0, algorithm, nameof(secret)) : From(new SymmetricSecurityKey(secret.ToArray()), algorithm);

    /// <summary>The public half for <c>ES256</c>, <c>ES384</c> or <c>ES512</c>, whichever its length says.</summary>
    /// <param name="point">The point as SEC 1 writes it, compressed (33, 49 or 67 bytes) or not.</param>
    /// <returns>The key.</returns>
    public static JwtKey EcdsaPublic(ReadOnlySpan<byte> point)
    {
        var length = point.Length;
        var curve = Array.Find(Curves, c => length == 1 + c.Bytes || length == 1 + (2 * c.Bytes))
            ?? throw new ArgumentException($"A compressed public key has 33, 49 or 67 bytes, not {length}.", nameof(point));
        return OfPoint(curve, curve.Parameters.Curve.DecodePoint(point.ToArray()), null);
    }

    /// <summary>A pair for <c>ES256</c>, <c>ES384</c> or <c>ES512</c>, whichever its length says.</summary>
    /// <param name="scalar">The private half: 32, 48 or 66 bytes, big-endian.</param>
    /// <returns>The key.</returns>
    public static JwtKey EcdsaPrivate(ReadOnlySpan<byte> scalar)
    {
        var length = scalar.Length;
        var curve = Array.Find(Curves, c => length == c.Bytes)
            ?? throw new ArgumentException($"A private key has 32, 48 or 66 bytes, not {length}.", nameof(scalar));
        var number = new BigInteger(1, scalar.ToArray());
        if (number.SignValue == 0 || number.CompareTo(curve.Parameters.N) >= 0)
            throw new ArgumentException($"This number is no private key of {curve.Name}.", nameof(scalar));
        return OfPoint(curve, curve.Parameters.G.Multiply(number), scalar.ToArray());
    }

    /// <summary>The public half for <c>EdDSA</c>.</summary>
    /// <param name="key">32 bytes.</param>
    /// <returns>The key.</returns>
    public static JwtKey Ed25519Public(ReadOnlySpan<byte> key) => OfEd25519(key.ToArray(), null, null);

    /// <summary>A pair for <c>EdDSA</c>.</summary>
    /// <param name="seed">The private half: 32 bytes.</param>
    /// <returns>The key.</returns>
    public static JwtKey Ed25519Private(ReadOnlySpan<byte> seed) => seed.Length == Ed25519.SecretKeySize
        ? OfEd25519(new Ed25519PrivateKeyParameters(seed).GeneratePublicKey().GetEncoded(), seed.ToArray(), null)
        : throw new ArgumentException($"A private key has 32 bytes, not {seed.Length}.", nameof(seed));

    /// <summary>Any key of Microsoft.IdentityModel: RSA, a certificate, a JSON Web Key, or one with a crypto provider of its own.</summary>
    /// <param name="key">The key; it is kept.</param>
    /// <param name="algorithm">Such as <c>RS256</c>. Rust nodes know those of HMAC, ECDSA and EdDSA.</param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The two do not fit, or the key is too short.</exception>
    public static JwtKey From(SecurityKey key, string algorithm)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentException.ThrowIfNullOrEmpty(algorithm);
        var id = string.IsNullOrEmpty(key.KeyId) ? null : key.KeyId;
        if (key is JsonWebKey { Kty: "OKP", Crv: "Ed25519" } okp && algorithm == EdDsa)
            return OfEd25519(Base64Url.DecodeFromChars(okp.X), okp.D is null ? null : Base64Url.DecodeFromChars(okp.D), id);
        var secret = key is JsonWebKey { Kty: "oct" } oct ? Base64Url.DecodeFromChars(oct.K) : (key as SymmetricSecurityKey)?.Key;
        if (secret is not null && secret.Length < algorithm switch { "HS384" => 48, "HS512" => 64, _ => 32 })
            throw TooShort(secret.Length, algorithm, nameof(key));
        var factory = key.CryptoProviderFactory;
        SignatureProvider verifier;
        try
        {
            verifier = factory.CreateForVerifying(key, algorithm, cacheProvider: false);
        }
        catch (Exception e) when (e is NotSupportedException or InvalidOperationException)
        {
            throw new ArgumentException($"A {key.GetType().Name} like this one is no key for {algorithm}.", nameof(algorithm), e);
        }

        var signer = new Lazy<SignatureProvider>(() => factory.CreateForSigning(key, algorithm, cacheProvider: false));
        var point = CompressedPointOf(key);
        var material = secret ?? point ?? (key.CanComputeJwkThumbprint()
            ? key.ComputeJwkThumbprint()
            : UniqueId.From(id ?? throw new ArgumentException("A key of its own kind needs a KeyId that stands for it.", nameof(key))).ToByteArray());
        return new JwtKey(algorithm, material, verifier.Verify, data => signer.Value.Sign(data)) { PublicBytes = point, Id = id };
    }

    /// <summary>The algorithm and the beginning of the fingerprint; nothing secret.</summary>
    /// <returns>The text.</returns>
    public override string ToString() => $"{Algorithm} {Fingerprint:S}";

    internal bool HasSigned(SignedToken token)
    {
        try
        {
            return _verify(token.Signed, token.Signature);
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            return false; // a signature of another length, or no number below the modulus
        }
    }

    /// <exception cref="InvalidOperationException">This is a public key.</exception>
    internal byte[] Sign(byte[] data)
    {
        const string problem = "This key cannot sign: give the issuer the private half, and validators the public one.";
        try
        {
            return _sign?.Invoke(data) ?? throw new InvalidOperationException(problem);
        }
        catch (CryptographicException e)
        {
            throw new InvalidOperationException(problem, e);
        }
    }

    private static ArgumentException TooShort(int length, string algorithm, string parameter) => new(
        $"A secret of {length} bytes is too short for {algorithm}: take as many random ones as its hash has, 32 for HS256.", parameter);

    private static JwtKey OfPoint(Curve curve, CurvePoint point, byte[]? scalar)
    {
        point = point.Normalize();
        var parameters = new ECParameters
        {
            Curve = curve.Named,
            Q = new ECPoint { X = point.AffineXCoord.GetEncoded(), Y = point.AffineYCoord.GetEncoded() },
            D = scalar,
        };
        return From(new ECDsaSecurityKey(ECDsa.Create(parameters)), curve.Algorithm);
    }

    private static JwtKey OfEd25519(byte[] key, byte[]? seed, string? id)
    {
        if (key.Length != Ed25519.PublicKeySize || !Ed25519.ValidatePublicKeyFull(key, 0))
            throw new ArgumentException("This is no public key of Ed25519, which has 32 bytes and is a point of its group.", nameof(key));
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

    private static byte[]? CompressedPointOf(SecurityKey key)
    {
        var point = key switch
        {
            ECDsaSecurityKey pair => pair.ECDsa.ExportParameters(includePrivateParameters: false).Q,
            JsonWebKey { Kty: "EC" } web => new ECPoint { X = Base64Url.DecodeFromChars(web.X), Y = Base64Url.DecodeFromChars(web.Y) },
            _ => default,
        };
        return point is { X: { } x, Y: [.., var last] } ? [(byte)(2 + (last & 1)), .. x] : null;
    }

    private sealed record Curve(string Algorithm, string Name, int Bytes, ECCurve Named)
    {
        public X9ECParameters Parameters => Org.BouncyCastle.Crypto.EC.CustomNamedCurves.GetByName(Name);
    }
}
