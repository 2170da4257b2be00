using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tests.Crypto;

public sealed class SipHashTests
{
    /// <summary>The vector of its authors for 16 bytes.</summary>
    [Fact]
    public void Published_vector()
    {
        byte[] bytes = [.. Enumerable.Range(0, SipHash.Length).Select(static i => (byte)i)];
        Assert.Equal(0x3f2acc7f57c29bdbUL, new SipHash(bytes).Compute(bytes));
    }
}
