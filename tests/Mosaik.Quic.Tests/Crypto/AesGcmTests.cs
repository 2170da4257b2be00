using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using Mosaik.Quic.Crypto;
using Mosaik.Quic.Tests.Tls;

namespace Mosaik.Quic.Tests.Crypto;

/// <summary>AES-GCM by processor instructions against the examples of its specification and the base class library.</summary>
public sealed class AesGcmTests
{
    private const string Key128 = "feffe9928665731c6d6a8f9467308308";
    private const string Nonce = "cafebabefacedbaddecaf888";
    private const string Text =
        "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72"
        + "1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b391aafd255";
    private const string Associated = "feedfacedeadbeeffeedfacedeadbeefabaddad2";
    private const string Cipher128 =
        "42831ec2217774244b7221b784d0d49ce3aa212f2c02a4e035c17e2329aca12e"
        + "21d514b25466931c7d8f6a5aac84aa051ba30b396a0aac973d58e091473f5985";
    private const string Cipher256 =
        "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa"
        + "8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662898015ad";

    /// <summary>
    /// "The Galois/Counter Mode of Operation", Appendix B: all test cases with keys of 128 and 256 bits and nonces of 96.
    /// </summary>
    public static TheoryData<string, string, string, string, string, string> Examples => new()
    {
        { Zeros(16), Zeros(12), "", "", "", "58e2fccefa7e3061367f1d57a4e7455a" },
        { Zeros(16), Zeros(12), Zeros(16), "", "0388dace60b6a392f328c2b971b2fe78", "ab6e47d42cec13bdf53a67b21257bddf" },
        { Key128, Nonce, Text, "", Cipher128, "4d5c2af327cd64a62cf35abd2ba6fab4" },
        { Key128, Nonce, Text[..120], Associated, Cipher128[..120], "5bc94fbc3221a5db94fae95ae7121a47" },
        { Zeros(32), Zeros(12), "", "", "", "530f8afbc74536b9a963b4f1c4cb738b" },
        { Zeros(32), Zeros(12), Zeros(16), "", "cea7403d4d606b6e074ec5d3baf39d18", "d0d1c8a799996bf0265b98b5d48ab919" },
        { Key128 + Key128, Nonce, Text, "", Cipher256, "b094dac5d93471bdec1a502270e3cc6c" },
        { Key128 + Key128, Nonce, Text[..120], Associated, Cipher256[..120], "76fc6ece0f4e1768cddf8853bb2d551b" },
    };

    [Theory, MemberData(nameof(Examples))]
    public void Examples_of_the_specification(
        string key, string nonce, string text, string associated, string cipher, string tag)
    {
        foreach (var aead in Implementations(Convert.FromHexString(key)))
        {
            using (aead)
            {
                var data = Convert.FromHexString(text);
                var actualTag = new byte[Aead.TagLength];
                aead.Seal(Convert.FromHexString(nonce), data, actualTag, Convert.FromHexString(associated));
                Assert.Equal((cipher, tag), (Convert.ToHexStringLower(data), Convert.ToHexStringLower(actualTag)));
                Assert.True(aead.TryOpen(Convert.FromHexString(nonce), data, actualTag, Convert.FromHexString(associated)));
                Assert.Equal(text, Convert.ToHexStringLower(data));
            }
        }
    }

    [Theory, Slow]
    [InlineData(16)]
    [InlineData(32)]
    public void A_million_random_messages_are_those_of_the_base_class_library(int keyLength)
    {
        Assert.SkipUnless(AesGcmIntrinsics.IsSupported, "the processor has no AES instructions");
        const int Messages = 500_000;
        const int MessagesPerKey = 100;
        const int LongestText = 2_000;
        const int LongestAssociated = 300;
        var random = new SeededRandom(0xae5 + (ulong)keyLength);
        var bytes = new byte[1 << 16];
        random.Fill(bytes);
        var (expected, actual) = (new byte[LongestText], new byte[LongestText]);
        var (expectedTag, tag) = (new byte[Aead.TagLength], new byte[Aead.TagLength]);
        for (var i = 0; i < Messages / MessagesPerKey; i++)
        {
            var key = Some(keyLength);
            using var theirs = new PlatformAead(SuiteOf(keyLength), key);
            using var ours = new AesGcmIntrinsics(key);
            for (var j = 0; j < MessagesPerKey; j++)
            {
                // Mostly short: that is where partial blocks and groups are.
                var text = Some(Below(j % 8 == 0 ? LongestText : 200));
                var associated = Some(Below(j % 8 == 1 ? LongestAssociated : 40));
                var nonce = Some(Aead.NonceLength);
                var a = expected.AsSpan(0, text.Length);
                var b = actual.AsSpan(0, text.Length);
                text.CopyTo(a);
                text.CopyTo(b);
                theirs.Seal(nonce, a, expectedTag, associated);
                ours.Seal(nonce, b, tag, associated);
                if (!a.SequenceEqual(b) || !tag.AsSpan().SequenceEqual(expectedTag))
                    Assert.Fail($"key {i}, message {j}: {text.Length} bytes, {associated.Length} associated");
                if (!ours.TryOpen(nonce, b, tag, associated) || !b.SequenceEqual(text))
                    Assert.Fail($"key {i}, message {j} does not open: {text.Length} bytes, {associated.Length} associated");
            }
        }

        int Below(int limit) => (int)(random.Next() % (ulong)limit);

        ReadOnlySpan<byte> Some(int length) => bytes.AsSpan(Below(bytes.Length - length), length);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    [InlineData(40, 13)]
    [InlineData(128, 16)]
    [InlineData(300, 130)]
    public void Any_changed_bit_is_refused_and_leaves_no_text(int length, int associatedLength)
    {
        var random = new SeededRandom((ulong)length);
        var key = new byte[16];
        random.Fill(key);
        foreach (var aead in Implementations(key))
        {
            using (aead)
            {
                var message = new byte[Aead.NonceLength + associatedLength + length + Aead.TagLength];
                random.Fill(message);
                Seal(aead, message, associatedLength);
                for (var bit = 0; bit < message.Length * 8; bit++)
                {
                    var changed = message.ToArray();
                    changed[bit / 8] ^= (byte)(1 << (bit % 8));
                    Assert.False(TryOpen(aead, changed, associatedLength), $"bit {bit}");
                    Assert.Equal(-1, changed.AsSpan(Aead.NonceLength + associatedLength, length).IndexOfAnyExcept((byte)0));
                }
                Assert.True(TryOpen(aead, message, associatedLength));
            }
        }
    }

    [Fact]
    public void Disposing_zeroes_the_keys_and_ends_their_use()
    {
        Assert.SkipUnless(AesGcmIntrinsics.IsSupported, "the processor has no AES instructions");
        var aead = new AesGcmIntrinsics(Convert.FromHexString(Key128));
        Assert.DoesNotContain(Vector128<byte>.Zero, RoundKeysOf(aead));
        Assert.DoesNotContain(Vector128<ulong>.Zero, PowersOf(aead));
        aead.Dispose();
        Assert.All(RoundKeysOf(aead), static key => Assert.Equal(Vector128<byte>.Zero, key));
        Assert.All(PowersOf(aead), static power => Assert.Equal(Vector128<ulong>.Zero, power));
        var tag = new byte[Aead.TagLength];
        Assert.Throws<ObjectDisposedException>(() => aead.Seal(new byte[Aead.NonceLength], default, tag, default));
        Assert.Throws<ObjectDisposedException>(() => aead.TryOpen(new byte[Aead.NonceLength], default, tag, default));
    }

    [Fact]
    public void Keys_of_other_lengths_are_refused()
    {
        Assert.SkipUnless(AesGcmIntrinsics.IsSupported, "the processor has no AES instructions");
        Assert.Throws<ArgumentException>(() => new AesGcmIntrinsics(new byte[24]));
    }

    private static IEnumerable<Aead> Implementations(byte[] key)
    {
        yield return new PlatformAead(SuiteOf(key.Length), key);
        if (AesGcmIntrinsics.IsSupported)
            yield return new AesGcmIntrinsics(key);
    }

    private static CipherSuite SuiteOf(int keyLength) =>
        keyLength == 16 ? CipherSuite.Aes128GcmSha256 : CipherSuite.Aes256GcmSha384;

    private static string Zeros(int bytes) => new('0', 2 * bytes);

    // A message is its nonce, associated data, text and tag.
    private static void Seal(Aead aead, Span<byte> message, int associatedLength) => aead.Seal(
        message[..Aead.NonceLength], message[(Aead.NonceLength + associatedLength)..^Aead.TagLength],
        message[^Aead.TagLength..], message.Slice(Aead.NonceLength, associatedLength));

    private static bool TryOpen(Aead aead, Span<byte> message, int associatedLength) => aead.TryOpen(
        message[..Aead.NonceLength], message[(Aead.NonceLength + associatedLength)..^Aead.TagLength],
        message[^Aead.TagLength..], message.Slice(Aead.NonceLength, associatedLength));

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_roundKeys")]
    private static extern ref readonly Vector128<byte>[] RoundKeysOf(AesGcmIntrinsics aead);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_powers")]
    private static extern ref readonly Vector128<ulong>[] PowersOf(AesGcmIntrinsics aead);
}
