using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>How replicas compare values, and what an update keeps, without a network.</summary>
public sealed class ValueComparisonTests
{
    private static readonly ValueCodec<CustomerV1> Old = ValueCodec.Create<CustomerV1>(DatumFormat.Postcard, "test");
    private static readonly ValueCodec<CustomerV2> Next = ValueCodec.Create<CustomerV2>(DatumFormat.Postcard, "test");

    [Theory, InlineData(false), InlineData(true)]
    public void Every_release_gives_the_same_result_for_every_pair_of_values(bool isFromOlderLibrary)
    {
        byte[][] values =
        [
            Old.Encode(new("Ann", 7)), Old.Encode(new("Ann", 8)), Next.Encode(new("Ann", 7)), Next.Encode(new("Ann", 7, Email: "a")),
            Next.Encode(new("Ann", 7, Email: "b")), Next.Encode(new("Ann", 7, TierV2.Platinum)), [], [0xFF],
        ];
        foreach (var (stored, expected) in values.SelectMany(_ => values, static (stored, expected) => (stored, expected)))
        {
            var command = RegisterCommands<CustomerV2>.EncodeCompareExchange(expected, null, isFromOlderLibrary ? null : Next);
            Assert.Equal(Succeeds(Old, stored, command), Succeeds(Next, stored, command));
            if (!isFromOlderLibrary)
                Assert.Equal(stored == expected, Succeeds(Next, stored, command));
        }
    }

    [Fact]
    public void A_comparison_from_a_node_that_cuts_values_succeeds_as_it_does_on_that_node()
    {
        var stored = Next.Encode(new("Ann", 7, Email: "a"));
        Assert.True(Succeeds(Next, stored, RegisterCommands<CustomerV1>.EncodeCompareExchange(Old.Encode(new("Ann", 7)), null)));
        Assert.False(Succeeds(Next, stored, RegisterCommands<CustomerV1>.EncodeCompareExchange(Old.Encode(new("Ann", 8)), null)));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_hash_map_from_rust_matches_in_any_order(bool isFromOlderLibrary)
    {
        var codec = ValueCodec.Create<Dictionary<byte, byte>>(DatumFormat.Postcard, "test");
        byte[] sorted = [2, 1, 10, 2, 20], unsorted = [2, 2, 20, 1, 10], other = [2, 2, 21, 1, 10];
        Assert.True(Succeeds(codec, unsorted, Exchange(sorted)));
        Assert.True(Succeeds(codec, sorted, Exchange(unsorted)));
        Assert.False(Succeeds(codec, other, Exchange(sorted)));

        byte[] Exchange(byte[] expected) => RegisterCommands<Dictionary<byte, byte>>.EncodeCompareExchange(expected, null, isFromOlderLibrary ? null : codec);
    }

    [Fact]
    public void Json_is_compared_as_whole_bytes_on_replicas()
    {
        var codec = ValueCodec.Create<int>(DatumFormat.Json(), "test");
        Assert.False(Succeeds(codec, codec.Encode(12), RegisterCommands<int>.EncodeCompareExchange(codec.Encode(1), null, codec)));
    }

    [Fact]
    public void Json_equality_ignores_layout_order_and_unknown_properties()
    {
        var codec = ValueCodec.Create<Order>(DatumFormat.Json(), "test");
        var expected = codec.Encode(new Order(1, Tags: new() { ["a"] = 1, ["b"] = 2 }));
        Assert.True(codec.IsEquivalent("""{ "Tags": {"b":2, "a":1}, "New": true, "Id": 1 }"""u8, expected));
        Assert.False(codec.IsEquivalent("""{ "Tags": {"b":2}, "Id": 1 }"""u8, expected));
        Assert.False(codec.IsEquivalent("{"u8, expected));
    }

    [Theory]
    [InlineData("""{"Id":1,"New":[1]}""", """{"Id":2}""", """{"Id":2,"New":[1]}""")]
    [InlineData("""{"id":1}""", """{"Id":2}""", """{"Id":2}""")]
    [InlineData("""{"Id":1,"Top":{"Count":1,"New":2}}""", """{"Id":1,"Top":{"Count":5}}""", """{"Id":1,"Top":{"Count":5,"New":2}}""")]
    [InlineData("""{"Id":1,"Top":{"Count":1,"New":2}}""", """{"Id":1}""", """{"Id":1}""")]
    [InlineData("""{"Id":1,"Tags":{"a":1,"b":2},"New":0}""", """{"Id":1,"Tags":{"b":2}}""", """{"Id":1,"Tags":{"b":2},"New":0}""")]
    [InlineData(
        """{"Id":1,"Lines":[{"Count":1,"New":1},{"Count":2,"New":2}]}""",
        """{"Id":1,"Lines":[{"Count":2},{"Count":3}]}""",
        """{"Id":1,"Lines":[{"Count":2,"New":2},{"Count":3}]}""")]
    [InlineData("""{"Id":1,"Pay":{"$type":"card","New":1}}""", """{"Id":1,"Pay":{"$type":"cash"}}""", """{"Id":1,"Pay":{"$type":"cash"}}""")]
    public void An_update_keeps_unknown_json_properties(string stored, string replacement, string result)
    {
        var codec = ValueCodec.Create<Order>(DatumFormat.Json(Lenient), "test");
        Assert.Equal(result, Encoding.UTF8.GetString(codec.PreserveUnknownMembers(Encoding.UTF8.GetBytes(stored), Encoding.UTF8.GetBytes(replacement))));
    }

    [Fact]
    public void A_former_property_name_does_not_override_an_update()
    {
        var codec = ValueCodec.Create<Renamed>(DatumFormat.Json(), "test");
        Assert.Equal(2, codec.Decode(codec.PreserveUnknownMembers("""{"Former":1}"""u8, codec.Encode(new Renamed { Current = 2 }))).Current);
    }

    private static JsonSerializerOptions Lenient { get; } =
        new() { PropertyNameCaseInsensitive = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private static bool Succeeds(ValueCodec replica, byte[] stored, byte[] exchange)
    {
        var core = new RegisterCore(replica.ComparisonNormalizer);
        core.Apply(RegisterCommands<int>.EncodeCompareExchange(null, stored));
        Assert.Equal(stored, core.FreezeItems()[0].GetPart(0));
        core.Apply(exchange);
        return core.LastCommandSucceeded;
    }

    private sealed record Order(int Id, Line? Top = null, List<Line>? Lines = null, Dictionary<string, int>? Tags = null, Payment? Pay = null);

    private sealed record Line(int Count);

    [JsonDerivedType(typeof(Card), "card"), JsonDerivedType(typeof(Cash), "cash")]
    private abstract record Payment;

    private sealed record Card : Payment;

    private sealed record Cash : Payment;

    private sealed class Renamed
    {
        public int Current { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Former { get => 0; set => Current = value; }
    }
}
