using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Tickets.Tdx;

/// <summary>A quote of Intel TDX, version 4 or 5, with a key of P-256. <b>Parsed, not verified.</b></summary>
public sealed class TdxQuote
{
    private const int HeaderBytes = 48, BodyBytes = 584, Body15Bytes = 648, SignatureBytes = 64, KeyBytes = 64;
    private const int AttributesAt = 120, MrtdAt = 136, RtmrAt = 328, ReportDataAt = 520;
    private const int EcdsaP256 = 2, TeeTdx = 0x81;

    private readonly ReadOnlyMemory<byte> _body;

    private TdxQuote(byte[] bytes, int bodyAt, int bodyEnd, int certificationBytes)
    {
        Bytes = bytes;
        _body = Bytes[bodyAt..bodyEnd];
        SignedBytes = Bytes[..bodyEnd];
        var proof = Bytes[(bodyEnd + sizeof(uint))..];
        Signature = proof[..SignatureBytes];
        AttestationKey = proof.Slice(SignatureBytes, KeyBytes);
        CertificationType = BinaryPrimitives.ReadUInt16LittleEndian(proof.Span[(SignatureBytes + KeyBytes)..]);
        Certification = proof.Slice(SignatureBytes + KeyBytes + 6, certificationBytes);
        Measurements = new TdxMeasurements { Mrtd = Register(MrtdAt), Rtmr0 = Rtmr(0), Rtmr1 = Rtmr(1), Rtmr2 = Rtmr(2), Rtmr3 = Rtmr(3) };

        string Rtmr(int index) => Register(RtmrAt + (index * TdxMeasurements.Bytes));
        string Register(int at) => Convert.ToHexStringLower(_body.Span.Slice(at, TdxMeasurements.Bytes));
    }

    /// <summary>All of it, as a library for verification takes it.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>4 or 5.</summary>
    public int Version => BinaryPrimitives.ReadUInt16LittleEndian(Bytes.Span);

    /// <summary>What it says that runs.</summary>
    public TdxMeasurements Measurements { get; }

    /// <summary>The 64 bytes that the domain has asked to be quoted with.</summary>
    public ReadOnlyMemory<byte> ReportData => _body.Slice(ReportDataAt, 64);

    /// <summary>Whether an attribute says that the host can look into the domain, or change it.</summary>
    public bool IsDebug => _body.Span[AttributesAt] != 0;

    /// <summary>What <see cref="Signature"/> covers: header and body.</summary>
    public ReadOnlyMemory<byte> SignedBytes { get; }

    /// <summary>ECDSA with SHA-256, r ‖ s.</summary>
    public ReadOnlyMemory<byte> Signature { get; }

    /// <summary>The key that has signed, x ‖ y. <see cref="Certification"/> says whose it is.</summary>
    public ReadOnlyMemory<byte> AttestationKey { get; }

    /// <summary>Usually 6: the report of the quoting enclave, its signature, and the chain of certificates up to Intel's root.</summary>
    public int CertificationType { get; }

    /// <summary>The data of that type.</summary>
    public ReadOnlyMemory<byte> Certification { get; }

    /// <summary>Reads a quote; what follows it, such as the rest of a buffer, is kept and not looked at.</summary>
    /// <param name="bytes">From a stranger; copied.</param>
    /// <param name="quote">The quote.</param>
    /// <returns>False if it is none of this kind, or a length in it reaches beyond its end.</returns>
    public static bool TryParse(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out TdxQuote? quote)
    {
        const int fixedProof = SignatureBytes + KeyBytes + 6;
        quote = null;
        if (bytes.Length < HeaderBytes + 6 || Short(bytes, 2) != EcdsaP256 || Long(bytes, 4) != TeeTdx)
            return false;
        var (bodyAt, bodyBytes) = (Short(bytes, 0), Short(bytes, HeaderBytes), Long(bytes, HeaderBytes + 2)) switch
        {
            (4, _, _) => (HeaderBytes, BodyBytes),
            (5, 2, BodyBytes) => (HeaderBytes + 6, BodyBytes),
            (5, 3, Body15Bytes) => (HeaderBytes + 6, Body15Bytes),
            _ => (0, 0),
        };
        var bodyEnd = bodyAt + bodyBytes;
        var proofAt = bodyEnd + sizeof(uint);
        if (bodyBytes == 0 || bytes.Length < proofAt + fixedProof)
            return false;
        var (proofBytes, certificationBytes) = (Long(bytes, bodyEnd), Long(bytes, proofAt + fixedProof - sizeof(uint)));
        if (proofBytes > bytes.Length - proofAt || certificationBytes > proofBytes - fixedProof)
            return false;
        quote = new TdxQuote(bytes.ToArray(), bodyAt, bodyEnd, (int)certificationBytes);
        return true;
    }

    private static int Short(ReadOnlySpan<byte> bytes, int at) => BinaryPrimitives.ReadUInt16LittleEndian(bytes[at..]);

    private static long Long(ReadOnlySpan<byte> bytes, int at) => BinaryPrimitives.ReadUInt32LittleEndian(bytes[at..]);
}
