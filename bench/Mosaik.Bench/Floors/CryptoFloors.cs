using System.Security.Cryptography;
using Mosaik.Bench.Contracts;
using Mosaik.Quic.Crypto;

namespace Mosaik.Bench.Floors;

/// <summary>Baseline measurements (floors) of the cryptographic primitives used by packets and handshakes.</summary>
internal static class CryptoFloors
{
    /// <summary>Measures AES-GCM encryption, with either the transport's implementation or the base class library's.</summary>
    public static FloorResult Seal(TimeSpan window, int length, bool usePlatform)
    {
        const CipherSuite Suite = CipherSuite.Aes128GcmSha256;
        var key = new byte[16];
        using var aead = usePlatform ? new PlatformAead(Suite, key) : Aead.Create(Suite, key);
        var (nonce, data, tag) = (new byte[Aead.NonceLength], new byte[length], new byte[Aead.TagLength]);
        return Time(window, n =>
        {
            for (var i = 0; i < n; i++)
                aead.Seal(nonce, data, tag, default);
        });
    }

    public static FloorResult Packet(TimeSpan window)
    {
        using var cipher = new PacketCipher();
        var packet = new byte[NativeUdp.DatagramSize];
        return Time(window, n =>
        {
            for (var i = 0; i < n; i++)
                cipher.Seal(packet, (uint)i);
        });
    }

    public static FloorResult Hkdf(TimeSpan window)
    {
        var (secret, output) = (new byte[32], new byte[32]);
        return Time(window, n =>
        {
            for (var i = 0; i < n; i++)
                HKDF.Expand(HashAlgorithmName.SHA256, secret, output, []);
        });
    }

    public static FloorResult Sha256(TimeSpan window, int length)
    {
        var (data, output) = (new byte[length], new byte[32]);
        return Time(window, n =>
        {
            for (var i = 0; i < n; i++)
                SHA256.HashData(data, output);
        });
    }

    private static FloorResult Time(TimeSpan window, Action<int> runMany)
    {
        var plan = new RunPlan("", Placement.Free, 1, window / 2, window, IsQuick: true);
        var sample = TimedLoop.Time(plan, runMany);
        return new FloorResult(sample.Value, "ns/op", false) { Samples = sample.Operations };
    }
}
