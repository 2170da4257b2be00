using System.Net;
using CsCheck;
using Mosaik.Mdns.Protocol;

namespace Mosaik.Mdns.Tests;

public sealed class MdnsMessageTests
{
    private static readonly string Name = Vectors.NameOf(1);

    [Fact]
    public void The_query_matches_the_vectors()
    {
        var question = Convert.ToHexStringLower(MdnsMessage.WriteQuery(Vectors.Service));
        Assert.Equal(Vectors.Computed.Text("query"), question);
        Assert.Equal(Vectors.Recorded[0].Text("packet"), question);
        Assert.Empty(Read(Convert.FromHexString(question), out var isQuery));
        Assert.True(isQuery);
    }

    [Fact]
    public void The_response_matches_the_vectors()
    {
        var vector = Vectors.Computed.GetProperty("response");
        var port = vector.GetProperty("port").GetInt32();
        IPEndPoint[] endPoints = [new(IPAddress.Parse(vector.Text("aaaa")), port), new(IPAddress.Parse(vector.Text("a")), port)];
        string[] texts = [$"relay={vector.Text("relay")}", $"mosaik-net={Vectors.Computed.Text("network_tag")}"];
        var own = new MdnsAnnouncement(Vectors.Computed.Text("instance"), [.. endPoints], [.. texts]);
        Assert.Equal(vector.Text("compressed"), Convert.ToHexStringLower(MdnsMessage.WriteResponse(Vectors.Service, own)!));

        foreach (var form in (string[])["compressed", "uncompressed"])
        {
            var heard = Assert.Single(Read(Convert.FromHexString(vector.Text(form)), out var isQuery));
            Assert.False(isQuery);
            Assert.Equal(own.Instance, heard.Instance);
            Assert.Equal(own.EndPoints.ToHashSet(), [.. heard.EndPoints]);
            Assert.Equal(own.TxtStrings.Order(), heard.TxtStrings);
            Assert.Equal(vector.Text("relay"), heard.TxtStrings.FindValue("relay"));
        }
    }

    [Fact]
    public void Recorded_responses_round_trip()
    {
        var answers = 0;
        foreach (var packet in Vectors.Recorded.EnumerateArray())
        {
            var bytes = Convert.FromHexString(packet.Text("packet"));
            var heard = Read(bytes, out var isQuery);
            if (isQuery)
                continue;
            answers++;
            var node = Assert.Single(heard);
            Assert.Equal(packet.Text("from").Split(':')[0], Assert.Single(node.EndPoints).Address.ToString());
            Assert.Equal(bytes, MdnsMessage.WriteResponse(Vectors.Service, node));
        }

        Assert.Equal(4, answers);
    }

    [Fact]
    public void Addresses_that_others_cannot_use_are_left_out()
    {
        string[] addresses = ["127.0.0.1:1", "[::1]:1", "[fe80::1]:1", "169.254.1.1:1"];
        Assert.Null(MdnsMessage.WriteResponse(Vectors.Service, NodeAt(addresses)));
        var message = MdnsMessage.WriteResponse(Vectors.Service, NodeAt([.. addresses, "10.0.0.2:9", "[fd00::1]:8", "10.0.0.1:9"]))!;
        var heard = Assert.Single(Read(message, out _));
        Assert.Equal(["10.0.0.1:9", "10.0.0.2:9", "[fd00::1]:8"], heard.EndPoints.Select(static e => e.ToString()).Order());
    }

    [Fact]
    public void A_response_lists_as_many_addresses_as_fit()
    {
        var own = NodeAt([.. Enumerable.Range(1, 40).Select(static i => $"[fd00::{i:x}]:{4000 + i}")]);
        var message = MdnsMessage.WriteResponse(Vectors.Service, own)!;
        Assert.InRange(message.Length, 1200, MdnsMessage.MaxSendLength);
        var heard = Assert.Single(Read(message, out _)).EndPoints;
        Assert.Equal(own.EndPoints.Take(heard.Length), heard);
    }

    [Fact]
    public void Questions_and_records_with_a_class_flag_are_ignored()
    {
        var question = MdnsMessage.WriteQuery(Vectors.Service);
        question[^2] = 0x80; // the unicast-response bit
        Assert.Empty(Read(question, out var isQuery));
        Assert.False(isQuery);

        var answer = MdnsMessage.WriteResponse(Vectors.Service, NodeAt(["10.0.0.1:9"]))!;
        Assert.Single(Read(answer, out _));
        answer[^12] = 0x80; // the class of the last record, before its time to live, length and address
        Assert.Empty(Read(answer, out _));
    }

    [Fact]
    public void Records_of_other_services_are_ignored()
    {
        var writer = new DnsWriter();
        writer.WriteHeader(0x8400, 0, 3, 1);
        writer.WriteRecord("Printer\u00e9._ipp._tcp.local", DnsType.Txt, 120, static data => data.WriteTxtStrings(["a=b"]));
        writer.WriteRecord($"{Name}.{Vectors.Service.ToUpperInvariant()}", DnsType.Srv, 0, static data =>
        {
            data.WriteBytes([0, 0, 0, 0, 17, 81]);
            data.WriteName("HOST.local");
        });
        writer.WriteRecord($"nobody.{Vectors.Service}", DnsType.Txt, 0, static data => data.WriteTxtStrings(["a=b"]));
        writer.WriteRecord("host.LOCAL", DnsType.A, 0, static data => data.WriteBytes([10, 0, 0, 1]));
        var heard = Assert.Single(Read(writer.ToArray(), out _));
        Assert.Equal(Name, heard.Instance);
        Assert.Equal("10.0.0.1:4433", Assert.Single(heard.EndPoints).ToString());
    }

    [Fact]
    public void Cyclic_and_invalid_compression_pointers_are_rejected()
    {
        byte[] header = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        foreach (var name in (byte[][])[[0xc0, 12], [0xc0, 14, 0xc0, 12], [1, (byte)'a', 0xc0, 12], [0xc0, 200], [0xc0]])
        {
            Assert.Empty(Read([.. header, .. name, 0, 12, 0, 1], out var isQuery));
            Assert.False(isQuery);
        }
    }

    /// <summary>A mutated message is either ignored or parsed, and a parsed message can be written again.</summary>
    [Fact, Slow]
    public void Mutated_messages_are_handled_safely()
    {
        byte[][] seeds =
        [
            .. Vectors.Recorded.EnumerateArray().Select(static p => Convert.FromHexString(p.Text("packet"))),
            Convert.FromHexString(Vectors.Computed.GetProperty("response").Text("uncompressed")),
        ];
        var change = Gen.Select(Gen.Int[0, 2000], Gen.Byte);
        Gen.Select(Gen.Int[0, seeds.Length - 1], change.Array[1, 6], Gen.Int[0, 30]).ForAll(
            (seed, changes, cut) =>
            {
                byte[] message = [.. seeds[seed].SkipLast(cut < 20 ? 0 : cut)];
                foreach (var (at, value) in changes)
                    message[at % message.Length] = value;
                foreach (var node in Read(message, out _))
                    MdnsMessage.WriteResponse(Vectors.Service, node);
            },
            iterations: 100_000);
    }

    private static MdnsAnnouncement NodeAt(params string[] endPoints) => new(Name, [.. endPoints.Select(IPEndPoint.Parse)], []);

    private static IReadOnlyList<MdnsAnnouncement> Read(ReadOnlySpan<byte> message, out bool isQuery) =>
        MdnsMessage.Read(message, Vectors.Service, Vectors.Identify, out isQuery);
}
