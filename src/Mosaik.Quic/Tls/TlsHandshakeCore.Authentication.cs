using System.Security.Cryptography;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

// Writes and verifies Certificate, CertificateVerify and Finished, which are the same in both directions (RFC 8446 §4.4). A handler rejects
// a message by calling Fail, which records the alert and returns false.
internal abstract partial class TlsHandshakeCore
{
    private const int SignaturePaddingLength = 64;
    private const byte SignaturePaddingByte = 0x20;

    private static ReadOnlySpan<byte> ServerContext => "TLS 1.3, server CertificateVerify"u8;

    private static ReadOnlySpan<byte> ClientContext => "TLS 1.3, client CertificateVerify"u8;

    /// <summary>
    /// The maximum length of the content that CertificateVerify signs: padding, the 33-byte context, a zero byte and the hash.
    /// </summary>
    internal const int MaxSignatureInputLength = SignaturePaddingLength + 33 + 1 + TlsKeySchedule.MaxHashLength;

    /// <summary>Builds the content that CertificateVerify signs and returns the written part.</summary>
    internal static ReadOnlySpan<byte> BuildSignatureInput(
        bool signerIsServer,
        ReadOnlySpan<byte> transcriptHash,
        Span<byte> destination)
    {
        var context = signerIsServer ? ServerContext : ClientContext;
        destination[..SignaturePaddingLength].Fill(SignaturePaddingByte);
        var length = SignaturePaddingLength;
        context.CopyTo(destination[length..]);
        length += context.Length;
        destination[length++] = 0;
        transcriptHash.CopyTo(destination[length..]);
        return destination[..(length + transcriptHash.Length)];
    }

    /// <summary>
    /// Writes our Certificate, CertificateVerify and Finished messages and adds them to the transcript. Uses the X.509 chain of
    /// <paramref name="certifiedKey"/> if given, and otherwise the raw public key.
    /// </summary>
    private protected void WriteAuthentication(
        TlsWriter writer, bool signerIsServer, ReadOnlySpan<byte> trafficSecret, CertifiedKey? certifiedKey = null)
    {
        var start = writer.Length;
        var message = writer.BeginMessage(HandshakeType.Certificate);
        writer.WriteByte(0); // empty certificate_request_context
        var list = writer.BeginVector(lengthBytes: 3);
        var entryCount = certifiedKey is null ? 1 : certifiedKey.Chain.Count;
        for (var i = 0; i < entryCount; i++)
        {
            var entry = writer.BeginVector(lengthBytes: 3);
            if (certifiedKey is null)
                RawPublicKey.Write(writer, _settings.Identity.PublicKey.Span);
            else
                writer.WriteBytes(certifiedKey.Chain[i]);
            writer.End(entry);
            writer.WriteUInt16(0); // no extensions
        }
        writer.End(list);
        writer.End(message);
        Transcript.Append(writer.GetWrittenSpan(start));

        start = writer.Length;
        var signatureInput = BuildCurrentSignatureInput(signerIsServer, stackalloc byte[MaxSignatureInputLength]);
        message = writer.BeginMessage(HandshakeType.CertificateVerify);
        writer.WriteUInt16(certifiedKey?.Scheme ?? TlsConstants.Ed25519Scheme);
        var signature = writer.BeginVector(2);
        if (certifiedKey is null)
            _settings.Identity.Sign(signatureInput, writer.Reserve(Ed25519Strict.SignatureLength));
        else
            writer.WriteBytes(certifiedKey.Sign(signatureInput));
        writer.End(signature);
        writer.End(message);
        Transcript.Append(writer.GetWrittenSpan(start));
        WriteFinished(writer, trafficSecret);
    }

    private ReadOnlySpan<byte> BuildCurrentSignatureInput(bool signerIsServer, Span<byte> destination)
    {
        Span<byte> hash = stackalloc byte[TlsKeySchedule.MaxHashLength];
        var length = BuildSignatureInput(signerIsServer, Transcript.GetCurrentHash(hash), destination).Length;
        return destination[..length];
    }

    /// <summary>Writes the Finished message and adds it to the transcript.</summary>
    private protected void WriteFinished(TlsWriter writer, ReadOnlySpan<byte> trafficSecret)
    {
        Span<byte> hash = stackalloc byte[TlsKeySchedule.MaxHashLength];
        var start = writer.Length;
        var message = writer.BeginMessage(HandshakeType.Finished);
        // ServerHello, which precedes Finished, has created the key schedule.
        KeySchedule!.ComputeFinished(trafficSecret, Transcript.GetCurrentHash(hash), writer.Reserve(Transcript.HashLength));
        writer.End(message);
        Transcript.Append(writer.GetWrittenSpan(start));
    }

    /// <summary>Reads the peer's key from a Certificate message, which must have exactly one entry and no extensions.</summary>
    private protected bool HandleCertificate(
        ReadOnlySpan<byte> message,
        TlsAlert alertIfEmpty,
        out ReadOnlySpan<byte> peerKey)
    {
        peerKey = default;
        var reader = new TlsReader(message[TlsConstants.HeaderLength..]);
        if (!reader.TryReadVector8(out var context) || !reader.TryReadVector24(out var list) || !reader.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed Certificate");
        if (!context.IsEmpty)
            return Fail(TlsAlert.IllegalParameter, "Certificate with a request context");
        if (list.IsEmpty)
            return Fail(alertIfEmpty, "the peer sent no certificate");
        reader = new TlsReader(list);
        if (!reader.TryReadVector24(out var keyInfo) || !reader.TryReadVector16(out var extensions) || keyInfo.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed certificate entry");
        if (!reader.IsEmpty)
            return Fail(TlsAlert.BadCertificate, "more than one certificate entry");
        if (TlsExtensions.Validate(extensions) is { } alert)
            return Fail(alert, "malformed extensions of a certificate entry");
        if (!extensions.IsEmpty)
            return Fail(TlsAlert.UnsupportedExtension, "a certificate entry with extensions");
        if (!RawPublicKey.TryParse(keyInfo, out peerKey))
            return Fail(TlsAlert.BadCertificate, "the certificate is not an Ed25519 raw public key");
        peerKey.CopyTo(_peerKey);
        Transcript.Append(message);
        return true;
    }

    /// <summary>Verifies the peer's signature, which covers the transcript through the peer's Certificate message.</summary>
    private protected bool HandleCertificateVerify(ReadOnlySpan<byte> message, bool signerIsServer)
    {
        var reader = new TlsReader(message[TlsConstants.HeaderLength..]);
        if (!reader.TryReadUInt16(out var scheme) || !reader.TryReadVector16(out var signature) || !reader.IsEmpty)
            return Fail(TlsAlert.DecodeError, "malformed CertificateVerify");
        if (scheme != TlsConstants.Ed25519Scheme)
            return Fail(TlsAlert.IllegalParameter, "CertificateVerify with a scheme other than Ed25519");
        var signatureInput = BuildCurrentSignatureInput(signerIsServer, stackalloc byte[MaxSignatureInputLength]);
        if (!Ed25519Strict.Verify(_peerKey, signatureInput, signature))
            return Fail(TlsAlert.DecryptError, "the signature of CertificateVerify is wrong");
        Transcript.Append(message);
        return true;
    }

    /// <summary>Verifies the peer's Finished message and adds it to the transcript.</summary>
    private protected bool HandleFinished(ReadOnlySpan<byte> message, ReadOnlySpan<byte> trafficSecret)
    {
        var body = message[TlsConstants.HeaderLength..];
        if (body.Length != Transcript.HashLength)
            return Fail(TlsAlert.DecodeError, "malformed Finished");
        Span<byte> hash = stackalloc byte[TlsKeySchedule.MaxHashLength];
        Span<byte> expected = stackalloc byte[TlsKeySchedule.MaxHashLength];
        // Finished is accepted only after ServerHello, which creates the schedule.
        var verifyData = KeySchedule!.ComputeFinished(trafficSecret, Transcript.GetCurrentHash(hash), expected);
        if (!CryptographicOperations.FixedTimeEquals(verifyData, body))
            return Fail(TlsAlert.DecryptError, "the peer's Finished is wrong");
        Transcript.Append(message);
        return true;
    }
}
