using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Mosaik.Quic.Tls;

/// <summary>
/// The private key and X.509 certificate chain of a QUIC address discovery server. Creates and verifies TLS signatures (RFC 8446 §4.2.3),
/// but does not check whether a chain is trusted.
/// </summary>
internal sealed class CertifiedKey
{
    private const ushort EcdsaP256Scheme = 0x0403;
    private const ushort EcdsaP384Scheme = 0x0503;
    private const ushort RsaPssScheme = 0x0804;

    private readonly X509Certificate2 _certificate;

    private CertifiedKey(X509Certificate2 certificate, ushort scheme, IReadOnlyList<byte[]> chain) =>
        (_certificate, Scheme, Chain) = (certificate, scheme, chain);

    /// <summary>The supported signature schemes: ECDSA on P-256 and P-384, and RSA-PSS with SHA-256.</summary>
    public static ReadOnlySpan<ushort> Schemes => [EcdsaP256Scheme, EcdsaP384Scheme, RsaPssScheme];

    public ushort Scheme { get; }

    /// <summary>The DER certificate chain, leaf first.</summary>
    public IReadOnlyList<byte[]> Chain { get; }

    /// <summary>Wraps a certificate that has a private key. Returns null if the key type is unsupported.</summary>
    public static CertifiedKey? FromCertificate(X509Certificate2 certificate, IEnumerable<X509Certificate2> authorities) =>
        GetScheme(certificate) is { } scheme
            ? new CertifiedKey(certificate, scheme, [certificate.RawData, .. authorities.Select(static authority => authority.RawData)])
            : null;

    /// <summary>Verifies a signature with a certificate's public key. Returns false for a malformed certificate.</summary>
    public static bool Verify(byte[] certificate, ushort scheme, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        try
        {
            using var parsedCertificate = X509CertificateLoader.LoadCertificate(certificate);
            if (GetScheme(parsedCertificate) != scheme)
                return false;
            using var rsa = parsedCertificate.GetRSAPublicKey();
            using var ecdsa = parsedCertificate.GetECDsaPublicKey();
            return rsa?.VerifyData(data, signature, GetHashAlgorithm(scheme), RSASignaturePadding.Pss)
                ?? ecdsa!.VerifyData(data, signature, GetHashAlgorithm(scheme), DSASignatureFormat.Rfc3279DerSequence);   // not RSA, so ECDSA
        }
        catch (Exception e) when (e is CryptographicException or PlatformNotSupportedException)
        {
            return false;   // malformed peer input; the caller fails the handshake
        }
    }

    /// <summary>Creates the CertificateVerify signature.</summary>
    public byte[] Sign(ReadOnlySpan<byte> data)
    {
        using var rsa = _certificate.GetRSAPrivateKey();
        using var ecdsa = _certificate.GetECDsaPrivateKey();
        return rsa?.SignData(data, GetHashAlgorithm(Scheme), RSASignaturePadding.Pss)
            ?? ecdsa!.SignData(data, GetHashAlgorithm(Scheme), DSASignatureFormat.Rfc3279DerSequence);    // not RSA, so ECDSA
    }

    private static HashAlgorithmName GetHashAlgorithm(ushort scheme) => scheme == EcdsaP384Scheme ? HashAlgorithmName.SHA384 : HashAlgorithmName.SHA256;

    private static ushort? GetScheme(X509Certificate2 certificate)
    {
        using var rsa = certificate.GetRSAPublicKey();
        using var ecdsa = certificate.GetECDsaPublicKey();
        return rsa is not null ? RsaPssScheme : ecdsa?.KeySize switch { 256 => EcdsaP256Scheme, 384 => EcdsaP384Scheme, _ => null };
    }
}
