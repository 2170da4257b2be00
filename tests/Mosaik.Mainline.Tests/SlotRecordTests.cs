using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Mainline.Protocol;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Mainline.Tests;

public sealed class SlotRecordTests
{
    private static readonly SlotRecord[] Slots = SlotRecord.CreateAll(NetworkId.From(Vectors.All.GetProperty("network").Text("text")));

    private readonly System.Text.Json.JsonElement _record = Vectors.All.GetProperty("slots").GetProperty("record");

    [Fact]
    public void Keys_are_derived_from_the_network_name()
    {
        foreach (var vector in Vectors.All.GetProperty("slots").GetProperty("keys").EnumerateArray())
        {
            var key = Slots[vector.GetProperty("slot").GetInt32()].Key;
            Assert.Equal(vector.Hex("public"), key.PeerId.ToByteArray());
            Assert.Equal(vector.Text("z32"), ZBase32.Encode(key.PeerId.AsSpan()));
            Assert.Equal(vector.Hex("target"), MutableItem.ComputeTarget(key.PeerId.AsSpan()).ToArray());
        }
    }

    [Fact]
    public void Record_encoding_and_signature_match_the_vectors()
    {
        var node = Slots[0].Read(_record.Hex("dns"))!;
        Assert.Equal(_record.Text("peer"), node.Id.ToString());
        Assert.Equal(_record.GetProperty("texts").EnumerateArray().Skip(1).Select(static t => t.GetString()), node.Addresses.Select(static a => a.ToString()));
        Assert.Equal(_record.Text("dns"), Convert.ToHexStringLower(Slots[0].Write(node)));
        var item = MutableItem.Sign(Slots[0].Key.ExportSeed(), _record.Hex("dns"), long.Parse(_record.Text("timestamp"), null));
        Assert.Equal(_record.Text("signature"), Convert.ToHexStringLower(item.Signature.Span));
        Assert.Null(Slots[1].Read(_record.Hex("dns"))); // the DNS names of slot 1 end in a different key
    }

    [Fact]
    public void Addresses_that_do_not_fit_are_omitted()
    {
        var relay = $"https://{new string('r', 34)}.com/";
        foreach (var vector in Vectors.All.GetProperty("slots").GetProperty("size_table").EnumerateArray())
        {
            var count = vector.GetProperty("ipv6_addresses").GetInt32();
            var addresses = Enumerable.Range(0, count).Select(static i => $"[2001:1db8:1111:2222:3333:4444:5555:{0x6660 + i:x}]:4433").Prepend(relay);
            var message = Slots[0].Write(new EndpointAddress(SecretKey.FromText("x").PeerId, addresses.Select(TransportAddress.Parse)));
            if (vector.GetProperty("dns_len").GetInt32() is <= 996 and var length)
                Assert.Equal(length, message.Length);
            else
                Assert.InRange(Slots[0].Read(message)!.Addresses.Length, 10, count);
        }
    }

    [Fact, Slow]
    public void Mutated_records_are_handled_safely()
    {
        var random = new SimulationRandom(1);
        for (var i = 0; i < 100_000; i++)
        {
            var message = _record.Hex("dns");
            for (var changes = 1 + random.NextBelow(5); changes > 0; changes--)
                message[random.NextBelow(message.Length)] = (byte)random.NextBelow(256);
            if (Slots[0].Read(message.AsSpan(0, message.Length - (i % 3 == 0 ? random.NextBelow(message.Length) : 0))) is { } node)
                Assert.InRange(Slots[0].Write(node).Length, 1, 996);
        }
    }
}
