using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Tickets.Tdx;

/// <summary>
/// An Intel TDX attestation quote, version 4 or 5, with a P-256 attestation key. <b>The quote is parsed, but not
/// verified.</b>
/// </summary>
public sealed class TdxQuote
{
    private const int HeaderBytes = 48, BodyBytes = 584, Tdx15BodyBytes = 648, SignatureBytes = 64, KeyBytes = 64;
    private const int AttributesOffset = 120, MrtdOffset = 136, RtmrOffset = 328, ReportDataOffset = 520;
    private const int EcdsaP256 = 2, TeeTdx = 0x81;

    private readonly ReadOnlyMemory<byte> _body;

    private TdxQuote(byte[] bytes, int bodyOffset, int bodyEnd, int certificationBytes)
    {
        Bytes = bytes;
        _body = Bytes[bodyOffset..bodyEnd];
        SignedBytes = Bytes[..bodyEnd];
        var signatureData = Bytes[(bodyEnd + sizeof(uint))..];
        Signature = signatureData[..SignatureBytes];
        AttestationKey = signatureData.Slice(SignatureBytes, KeyBytes);
        CertificationType = BinaryPrimitives.ReadUInt16LittleEndian(signatureData.Span[(SignatureBytes + KeyBytes)..]);
        Certification = signatureData.Slice(SignatureBytes + KeyBytes + 6, certificationBytes);
        Measurements = new TdxMeasurements { Mrtd = ReadRegister(MrtdOffset), Rtmr0 = ReadRtmr(0), Rtmr1 = ReadRtmr(1), Rtmr2 = ReadRtmr(2), Rtmr3 = ReadRtmr(3) };

        string ReadRtmr(int index) => ReadRegister(RtmrOffset + (index * TdxMeasurements.RegisterLength));
        string ReadRegister(int offset) => Convert.ToHexStringLower(_body.Span.Slice(offset, TdxMeasurements.RegisterLength));
    }

    /// <summary>The complete quote, to pass to a verification library.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>The version of the quote format: 4 or 5.</summary>
    public int Version => BinaryPrimitives.ReadUInt16LittleEndian(Bytes.Span);

    /// <summary>The measurements of the software that the quote claims is running.</summary>
    public TdxMeasurements Measurements { get; }

    /// <summary>The 64 bytes of report data that the trust domain supplied when it requested the quote.</summary>
    public ReadOnlyMemory<byte> ReportData => _body.Slice(ReportDataOffset, 64);

    /// <summary>Whether the trust domain has a debug attribute that lets its host inspect or modify it.</summary>
    public bool IsDebug => _body.Span[AttributesOffset] != 0;

    /// <summary>The bytes that <see cref="Signature"/> covers: the header and the body.</summary>
    public ReadOnlyMemory<byte> SignedBytes { get; }

    /// <summary>The ECDSA signature with SHA-256, as r followed by s.</summary>
    public ReadOnlyMemory<byte> Signature { get; }

    /// <summary>
    /// The public key that signed the quote, as x followed by y. <see cref="Certification"/> establishes who owns the
    /// key.
    /// </summary>
    public ReadOnlyMemory<byte> AttestationKey { get; }

    /// <summary>
    /// The type of the <see cref="Certification"/> data. It is usually 6: the quoting enclave's report, its signature,
    /// and the certificate chain to Intel's root.
    /// </summary>
    public int CertificationType { get; }

    /// <summary>The certification data, in the format that <see cref="CertificationType"/> specifies.</summary>
    public ReadOnlyMemory<byte> Certification { get; }

    /// <summary>Parses a quote. Trailing bytes, such as the rest of a buffer, are kept but not examined.</summary>
    /// <param name="bytes">The bytes to parse, which may be untrusted. They are copied.</param>
    /// <param name="quote">The parsed quote, or null if parsing failed.</param>
    /// <returns>False if the bytes are not a supported quote or are truncated.</returns>
    public static bool TryParse(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out TdxQuote? quote)
    {
        // The certification data and a version 5 body each follow 6 bytes: a 16-bit type and a 32-bit size.
        const int minSignatureDataBytes = SignatureBytes + KeyBytes + 6;
        quote = null;
        if (bytes.Length < HeaderBytes + 6 || ReadUInt16(bytes, 2) != EcdsaP256 || ReadUInt32(bytes, 4) != TeeTdx)
            return false;
        var (bodyOffset, bodyBytes) = (ReadUInt16(bytes, 0), ReadUInt16(bytes, HeaderBytes), ReadUInt32(bytes, HeaderBytes + 2)) switch
        {
            (4, _, _) => (HeaderBytes, BodyBytes), // (version, body type, body size)
            (5, 2, BodyBytes) => (HeaderBytes + 6, BodyBytes),
            (5, 3, Tdx15BodyBytes) => (HeaderBytes + 6, Tdx15BodyBytes),
            _ => (0, 0),
        };
        var bodyEnd = bodyOffset + bodyBytes;
        var signatureDataOffset = bodyEnd + sizeof(uint);
        if (bodyBytes == 0 || bytes.Length < signatureDataOffset + minSignatureDataBytes)
            return false;
        var (signatureDataBytes, certificationBytes) = (ReadUInt32(bytes, bodyEnd), ReadUInt32(bytes, signatureDataOffset + minSignatureDataBytes - sizeof(uint)));
        if (signatureDataBytes > bytes.Length - signatureDataOffset || certificationBytes > signatureDataBytes - minSignatureDataBytes)
            return false;
        quote = new TdxQuote(bytes.ToArray(), bodyOffset, bodyEnd, (int)certificationBytes);
        return true;
    }

    private static int ReadUInt16(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadUInt16LittleEndian(bytes[offset..]);

    private static long ReadUInt32(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadUInt32LittleEndian(bytes[offset..]);
}
