using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>The supported TLS 1.3 cipher suites. The values are the TLS code points.</summary>
internal enum CipherSuite : ushort
{
    /// <summary>AES-128-GCM with SHA-256; also the suite of Initial packets.</summary>
    Aes128GcmSha256 = 0x1301,

    /// <summary>AES-256-GCM with SHA-384. Endpoints with default options negotiate this suite.</summary>
    Aes256GcmSha384 = 0x1302,

    /// <summary>ChaCha20-Poly1305 with SHA-256.</summary>
    ChaCha20Poly1305Sha256 = 0x1303,
}

/// <summary>The sizes, hash and packet limits of each cipher suite.</summary>
internal static class CipherSuiteExtensions
{
    // RFC 9001 §6.6.
    private const ulong AesGcmConfidentialityLimit = 1UL << 23;
    private const ulong AesGcmIntegrityLimit = 1UL << 52;
    private const ulong ChaCha20IntegrityLimit = 1UL << 36;

    extension(CipherSuite suite)
    {
        /// <summary>Whether the value is one of the three supported suites.</summary>
        public bool IsKnown => suite is >= CipherSuite.Aes128GcmSha256 and <= CipherSuite.ChaCha20Poly1305Sha256;

        /// <summary>Whether the OS supports the suite. Windows 10 and Server 2019 lack ChaCha20-Poly1305.</summary>
        public bool IsAvailable => suite != CipherSuite.ChaCha20Poly1305Sha256 || ChaCha20Poly1305.IsSupported;

        /// <summary>Length of the packet key and of the header-protection key in bytes.</summary>
        public int KeyLength => suite == CipherSuite.Aes128GcmSha256 ? 16 : 32;

        /// <summary>The hash length in bytes, which is also the length of every secret in the key schedule.</summary>
        public int HashLength => suite == CipherSuite.Aes256GcmSha384 ? 48 : 32;

        public HashAlgorithmName Hash =>
            suite == CipherSuite.Aes256GcmSha384 ? HashAlgorithmName.SHA384 : HashAlgorithmName.SHA256;

        /// <summary>How many packets may be encrypted with one key.</summary>
        public ulong ConfidentialityLimit =>
            suite == CipherSuite.ChaCha20Poly1305Sha256 ? ulong.MaxValue : AesGcmConfidentialityLimit;

        /// <summary>How many packets may fail authentication before the connection must close.</summary>
        public ulong IntegrityLimit =>
            suite == CipherSuite.ChaCha20Poly1305Sha256 ? ChaCha20IntegrityLimit : AesGcmIntegrityLimit;
    }
}
