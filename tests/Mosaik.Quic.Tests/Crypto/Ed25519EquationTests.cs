using System.Numerics;
using System.Security.Cryptography;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Tests.Tls;

namespace Mosaik.Quic.Tests.Crypto;

/// <summary>Checks which signatures and points are accepted, against independent arithmetic on big integers.</summary>
public sealed class Ed25519EquationTests
{
    private const int Signatures = 1_000;

    [Fact, Slow]
    public void Accepts_valid_signatures_and_rejects_corrupted_ones()
    {
        var random = new SeededRandom(8032);
        var keys = new Ed25519SigningKey[200];
        var seed = new byte[32];
        for (var i = 0; i < keys.Length; i++)
        {
            random.Fill(seed);
            keys[i] = Ed25519SigningKey.FromSeed(seed);
        }
        var signature = new byte[64];
        for (var i = 0; i < Signatures; i++)
        {
            var signer = keys[random.NextBelow(keys.Length)];
            var key = signer.PublicKey.ToArray();
            var message = new byte[random.NextBelow(i % 16 == 0 ? 2_000 : 200)];
            random.Fill(message);
            signer.Sign(message, signature);
            Assert.True(Ed25519Strict.Verify(key, message, signature));
            Corrupt(random, i, ref key, ref message, signature);
            Assert.False(Ed25519Strict.Verify(key, message, signature));
        }
        foreach (var key in keys)
            key.Dispose();
    }

    [Fact]
    public void Refuses_every_point_with_a_part_of_small_order()
    {
        var random = new SeededRandom(8);
        var torsion = Edwards.SmallOrder();
        Assert.Equal(8, torsion.Count);
        for (var i = 0; i < 5; i++)
        {
            var secret = Number(random);
            var nonce = Number(random);
            var message = new byte[i * 7];
            random.Fill(message);
            var (pointOfKey, pointOfR) = (Edwards.Base * secret, Edwards.Base * nonce);
            foreach (var ofKey in torsion)
            {
                var key = (pointOfKey + ofKey).Encode();
                foreach (var ofR in torsion)
                {
                    // R = r·B + T, A = a·B + T', S = r + k·a: right up to the cofactor.
                    var r = (pointOfR + ofR).Encode();
                    var signature = Complete(r, key, message, secret, nonce);
                    var answer = Ed25519Strict.Verify(key, message, signature);
                    Assert.Equal(ofKey.IsNeutral && ofR.IsNeutral, answer);
                }
            }
        }
    }

    [Fact]
    public void Refuses_points_of_small_order_themselves_and_numbers_from_l_on()
    {
        var random = new SeededRandom(80);
        var secret = Number(random);
        var nonce = Number(random);
        byte[] message = [1, 2, 3];
        var key = (Edwards.Base * secret).Encode();
        foreach (var small in Edwards.SmallOrder())
        {
            // With r = 0 the equation holds for R = the neutral element.
            Assert.False(Ed25519Strict.Verify(
                key, message, Complete(small.Encode(), key, message, secret, BigInteger.Zero)));
            // With a = 0, S = r: the equation holds for any message when the key is neutral.
            var r = (Edwards.Base * nonce).Encode();
            Assert.False(Ed25519Strict.Verify(
                small.Encode(), message, Complete(r, small.Encode(), message, BigInteger.Zero, nonce)));
        }
        var signature = Complete((Edwards.Base * nonce).Encode(), key, message, secret, nonce);
        Assert.True(Ed25519Strict.Verify(key, message, signature));
        var s = new BigInteger(signature.AsSpan(32), isUnsigned: true);
        for (var multiple = 1; multiple <= 15; multiple++)
        {
            Write(s + (multiple * Edwards.L), signature.AsSpan(32));
            Assert.False(Ed25519Strict.Verify(key, message, signature));
        }
    }

    [Fact]
    public void Rejects_non_canonical_encodings_of_the_neutral_element()
    {
        var secret = Number(new SeededRandom(81));
        var (key, neutral, sign) = ((Edwards.Base * secret).Encode(), new byte[32], BigInteger.One << 255);
        foreach (var encoding in new[] { 1 + sign, Edwards.P + 1, Edwards.P + 1 + sign })
        {
            Write(encoding, neutral);
            Assert.False(Ed25519Strict.Verify(key, [], Complete(neutral, key, [], secret, BigInteger.Zero)));
            Assert.False(Ed25519Strict.Verify(neutral, [], Complete(key, neutral, [], BigInteger.Zero, secret)));
        }
    }

    [Fact]
    public void A_point_is_valid_if_its_reduced_y_is_on_the_curve()
    {
        var bytes = new byte[32];
        foreach (var y in Enumerable.Range(0, 38).SelectMany(static i => new[] { i, Edwards.P - 19 + i }))
        {
            foreach (var sign in new[] { 0, BigInteger.One << 255 })
            {
                Write(y + sign, bytes);
                Assert.Equal(Edwards.HasX(y), Ed25519Strict.IsValidPoint(bytes));
            }
        }
    }

    private static void Corrupt(SeededRandom random, int round, ref byte[] key, ref byte[] message, byte[] signature)
    {
        switch (round % 5)
        {
            case 0:
                Flip(random, signature.AsSpan(0, 32));
                break;
            case 1:
                Flip(random, signature.AsSpan(32));
                break;
            case 2 when message.Length > 0:
                Flip(random, message);
                break;
            case 3:
                Flip(random, key);
                break;
            case 4:
                Write(new BigInteger(signature.AsSpan(32), isUnsigned: true) + Edwards.L, signature.AsSpan(32));
                break;
            default:
                message = [.. message, 0];
                break;
        }
    }

    private static void Flip(SeededRandom random, Span<byte> bytes) =>
        bytes[random.NextBelow(bytes.Length)] ^= (byte)(1 << random.NextBelow(8));

    private static byte[] Complete(byte[] r, byte[] key, byte[] message, BigInteger secret, BigInteger nonce)
    {
        var k = new BigInteger(SHA512.HashData([.. r, .. key, .. message]), isUnsigned: true);
        var signature = new byte[64];
        r.CopyTo(signature, 0);
        Write((nonce + (k * secret)) % Edwards.L, signature.AsSpan(32));
        return signature;
    }

    private static BigInteger Number(SeededRandom random)
    {
        var bytes = new byte[64];
        random.Fill(bytes);
        return new BigInteger(bytes, isUnsigned: true) % Edwards.L;
    }

    private static void Write(BigInteger number, Span<byte> destination)
    {
        destination.Clear();
        Assert.True(number.TryWriteBytes(destination, out _, isUnsigned: true));
    }

    /// <summary>A point of the curve in whole numbers, as RFC 8032 §5.1 writes it down.</summary>
    private sealed record Edwards(BigInteger X, BigInteger Y)
    {
        internal static readonly BigInteger L =
            (BigInteger.One << 252) + BigInteger.Parse("27742317777372353535851937790883648493");

        internal static readonly BigInteger P = (BigInteger.One << 255) - 19;
        private static readonly BigInteger D = Mod(-121665 * Inverse(121666));

        internal static Edwards Base { get; } = FromY(Mod(4 * Inverse(5)));

        internal bool IsNeutral => X.IsZero && Y.IsOne;

        private static Edwards Neutral { get; } = new(0, 1);

        public static Edwards operator +(Edwards p, Edwards q)
        {
            var t = Mod(D * Mod(p.X * q.X) * Mod(p.Y * q.Y));
            return new(
                Mod(Mod((p.X * q.Y) + (p.Y * q.X)) * Inverse(1 + t)),
                Mod(Mod((p.Y * q.Y) + (p.X * q.X)) * Inverse(1 - t)));
        }

        public static Edwards operator *(Edwards p, BigInteger n)
        {
            // With a common denominator, so that only the end needs an inversion.
            var (result, power) = ((BigInteger.Zero, BigInteger.One, BigInteger.One), (p.X, p.Y, BigInteger.One));
            for (; n > 0; n >>= 1)
            {
                if (!n.IsEven)
                    result = Add(result, power);
                power = Add(power, power);
            }
            var inverse = Inverse(result.Item3);
            return new(Mod(result.Item1 * inverse), Mod(result.Item2 * inverse));
        }

        private static (BigInteger X, BigInteger Y, BigInteger Z) Add(
            (BigInteger X, BigInteger Y, BigInteger Z) p, (BigInteger X, BigInteger Y, BigInteger Z) q)
        {
            var z = p.Z * q.Z % P;
            var (xx, yy) = (p.X * q.X % P, p.Y * q.Y % P);
            var e = Mod(D * xx % P * yy);
            var (f, g) = (Mod((z * z) - e), Mod((z * z) + e));
            return (
                Mod(((p.X * q.Y) + (p.Y * q.X)) % P * f % P * z),
                Mod((yy + xx) * g % P * z),
                Mod(f * g));
        }

        internal static List<Edwards> SmallOrder()
        {
            // y of a point of order 8; its multiples are all of them.
            var y = new BigInteger(
                Convert.FromHexString("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a"),
                isUnsigned: true);
            var point = FromY(y);
            return [.. Enumerable.Range(0, 8).Select(i => point * i).Distinct()];
        }

        // Euler's criterion for x² = (y² − 1) / (d·y² + 1).
        internal static bool HasX(BigInteger y) => BigInteger.ModPow(Mod(((y * y) - 1) * ((D * y * y) + 1)), (P - 1) / 2, P) <= 1;

        internal byte[] Encode()
        {
            var bytes = new byte[32];
            Write(Y, bytes);
            bytes[31] |= (byte)(X.IsEven ? 0 : 0x80);
            return bytes;
        }

        private static Edwards FromY(BigInteger y)
        {
            var square = Mod(Mod((y * y) - 1) * Inverse(Mod(D * y * y) + 1));
            var x = BigInteger.ModPow(square, (P + 3) / 8, P);
            if (Mod(x * x) != square)
                x = Mod(x * BigInteger.ModPow(2, (P - 1) / 4, P));
            Assert.Equal(square, Mod(x * x));
            return new(x.IsEven ? x : P - x, y);
        }

        private static BigInteger Inverse(BigInteger n) => BigInteger.ModPow(Mod(n), P - 2, P);

        private static BigInteger Mod(BigInteger n) => ((n % P) + P) % P;
    }
}
