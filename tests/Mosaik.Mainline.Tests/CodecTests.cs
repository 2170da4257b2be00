using System.Net;
using System.Text;
using CsCheck;
using Mosaik.Mainline.Protocol;

namespace Mosaik.Mainline.Tests;

public sealed class CodecTests
{
    public static TheoryData<string> KrpcNames => [.. Vectors.All.GetProperty("krpc").EnumerateArray().Select(static v => v.Text("name"))];

    [Fact]
    public void Bencode_round_trips()
    {
        foreach (var vector in Vectors.All.GetProperty("bencode").EnumerateArray())
            Assert.Equal(vector.Hex(), Bencode.Write(Bencode.Read(vector.Hex())!));
    }

    [Fact]
    public void Malformed_bencode_is_refused()
    {
        foreach (var vector in Vectors.All.GetProperty("bencode_must_reject").EnumerateArray())
            Assert.True(Bencode.Read(vector.Hex()) is null, vector.Text("why"));
        Assert.Null(Bencode.Read("i1ei2e"u8.ToArray())); // trailing data
        Assert.Null(Bencode.Read(Array.Empty<byte>()));
        Assert.Null(Bencode.Read("-1:"u8.ToArray()));
    }

    [Fact]
    public void Bencode_from_other_implementations_is_accepted()
    {
        var read = Vectors.All.GetProperty("bencode_must_accept").EnumerateArray()
            .Select(static v => (BencodeValue.Dictionary)Bencode.Read(v.Hex())!).ToArray();
        Assert.Equal(1, read[0].GetInteger("b"));
        Assert.Equal(2, read[1].GetInteger("a")); // the last duplicate key wins
        Assert.Equal(long.MinValue, ((BencodeValue.Integer)Bencode.Read("i-9223372036854775808e"u8.ToArray())!).Value);
    }

    [Theory, MemberData(nameof(KrpcNames))]
    public void Messages_round_trip(string name)
    {
        var vector = Vectors.Krpc(name);
        var message = KrpcMessage.Read(vector.Hex());
        Assert.NotNull(message);
        Assert.Equal(vector.Text("hex"), Convert.ToHexStringLower(message.Write()));
    }

    [Fact]
    public void Parsed_messages_have_the_expected_fields()
    {
        var value = KrpcMessage.Read(Vectors.Krpc("get-response-value").Hex())!;
        Assert.Equal(IPEndPoint.Parse("127.0.0.1:6881"), DhtContact.ReadEndPoint(value.RequesterEndPoint));
        Assert.Single(DhtContact.ReadAll(value.Body!.GetBytes("nodes")!.Value));
        Assert.Equal(1700000000000000, value.Body.GetInteger("seq"));
        var error = KrpcMessage.Read(Vectors.All.GetProperty("krpc").EnumerateArray()
            .Select(static v => v.Hex()).First(static h => KrpcMessage.Read(h)?.Error is not null))!.Error;
        Assert.Equal(KrpcError.CasMismatch, error);
        Assert.Equal("get", KrpcMessage.Read(Vectors.Krpc("get-query").Hex())!.Method);
    }

    [Fact]
    public void Datagrams_that_are_too_long_are_not_read()
    {
        var longest = new KrpcMessage { TransactionId = new byte[4], Body = new BencodeValue.Dictionary().Set("x", new byte[1990]) }.Write();
        Assert.InRange(longest.Length, 2000, KrpcMessage.MaxLength);
        Assert.NotNull(KrpcMessage.Read(longest));
        Assert.Null(KrpcMessage.Read(new KrpcMessage { TransactionId = new byte[4], Body = new BencodeValue.Dictionary().Set("x", new byte[2030]) }.Write()));
    }

    [Fact]
    public void Node_ids_and_tokens_are_derived_from_addresses()
    {
        foreach (var vector in Vectors.All.GetProperty("bep42").EnumerateArray())
        {
            var address = IPAddress.Parse(vector.Text("ip"));
            var prefix = NodeId.ComputeSecurePrefix(address, vector.GetProperty("r").GetByte());
            Assert.Equal(vector.Text("crc32c"), prefix.ToString("x8", null));
            var id = NodeId.CreateSecure(address, Quic.RandomSource.Cryptographic);
            Assert.True(id.IsSecureFor(address));
            Assert.False((id with { High = id.High ^ (UInt128.One << 110) }).IsSecureFor(address));
        }

        Assert.True(default(NodeId).IsSecureFor(IPAddress.Loopback));
        var check = Vectors.All.GetProperty("crc32c_check");
        Assert.Equal(check.Text("value"), NodeId.ComputeCrc32C(Encoding.ASCII.GetBytes(check.Text("text"))).ToString("x8", null));
        var token = Vectors.All.GetProperty("token");
        Assert.Equal(token.Hex("token"), ItemStore.ComputeToken(IPAddress.Parse(token.Text("ip")), token.Hex("secret")));
    }

    [Theory, InlineData("mutable"), InlineData("salted")]
    public void Items_are_signed_as_published(string name)
    {
        var vector = Vectors.All.GetProperty("bep44").GetProperty(name);
        byte[] value = Encoding.ASCII.GetBytes(vector.Text("bencoded_v").Split(':')[1]), salt = Encoding.ASCII.GetBytes(vector.Text("salt"));
        Assert.Equal(vector.Text("signed_buffer"), Encoding.ASCII.GetString(MutableItem.GetSignedBytes(salt, 1, value)));
        var item = new MutableItem(vector.Hex("public"), salt, 1, value, vector.Hex("signature"));
        Assert.Equal(vector.Hex("target"), item.Target.ToArray());
        Assert.True(item.IsValid());
        Assert.False((item with { Sequence = 2 }).IsValid());
        Assert.False((item with { Value = "x"u8.ToArray() }).IsValid());
    }

    /// <summary>A mutated message is either ignored or parsed, and a parsed message round-trips.</summary>
    [Fact, Slow]
    public void Mutated_messages_are_handled_safely()
    {
        byte[][] seeds = [.. Vectors.All.GetProperty("krpc").EnumerateArray().Select(static v => v.Hex())];
        byte[] structure = [.. "deil0123456789:-"u8];
        var change = Gen.Select(Gen.Int[0, 2000], Gen.Int[0, 400]);
        Gen.Select(Gen.Int[0, seeds.Length - 1], change.Array[1, 4], Gen.Int[0, 30]).ForAll(
            (seed, changes, cut) =>
            {
                byte[] message = [.. seeds[seed].SkipLast(cut < 20 ? 0 : cut)];
                foreach (var (at, value) in changes)
                    message[at % message.Length] = value < 256 ? (byte)value : structure[value % structure.Length];
                if (Bencode.Read(message) is { } any)
                    Assert.NotNull(Bencode.Read(Bencode.Write(any)));
                if (KrpcMessage.Read(message) is not { } read)
                    return;
                Assert.Equal(read.Write(), KrpcMessage.Read(read.Write())!.Write());
                _ = DhtContact.ReadAll(read.Body?.GetBytes("nodes") ?? default).Count();
            },
            iterations: 100_000);
    }
}
