using System.Globalization;
using System.Numerics;
using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// ECDH over NIST P-256 with uncompressed points and the raw x coordinate as the secret (RFC 8446 §4.2.8.2, §7.4.2).
/// </summary>
internal sealed class P256Exchange : KeyExchange
{
    /// <summary>Length of an uncompressed point: a marker byte and two coordinates.</summary>
    internal const int ShareLength = 1 + CoordinateLength + CoordinateLength;

    private const int CoordinateLength = 32;
    private const byte UncompressedPoint = 4;

    // A random private key is out of range with probability 2^-32, so 16 failed attempts mean that the random source is broken.
    private const int MaxAttempts = 16;

    private static readonly BigInteger Prime =
        ParseHex("0ffffffff00000001000000000000000000000000ffffffffffffffffffffffff");

    private static readonly BigInteger Order =
        ParseHex("0ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551");

    private static readonly BigInteger CoefficientB =
        ParseHex("05ac635d8aa3a93e7b3ebbd55769886bc651d06b0cc53b0f63bce3c3e27d2604b");

    private readonly ECDiffieHellman _key;
    private readonly byte[] _share = new byte[ShareLength];

    internal P256Exchange(byte[] privateKey)
    {
        _key = ECDiffieHellman.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = privateKey });
        var point = _key.ExportParameters(includePrivateParameters: false).Q;
        _share[0] = UncompressedPoint;
        // An exported key has both coordinates.
        point.X!.CopyTo(_share.AsSpan(1));
        point.Y!.CopyTo(_share.AsSpan(1 + CoordinateLength));
    }

    /// <summary>Generates a private key that is uniformly distributed in [1, order).</summary>
    internal static P256Exchange Create(RandomSource random)
    {
        var privateKey = new byte[CoordinateLength];
        try
        {
            for (var attempt = 0; attempt < MaxAttempts; attempt++)
            {
                random.Fill(privateKey);
                var scalar = ToInteger(privateKey);
                if (!scalar.IsZero && scalar < Order)
                    return new P256Exchange(privateKey);
            }
        }
        finally
        {
            CryptographicOperations.ZeroMemory(privateKey);
        }
        throw new CryptographicException("The random source did not produce a valid P-256 key.");
    }

    internal override NamedGroup Group => NamedGroup.P256;

    internal override ReadOnlySpan<byte> PublicShare => _share;

    internal override bool TryDeriveSharedSecret(ReadOnlySpan<byte> peerShare, Span<byte> secret)
    {
        // Validate the point here, because the base class library would throw for an invalid one.
        if (!IsOnCurve(peerShare))
            return false;
        using var peer = ECDiffieHellman.Create(new ECParameters
        {
            Curve = ECCurve.NamedCurves.nistP256,
            Q = new ECPoint
            {
                X = peerShare.Slice(1, CoordinateLength).ToArray(),
                Y = peerShare[(1 + CoordinateLength)..].ToArray(),
            },
        });
        using var publicKey = peer.PublicKey;
        var sharedSecret = _key.DeriveRawSecretAgreement(publicKey);
        sharedSecret.CopyTo(secret);
        CryptographicOperations.ZeroMemory(sharedSecret);
        return true;
    }

    public override void Dispose() => _key.Dispose();

    // Checks for an uncompressed point with coordinates below p and y² = x³ − 3x + b. A prime-order curve needs no subgroup check.
    private static bool IsOnCurve(ReadOnlySpan<byte> share)
    {
        if (share.Length != ShareLength || share[0] != UncompressedPoint)
            return false;
        var x = ToInteger(share.Slice(1, CoordinateLength));
        var y = ToInteger(share[(1 + CoordinateLength)..]);
        if (x >= Prime || y >= Prime)
            return false;
        var rightHandSide = (x * x - 3) * x + CoefficientB;
        return ((y * y - rightHandSide) % Prime).IsZero;
    }

    private static BigInteger ToInteger(ReadOnlySpan<byte> bytes) =>
        new(bytes, isUnsigned: true, isBigEndian: true);

    private static BigInteger ParseHex(string hex) =>
        BigInteger.Parse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
}
