using System.Security.Cryptography;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tests.Crypto;

/// <summary>Not every system has every suite.</summary>
internal static class SystemCiphers
{
    /// <summary>Skips a test of a suite that this system lacks.</summary>
    public static void Need(CipherSuite suite) => Assert.SkipWhen(
        suite == CipherSuite.ChaCha20Poly1305Sha256 && !ChaCha20Poly1305.IsSupported, "this system has no ChaCha20-Poly1305");
}
