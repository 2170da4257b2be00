using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Mosaik.Quic.Tls;

/// <summary>
/// A key with X.509 certificates, as a server of address discovery has it, and the signatures of such keys (RFC 8446 §4.2.3).
/// Whether anybody trusts the certificates is not judged here.
/// </summary>
internal sealed class CertifiedKey
{
    private const ushort P256 = 0x0403;
    private const ushort P384 = 0x0503;
    private const ushort RsaPss = 0x0804;

    private readonly X509Certificate2 _certificate;

    private CertifiedKey(X509Certificate2 certificate, ushort scheme, IReadOnlyList<byte[]> chain) =>
        (_certificate, Scheme, Chain) = (certificate, scheme, chain);

    /// <summary>The schemes that are made and checked: ECDSA on P-256 and P-384, and RSA-PSS with SHA-256.</summary>
    public static ReadOnlySpan<ushort> Schemes => [P256, P384, RsaPss];

    /// <summary>How this key signs.</summary>
    public ushort Scheme { get; }

    /// <summary>Its certificate, and then those of its authorities, in DER.</summary>
    public IReadOnlyList<byte[]> Chain { get; }

    /// <summary>The key of a certificate that has its private half; null if it is of another kind.</summary>
    public static CertifiedKey? From(X509Certificate2 certificate, IEnumerable<X509Certificate2> authorities) =>
        SchemeOf(certificate) is { } scheme
            ? new CertifiedKey(certificate, scheme, [certificate.RawData, .. authorities.Select(static each => each.RawData)])
            : null;

    /// <summary>Whether the key of a certificate has signed this. False also for what is no certificate.</summary>
    public static bool Verify(byte[] certificate, ushort scheme, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        try
        {
            using var loaded = X509CertificateLoader.LoadCertificate(certificate);
            if (SchemeOf(loaded) != scheme)
                return false;
            using var rsa = loaded.GetRSAPublicKey();
            using var curve = loaded.GetECDsaPublicKey();
            return rsa?.VerifyData(data, signature, HashOf(scheme), RSASignaturePadding.Pss)
                ?? curve!.VerifyData(data, signature, HashOf(scheme), DSASignatureFormat.Rfc3279DerSequence);   // it has a scheme
        }
        catch (Exception e) when (e is CryptographicException or PlatformNotSupportedException)
        {
            return false;   // the bytes are the peer's; the handshake fails with a reason
        }
    }

    /// <summary>The signature of CertificateVerify.</summary>
    public byte[] Sign(ReadOnlySpan<byte> data)
    {
        using var rsa = _certificate.GetRSAPrivateKey();
        using var curve = _certificate.GetECDsaPrivateKey();
        return rsa?.SignData(data, HashOf(Scheme), RSASignaturePadding.Pss)
            ?? curve!.SignData(data, HashOf(Scheme), DSASignatureFormat.Rfc3279DerSequence);    // it has a scheme
    }

    private static HashAlgorithmName HashOf(ushort scheme) => scheme == P384 ? HashAlgorithmName.SHA384 : HashAlgorithmName.SHA256;

    private static ushort? SchemeOf(X509Certificate2 certificate)
    {
        using var rsa = certificate.GetRSAPublicKey();
        using var curve = certificate.GetECDsaPublicKey();
        return rsa is not null ? RsaPss : curve?.KeySize switch { 256 => P256, 384 => P384, _ => null };
    }
}
