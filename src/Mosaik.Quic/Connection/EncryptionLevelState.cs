using Mosaik.Quic.Crypto;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Streams;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// The state of one encryption level: the keys, the CRYPTO data in both directions, and the packet number space. The 1-RTT keys are stored
/// in <see cref="OneRttKeys"/> instead. With multipath, each path has its own 1-RTT instance and packet number space, and all these
/// instances share the CRYPTO data.
/// </summary>
internal sealed class EncryptionLevelState(EncryptionLevel level, PacketSpace space, CryptoStream crypto)
{
    public EncryptionLevel Level { get; } = level;

    public PacketSpace Space { get; } = space;

    public CryptoStream Crypto { get; } = crypto;

    /// <summary>The decryption keys; null before installation, after discard, and for 1-RTT.</summary>
    public PacketKeys? ReadKeys { get; set; }

    /// <summary>The encryption keys; null before installation, after discard, and for 1-RTT.</summary>
    public PacketKeys? WriteKeys { get; set; }

    public bool IsDiscarded { get; private set; }

    public PacketType PacketType => Level switch
    {
        EncryptionLevel.Initial => PacketType.Initial,
        EncryptionLevel.Handshake => PacketType.Handshake,
        _ => PacketType.OneRtt,
    };

    /// <summary>Permanently discards the keys and the CRYPTO data.</summary>
    public void Discard()
    {
        IsDiscarded = true;
        ReleaseKeys();
        Crypto.Dispose();
    }

    public void ReleaseKeys()
    {
        ReadKeys?.Dispose();
        WriteKeys?.Dispose();
        ReadKeys = null;
        WriteKeys = null;
    }
}
