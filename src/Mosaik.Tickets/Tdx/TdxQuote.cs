using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Tickets.Tdx;

/// <summary>
/// An Intel TDX attestation quote, version 4 or 5, with a P-256 attestation key. <b>The quote is parsed, but not
/// verified.</b>
/// </summary>
/// <remarks>A quote is a signed statement from the hardware about the software in a confidential virtual machine, the trust domain.</remarks>
public sealed class TdxQuote
{
    // A quote is: header, body, 32-bit size of the signature data, signature data (signature, attestation key, certification data).
    // A descriptor, which is a 16-bit type and a 32-bit size, precedes the certification data and, in version 5, the body.
    // The body has one layout for TDX 1.0 (Tdx10). TDX 1.5 (Tdx15) appends fields to it, and the extended body of TDX 1.5 appends more.
    private const int HeaderBytes = 48, Tdx10BodyBytes = 584, Tdx15BodyBytes = 648, ExtendedBodyBytes = 885, SignatureBytes = 64, KeyBytes = 64, DescriptorBytes = 6;
    private const int VersionOffset = 0, KeyTypeOffset = 2, TeeTypeOffset = 4; // in the header
    private const int AttributesOffset = 120, MrtdOffset = 136, RtmrOffset = 328, ReportDataOffset = 520; // in the body
    private const int CertificationOffset = SignatureBytes + KeyBytes + DescriptorBytes; // in the signature data
    private const int EcdsaP256 = 2, TeeTdx = 0x81, Tdx10BodyType = 2, Tdx15BodyType = 3, ExtendedBodyType = 4;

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
        Certification = signatureData.Slice(CertificationOffset, certificationBytes);
        Measurements = new TdxMeasurements
        {
            Mrtd = ReadRegister(MrtdOffset), // the build-time measurement
            Rtmr0 = ReadRtmr(0), // the runtime measurement registers
            Rtmr1 = ReadRtmr(1),
            Rtmr2 = ReadRtmr(2),
            Rtmr3 = ReadRtmr(3),
        };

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
        quote = null;
        if (bytes.Length < HeaderBytes + DescriptorBytes)
            return false;
        if (ReadUInt16(bytes, KeyTypeOffset) != EcdsaP256 || ReadUInt32(bytes, TeeTypeOffset) != TeeTdx)
            return false;
        var bodyDescriptor = (Type: ReadUInt16(bytes, HeaderBytes), Size: ReadUInt32(bytes, HeaderBytes + sizeof(ushort)));
        var (bodyOffset, bodyBytes) = ReadUInt16(bytes, VersionOffset) switch
        {
            4 => (HeaderBytes, Tdx10BodyBytes),
            5 when bodyDescriptor is (Tdx10BodyType, Tdx10BodyBytes) or (Tdx15BodyType, Tdx15BodyBytes) or (ExtendedBodyType, ExtendedBodyBytes) =>
                (HeaderBytes + DescriptorBytes, (int)bodyDescriptor.Size),
            _ => (0, 0), // unsupported
        };
        var bodyEnd = bodyOffset + bodyBytes;
        var signatureDataOffset = bodyEnd + sizeof(uint);
        if (bodyBytes == 0 || bytes.Length < signatureDataOffset + CertificationOffset)
            return false;
        var signatureDataBytes = ReadUInt32(bytes, bodyEnd);
        var certificationBytes = ReadUInt32(bytes, signatureDataOffset + CertificationOffset - sizeof(uint));
        if (signatureDataBytes > bytes.Length - signatureDataOffset || certificationBytes > signatureDataBytes - CertificationOffset)
            return false;
        quote = new TdxQuote(bytes.ToArray(), bodyOffset, bodyEnd, (int)certificationBytes);
        return true;
    }

    private static int ReadUInt16(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadUInt16LittleEndian(bytes[offset..]);

    private static long ReadUInt32(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadUInt32LittleEndian(bytes[offset..]);
}
