namespace Mosaik.Quic.Tls;

/// <content>Reads Certificate and CertificateVerify of a server with X.509 certificates (RFC 8446 §4.4.2, §4.4.3).</content>
internal abstract partial class TlsHandshakeCore
{
    /// <summary>Stores the server's certificate chain. The chain's length is bounded by the maximum message size.</summary>
    private protected bool HandleX509Certificate(ReadOnlySpan<byte> message)
    {
        var reader = new TlsReader(message[TlsConstants.HeaderLength..]);
        if (!reader.TryReadVector8(out var context) || !reader.TryReadVector24(out var list) || !reader.IsEmpty || list.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed Certificate");
        if (!context.IsEmpty)
            return Fail(TlsAlert.IllegalParameter, "Certificate with a request context");
        var chain = new List<byte[]>();
        for (reader = new TlsReader(list); !reader.IsEmpty;)
        {
            if (!reader.TryReadVector24(out var certificate) || !reader.TryReadVector16(out var extensions) || certificate.IsEmpty)
                return Fail(TlsAlert.DecodeError, "malformed certificate entry");
            if (!extensions.IsEmpty)
                return Fail(TlsAlert.UnsupportedExtension, "a certificate entry with extensions");
            chain.Add(certificate.ToArray());
        }
        PeerCertificates = chain;
        Transcript.Append(message);
        return true;
    }

    /// <summary>Verifies the transcript signature with the leaf certificate's public key.</summary>
    private protected bool HandleX509CertificateVerify(ReadOnlySpan<byte> message)
    {
        var reader = new TlsReader(message[TlsConstants.HeaderLength..]);
        if (!reader.TryReadUInt16(out var scheme) || !reader.TryReadVector16(out var signature) || !reader.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed CertificateVerify");
        if (!CertifiedKey.Schemes.Contains(scheme))
            return Fail(TlsAlert.IllegalParameter, "CertificateVerify with a scheme that was not offered");
        var signedBytes = BuildCurrentSignatureInput(signerIsServer: true, stackalloc byte[MaxSignatureInputLength]);
        if (!CertifiedKey.Verify(PeerCertificates[0], scheme, signedBytes, signature))
            return Fail(TlsAlert.DecryptError, "the CertificateVerify signature does not match the certificate");
        Transcript.Append(message);
        return true;
    }
}
