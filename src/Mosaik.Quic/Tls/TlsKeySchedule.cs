using System.Security.Cryptography;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>
/// The key schedule of RFC 8446 §7.1 without pre-shared keys: early secret → handshake secret → master secret, and the traffic and exporter
/// secrets derived from them.
/// </summary>
/// <remarks>
/// Call <see cref="DeriveHandshakeSecrets"/> with the transcript hash through ServerHello, and then <see cref="DeriveApplicationSecrets"/> with the
/// transcript hash through the server's Finished. The master secret overwrites the handshake secret, and disposing zeroes all secrets. No
/// resumption secret is derived, because session resumption is not supported.
/// </remarks>
internal sealed class TlsKeySchedule : IDisposable
{
    /// <summary>The length of the longest supported hash, SHA-384.</summary>
    internal const int MaxHashLength = 48;

    // Secrets that do not depend on the handshake are derived once per process (RFC 8446 §7.1, PSK = 0).
    private static readonly byte[] DerivedEarlySha256 = DeriveFromEarly(HashAlgorithmName.SHA256, 32);
    private static readonly byte[] DerivedEarlySha384 = DeriveFromEarly(HashAlgorithmName.SHA384, 48);
    private static readonly byte[] EmptyHashSha256 = SHA256.HashData([]);
    private static readonly byte[] EmptyHashSha384 = SHA384.HashData([]);

    private readonly HashAlgorithmName _hash;
    private readonly int _hashLength;

    // All secrets, back to back in the order of the Secret enum.
    private readonly byte[] _secrets;

    internal TlsKeySchedule(CipherSuite suite)
    {
        _hash = suite.Hash;
        _hashLength = suite.HashLength;
        _secrets = new byte[(int)Secret.Count * _hashLength];
    }

    private enum Secret { Current, ClientHandshake, ServerHandshake, ClientApplication, ServerApplication, Exporter, Count }

    /// <summary>The handshake secret, and after <see cref="DeriveApplicationSecrets"/> the master secret.</summary>
    internal ReadOnlySpan<byte> CurrentSecret => GetSecret(Secret.Current);

    internal ReadOnlySpan<byte> ClientHandshakeTraffic => GetSecret(Secret.ClientHandshake);

    internal ReadOnlySpan<byte> ServerHandshakeTraffic => GetSecret(Secret.ServerHandshake);

    internal ReadOnlySpan<byte> ClientApplicationTraffic => GetSecret(Secret.ClientApplication);

    internal ReadOnlySpan<byte> ServerApplicationTraffic => GetSecret(Secret.ServerApplication);

    internal ReadOnlySpan<byte> ExporterMaster => GetSecret(Secret.Exporter);

    private ReadOnlySpan<byte> EmptyHash => _hashLength == MaxHashLength ? EmptyHashSha384 : EmptyHashSha256;

    /// <summary>Derives the handshake secret and the handshake traffic secrets from the key exchange's shared secret.</summary>
    internal void DeriveHandshakeSecrets(ReadOnlySpan<byte> sharedSecret, ReadOnlySpan<byte> transcriptHash)
    {
        var salt = _hashLength == MaxHashLength ? DerivedEarlySha384 : DerivedEarlySha256;
        HKDF.Extract(_hash, sharedSecret, salt, GetSecret(Secret.Current));
        Derive("c hs traffic"u8, transcriptHash, GetSecret(Secret.ClientHandshake));
        Derive("s hs traffic"u8, transcriptHash, GetSecret(Secret.ServerHandshake));
    }

    /// <summary>
    /// Derives the master secret, the first application traffic secrets and the exporter master secret.
    /// </summary>
    internal void DeriveApplicationSecrets(ReadOnlySpan<byte> transcriptHash)
    {
        Span<byte> salt = stackalloc byte[_hashLength];
        Span<byte> zeros = stackalloc byte[_hashLength];
        zeros.Clear();
        Derive("derived"u8, EmptyHash, salt);
        HKDF.Extract(_hash, zeros, salt, GetSecret(Secret.Current));
        CryptographicOperations.ZeroMemory(salt);
        Derive("c ap traffic"u8, transcriptHash, GetSecret(Secret.ClientApplication));
        Derive("s ap traffic"u8, transcriptHash, GetSecret(Secret.ServerApplication));
        Derive("exp master"u8, transcriptHash, GetSecret(Secret.Exporter));
    }

    /// <summary>Computes the verify_data of a Finished message from a handshake traffic secret (RFC 8446 §4.4.4).</summary>
    internal ReadOnlySpan<byte> ComputeFinished(
        ReadOnlySpan<byte> trafficSecret,
        ReadOnlySpan<byte> transcriptHash,
        Span<byte> destination)
    {
        Span<byte> key = stackalloc byte[_hashLength];
        HkdfLabel.Expand(_hash, trafficSecret, "finished"u8, default, key);
        var length = CryptographicOperations.HmacData(_hash, key, transcriptHash, destination);
        CryptographicOperations.ZeroMemory(key);
        return destination[..length];
    }

    /// <summary>Exported keying material (RFC 8446 §7.5).</summary>
    internal void Export(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        Export(_hash, ExporterMaster, label, context, output);

    /// <summary>Exported keying material from a given exporter master secret.</summary>
    internal static void Export(
        HashAlgorithmName hash,
        ReadOnlySpan<byte> exporterMaster,
        ReadOnlySpan<byte> label,
        ReadOnlySpan<byte> context,
        Span<byte> output)
    {
        var length = exporterMaster.Length;
        var isSha384 = length == MaxHashLength;
        Span<byte> secret = stackalloc byte[length];
        Span<byte> contextHash = stackalloc byte[length];
        CryptographicOperations.HashData(hash, context, contextHash);
        HkdfLabel.Expand(hash, exporterMaster, label, isSha384 ? EmptyHashSha384 : EmptyHashSha256, secret);
        HkdfLabel.Expand(hash, secret, "exporter"u8, contextHash, output);
        CryptographicOperations.ZeroMemory(secret);
    }

    /// <summary>
    /// Zeroes all secrets except the exporter secret. Call as soon as the packet keys have been derived, because a leaked traffic secret
    /// would reveal every later key generation.
    /// </summary>
    internal void ClearAllButExporter() => CryptographicOperations.ZeroMemory(_secrets.AsSpan(0, (int)Secret.Exporter * _hashLength));

    public void Dispose() => CryptographicOperations.ZeroMemory(_secrets);

    private Span<byte> GetSecret(Secret secret) => _secrets.AsSpan((int)secret * _hashLength, _hashLength);

    private void Derive(ReadOnlySpan<byte> label, ReadOnlySpan<byte> transcriptHash, Span<byte> destination) =>
        HkdfLabel.Expand(_hash, GetSecret(Secret.Current), label, transcriptHash, destination);

    private static byte[] DeriveFromEarly(HashAlgorithmName hash, int length)
    {
        var zeros = new byte[length];
        var derivedSecret = new byte[length];
        HkdfLabel.Expand(hash, HKDF.Extract(hash, zeros, zeros), "derived"u8, CryptographicOperations.HashData(hash, []), derivedSecret);
        return derivedSecret;
    }
}
