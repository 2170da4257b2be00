using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tests.Crypto;

/// <summary>Tests the switch for the platform's AES-GCM. The switch is process-wide, so no other test runs at the same time.</summary>
[CollectionDefinition(nameof(PlatformAesSwitchTests), DisableParallelization = true)]
[Collection(nameof(PlatformAesSwitchTests))]
public sealed class PlatformAesSwitchTests : IDisposable
{
    private const string Switch = "Mosaik.Quic.UsePlatformAesGcm";

    public void Dispose() => AppContext.SetSwitch(Switch, false);

    [Theory]
    [InlineData(0x1301, 16), InlineData(0x1302, 32)]
    public void The_switch_selects_platform_ciphers_that_read_what_the_default_ones_write(int code, int keyLength)
    {
        var (suite, key, nonce, tag) = ((CipherSuite)code, new byte[keyLength], new byte[Aead.NonceLength], new byte[Aead.TagLength]);
        using var sender = Aead.Create(suite, key);
        Assert.Equal(AesGcmIntrinsics.IsSupported, sender is AesGcmIntrinsics);

        AppContext.SetSwitch(Switch, true);
        using var receiver = Aead.Create(suite, key);
        using var header = HeaderProtection.Create(suite, key);
        Assert.IsType<PlatformAead>(receiver);
        Assert.IsType<AesTransformHeaderProtection>(header);

        byte[] text = [1, 2, 3];
        sender.Seal(nonce, text, tag, "header"u8);
        Assert.True(receiver.TryOpen(nonce, text, tag, "header"u8));
        Assert.Equal([1, 2, 3], text);
    }
}
