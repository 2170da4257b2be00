using System.Text.Json;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Mainline.Protocol;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Mainline.Tests;

public sealed class SharedRecordTests
{
    private static readonly JsonElement Vector = Vectors.All.GetProperty("shared");

    private readonly SharedRecord _record = new(NetworkId.From(Vectors.All.GetProperty("network").Text("text")));
    private readonly SimulationRandom _random = new(1);

    public static TheoryData<string> Names => [.. Vector.GetProperty("records").EnumerateArray().Select(static r => r.Text("name"))];

    [Fact]
    public void Base58_and_zbase32_match_the_vectors()
    {
        foreach (var vector in Vectors.All.GetProperty("base58").EnumerateArray())
        {
            Assert.Equal(vector.Text("text"), Base58.Encode(vector.Hex()));
            Assert.Equal(vector.Hex(), Base58.Decode(vector.Text("text")));
        }

        Assert.Null(Base58.Decode("0OIl"));
        foreach (var vector in Vectors.All.GetProperty("z32").EnumerateArray())
            Assert.Equal(vector.Text("text"), ZBase32.Encode(vector.Hex()));
    }

    [Fact]
    public void The_key_is_derived_from_the_network_name()
    {
        Assert.Equal(Vector.Hex("public"), _record.Key.PeerId.ToByteArray());
        Assert.Equal(Vector.Hex("target"), MutableItem.ComputeTarget(_record.Key.PeerId.AsSpan()).ToArray());
    }

    [Theory, MemberData(nameof(Names))]
    public void Record_encodings_and_signatures_match_the_vectors(string name)
    {
        var vector = Find(name);
        var entries = _record.Read(vector.Hex("dns"))!;
        var expected = vector.GetProperty("entries").EnumerateArray().ToArray();
        Assert.Equal(expected.Select(static e => e.Text("peer")), entries.Select(static e => e.Peer.ToString()));
        Assert.Equal(expected.Select(static e => e.GetProperty("ttl").GetUInt32()), entries.Select(static e => e.TimeToLive));
        Assert.Equal(
            expected.Select(static e => string.Join(' ', e.GetProperty("strings").EnumerateArray())), entries.Select(static e => string.Join(' ', e.TxtStrings)));
        var message = _record.Write(entries);
        Assert.Equal(vector.Text("dns"), Convert.ToHexStringLower(message));
        var item = MutableItem.Sign(_record.Key.ExportSeed(), message, long.Parse(vector.Text("timestamp"), null));
        Assert.Equal(vector.Text("signature"), Convert.ToHexStringLower(item.Signature.Span));
    }

    [Fact]
    public void Address_encodings_match_the_vectors()
    {
        foreach (var vector in Vector.GetProperty("address_attributes").EnumerateArray())
        {
            var address = TransportAddress.Parse(vector.Text("address"));
            Assert.Equal(vector.Text("text"), DhtAddressCodec.Write(address));
            Assert.Equal(address, Assert.Single(DhtAddressCodec.Read([vector.Text("text"), "4=x", "4=ywBxChFRAA", "6=ywBxChFR", "r=nonsense", "x=y"])));
        }
    }

    [Fact]
    public void A_node_adds_its_entry_and_keeps_the_others()
    {
        var second = Find("second");
        var others = SharedRecord.ReduceTimeToLive(_record.Read(Find("first").Hex("dns"))!, default, 300_000_000, 0);
        var mine = _record.Read(second.Hex("dns"))![0];
        var merged = _record.Add(others, _ => mine, 1, _random, out var evicted);
        Assert.Empty(evicted);
        Assert.Equal(second.Text("dns"), Convert.ToHexStringLower(_record.Write(merged)));
        Assert.False(_record.IsFull(merged));
    }

    [Fact]
    public void The_entry_with_the_fewest_peers_is_evicted()
    {
        var vector = Find("eviction");
        var full = _record.Read(Find("full").Hex("dns"))!;
        Assert.True(_record.IsFull(full));
        var after = _record.Read(vector.Hex("dns"))!;
        var mine = Assert.Single(after, e => full.All(f => f.Peer != e.Peer));
        var others = SharedRecord.ReduceTimeToLive(full, mine.Peer, 60_000_000, 0);
        var merged = _record.Add(others, _ => mine, 1, _random, out var evicted);
        Assert.Equal(vector.Text("dns"), Convert.ToHexStringLower(_record.Write(merged)));
        Assert.Equal(full.Min(static e => e.PeerCount), Assert.Single(evicted).PeerCount);
    }

    [Fact]
    public void Entries_expire_and_age_by_at_most_ten_minutes_per_write()
    {
        var entries = _record.Read(Find("second").Hex("dns"))!;
        Assert.Equal([300u], SharedRecord.ReduceTimeToLive(entries, default, long.MaxValue, 0).Select(static e => e.TimeToLive)); // TTL 600 has expired
        Assert.Equal(2, SharedRecord.ReduceTimeToLive(entries, default, long.MinValue, long.MaxValue).Count);
        Assert.Single(SharedRecord.ReduceTimeToLive(entries, entries[0].Peer, 0, 0));
    }

    [Fact]
    public void The_most_useful_address_of_each_kind_is_published()
    {
        Assert.Equal(
            ["203.0.113.1:1", "https://r.example./", "[2001:db8::1]:1", "10.0.0.1:1"],
            Chosen("10.0.0.1:1", "10.0.0.2:1", "[fd00::1]:1", "203.0.113.1:1", "[2001:db8::1]:1", "https://r.example./", "169.254.0.1:1"));
        Assert.Equal(["127.0.0.1:1"], Chosen("127.0.0.1:1", "[::1]:1"));
        Assert.Equal(["[fd00::1]:1"], Chosen("127.0.0.1:1", "[fd00::1]:1"));
        Assert.Empty(Chosen());
    }

    [Fact, Slow]
    public void Mutated_records_are_handled_safely()
    {
        var mine = RecordEntry.Create(SecretKey.FromText("x").PeerId, 900, 1, []);
        byte[][] seeds = [.. Vector.GetProperty("records").EnumerateArray().Select(static r => r.Hex("dns"))];
        for (var i = 0; i < 100_000; i++)
        {
            byte[] message = [.. seeds[i % seeds.Length]];
            for (var changes = 1 + _random.NextBelow(5); changes > 0; changes--)
                message[_random.NextBelow(message.Length)] = (byte)_random.NextBelow(256);
            if (_record.Read(message.AsSpan(0, message.Length - (i % 3 == 0 ? _random.NextBelow(message.Length) : 0))) is not { } entries || i % 20 != 0)
                continue; // writing takes much longer than reading
            var others = SharedRecord.ReduceTimeToLive(entries, default, 0, 0);
            var merged = _record.Add(others, _ => mine, 1, _random, out _);
            Assert.InRange(_record.Write(merged).Length, 0, SharedRecord.MaxLength);
        }
    }

    private static JsonElement Find(string name) => Vector.GetProperty("records").EnumerateArray().Single(r => r.Text("name") == name);

    private static IEnumerable<string> Chosen(params string[] addresses) =>
        DhtAddressCodec.SelectForPublishing(new EndpointAddress(SecretKey.FromText("x").PeerId, addresses.Select(TransportAddress.Parse))).Select(static a => a.ToString());
}
