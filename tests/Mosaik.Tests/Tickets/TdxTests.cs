using System.IO.Compression;
using System.Security.Cryptography;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Tickets.Tdx;
using static Mosaik.Tests.Tickets.Tokens;

namespace Mosaik.Tests.Tickets;

/// <summary>Tests TDX attestation quotes and their tickets. The quotes are synthetic and follow the published layout.</summary>
public sealed class TdxTests
{
    private static readonly DateTimeOffset Time = DateTimeOffset.FromUnixTimeSeconds(Now);
    private static readonly ECParameters Platform = ECDsa.Create(ECCurve.NamedCurves.nistP256).ExportParameters(true);

    private readonly TdxValidator _any = new(IsSignedByPlatform) { TimeProvider = Clock() };

    [Fact]
    public void Ids_are_those_of_the_vectors()
    {
        var (vectors, mrtd) = (Vectors.GetProperty("tdx"), Vectors.GetProperty("tdx").GetProperty("mrtdCriteria"));
        Assert.Equal(vectors.Text("emptyValidator"), _any.Signature.ToString());
        Assert.Equal(mrtd.Text("validatorSignature"), (_any with { Baseline = new() { Mrtd = mrtd.Text("mrtd").ToUpperInvariant() } }).Signature.ToString());
        var timed = _any with { MaxAge = TimeSpan.FromSeconds(300), NotBefore = Time.AddSeconds(-45), MaxLifetime = TimeSpan.FromDays(1) };
        Assert.Equal(vectors.GetProperty("ageAndLifetime").Text("signature"), timed.Signature.ToString());
        var binding = new TdxTicket.Binding(
            PeerId.FromRawUnchecked(Convert.FromHexString(new string('2', 64))), new string('3', 64), Time.AddSeconds(-45), Time, Expiration.Never);
        Assert.Equal(
            vectors.GetProperty("extraData").EnumerateArray().Select(static v => v.Text("signature")),
            [binding.Digest.ToString(), (binding with { Expiration = Expiration.At(Time.AddDays(1)) }).Digest.ToString()]);
    }

    [Theory, InlineData(4, 584), InlineData(5, 584), InlineData(5, 648), InlineData(5, 885)]
    public void A_quote_is_parsed_and_a_truncated_one_is_rejected(int version, int body)
    {
        var bytes = Quote(new byte[64], version, body);
        Assert.True(TdxQuote.TryParse(bytes, out var quote));
        Assert.Equal(new TdxMeasurements { Mrtd = Hex(1), Rtmr0 = Hex(2), Rtmr1 = Hex(3), Rtmr2 = Hex(4), Rtmr3 = Hex(5) }, quote.Measurements);
        Assert.Equal((version, 6, "chain"), (quote.Version, quote.CertificationType, System.Text.Encoding.ASCII.GetString(quote.Certification.Span)));
        Assert.True(IsSignedByPlatform(quote));
        for (var i = 0; i < bytes.Length; i++)
        {
            Assert.False(TdxQuote.TryParse(bytes.AsSpan(0, i), out _));
            byte[] changed = [.. bytes];
            changed[i] ^= 0xff;
            Assert.True(!TdxQuote.TryParse(changed, out var other) || (i >= 8 && other.Certification.Length <= 5));
        }
    }

    [Fact]
    public void A_ticket_is_checked_against_its_node_measurements_and_times()
    {
        var end = Expiration.At(Time.AddHours(1));
        var ticket = TdxTicket.Create(Node, Time.AddSeconds(-10), end, static data => Quote(data));
        Assert.True((_any with { Baseline = new() { Mrtd = Hex(1) }, Variants = [new() { Rtmr1 = Hex(9) }, new() { Rtmr1 = Hex(3) }] })
            .TryValidate(ticket.Data.Span, Node, out var until));
        Assert.Equal(end, until);
        Assert.Contains("a different node or network", _any.Explain(ticket.Data.Span, EntryOf("thief")));
        Assert.Contains("a different node or network", _any.Explain(ticket.Data.Span, EntryOf("node", "elsewhere")));
        (TdxValidator Validator, string Reason)[] refusals =
        [
            (_any with { Baseline = new() { Rtmr3 = Hex(9) } }, $"has RTMR3 {Hex(5)}"),
            (_any with { Variants = [new() { Rtmr1 = Hex(9) }] }, "none of the allowed variants"),
            (_any with { MaxAge = TimeSpan.FromSeconds(9) }, "was quoted at"),
            (_any with { NotBefore = Time }, "was quoted at"),
            (_any with { MaxLifetime = TimeSpan.FromHours(1) }, "exceeds the maximum lifetime"),
            (_any with { TimeProvider = new Microsoft.Extensions.Time.Testing.FakeTimeProvider(Time.AddHours(1)) }, "expired at"),
            (new TdxValidator(static _ => false) { TimeProvider = Clock() }, "not verified"),
        ];
        Assert.All(refusals, refusal => Assert.Contains(refusal.Reason, refusal.Validator.Explain(ticket.Data.Span, Node)));
        Assert.Contains("debug", _any.Explain(TdxTicket.Create(Node, Time, end, static data => Quote(data, isDebug: true)).Data.Span, Node));
        Assert.Throws<FormatException>(() => TdxTicket.Create(Node, Time, end, static _ => Quote(new byte[64])));
    }

    [Fact]
    public void The_binding_is_tamper_proof_and_decompression_is_bounded()
    {
        var ticket = TdxTicket.Create(Node, Time, Expiration.At(Time.AddHours(1)), static data => Quote(data));
        var plain = new byte[64 * 1024];
        Assert.True(ZstandardDecoder.TryDecompress(ticket.Data.Span, plain, out var length));
        plain = plain[..length];
        Assert.True(_any.TryValidate(Compress(plain), Node, out _));
        for (var i = plain.Length - 128; i < plain.Length; i++)
        {
            byte[] changed = [.. plain];
            changed[i] ^= 1;
            Assert.False(_any.TryValidate(Compress(changed), Node, out _));
        }

        Assert.False(TdxTicket.TryParse(Compress([.. plain, .. new byte[1_000_000]]), out _));
        for (var i = 0; i < ticket.Data.Length; i++)
            Assert.False(TdxTicket.TryParse(ticket.Data.Span[..i], out _));
    }

    private static byte[] Compress(byte[] plain)
    {
        var compressed = new byte[ZstandardEncoder.GetMaxCompressedLength(plain.Length)];
        Assert.True(ZstandardEncoder.TryCompress(plain, compressed, out var length));
        return compressed[..length];
    }

    private static string Hex(int fill) => Convert.ToHexStringLower(Enumerable.Repeat((byte)fill, 48).ToArray());

    private static bool IsSignedByPlatform(TdxQuote quote)
    {
        using var key = ECDsa.Create(Platform);
        return quote.AttestationKey.Span.StartsWith(Platform.Q.X) && key.VerifyData(quote.SignedBytes.Span, quote.Signature.Span, HashAlgorithmName.SHA256);
    }

    private static byte[] Quote(byte[] reportData, int version = 4, int bodyBytes = 584, bool isDebug = false)
    {
        var body = new byte[bodyBytes];
        body[120] = isDebug ? (byte)1 : (byte)0;
        body.AsSpan(136, 48).Fill(1);
        for (var i = 0; i < 4; i++)
            body.AsSpan(328 + (48 * i), 48).Fill((byte)(2 + i));
        reportData.CopyTo(body, 520);
        byte[] kind = version == 4 ? [] : [bodyBytes switch { 584 => 2, 648 => 3, _ => 4 }, 0, (byte)bodyBytes, (byte)(bodyBytes >> 8), 0, 0];
        byte[] signed = [(byte)version, 0, 2, 0, 0x81, 0, 0, 0, .. new byte[40], .. kind, .. body];
        using var key = ECDsa.Create(Platform);
        return [.. signed, 139, 0, 0, 0, .. key.SignData(signed, HashAlgorithmName.SHA256), .. Platform.Q.X!, .. Platform.Q.Y!, 6, 0, 5, 0, 0, 0, .. "chain"u8];
    }
}
