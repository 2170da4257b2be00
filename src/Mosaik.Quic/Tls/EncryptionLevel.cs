namespace Mosaik.Quic.Tls;

/// <summary>The encryption levels of CRYPTO data (RFC 9001 §2.1). There is no 0-RTT.</summary>
internal enum EncryptionLevel
{
    Initial = 0,

    Handshake = 1,

    OneRtt = 2,
}
