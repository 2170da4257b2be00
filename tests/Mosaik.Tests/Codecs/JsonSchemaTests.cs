using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using static Mosaik.Tests.Codecs.CorpusTypes;

namespace Mosaik.Tests.Codecs;

/// <summary>How the CLI checks JSON against the schema that the members announce.</summary>
public sealed class JsonSchemaTests
{
    private static readonly string[] Spellings =
    [
        .. """
        null true 0 1 -1 300 1200.0 1.5 1e3 1e400 99999999999999999999 "" "7" "1,5" "TRUE" "NaN" "x" "friday" "Read,delete" "\ud800" "AQI=" "1.2" "9:30" "1.02:03:04"
        "2030-01-31" "2030/01/31" "01/02/2030" "2030-02-30" "2030-01-31T12:00Z" "2030-01-31T12:00:00+0100" "0001-01-01T00:00:00+14:00" "{00000000-0000-0000-0000-000000000001}"
        [] [null] [1,"2"] {} {"1":1} {"monday":1} {"x":null} {"name":"a"} {"$type":2} {"$type":"2"} {"Digits":"1","$type":"card"} {"$type":2,"$id":"1"}
        """.Split((char[])[' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries),
        new string('[', 70) + new string(']', 70),
    ];

    [Theory, InlineData(false), InlineData(true)]
    public void Nothing_is_accepted_and_then_unreadable(bool isStrict)
    {
        var strict = new JsonSerializerOptions { UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow, RespectNullableAnnotations = true, Converters = { new JsonStringEnumConverter() } };
        var codec = ValueCodec.Create<Everything>(isStrict ? DatumFormat.Json(strict) : DatumFormat.Json(), "test");
        var form = FormOf(codec);
        foreach (var property in typeof(Everything).GetProperties())
        {
            List<byte[]> accepted = [];
            foreach (var spelling in Spellings)
            {
                using var json = JsonText.Parse($"{{\"{property.Name}\":{spelling}}}");
                Assert.True(Record.Exception(() => accepted.Add(form.FromJson(json.RootElement))) is null or FormatException, spelling);
            }

            Assert.True(accepted.Count > 0, property.Name);
            Assert.All(accepted, bytes => Assert.True(codec.CanDecode(bytes), Encoding.UTF8.GetString(bytes)));
        }
    }

    [Theory]
    [InlineData("""{"count":1200.0,"PRICE":"1.50","day":"friday","At":"2030-01-31 12:00:00z"}""", """{"Count":1200,"Price":1.50,"Day":5,"At":"2030-01-31T12:00:00Z"}""")]
    [InlineData("""{"Point":{"X":1,"Y":2,"Z":3}}""", """{"Point":{"X":1,"Y":2,"Z":3}}""")]
    [InlineData("""{"Point":{"X":1,"Z":3}}""", "value.Point lacks the property Y, and has the unknown property \"Z\"")]
    [InlineData("""{"List":[1,1.5]}""", "value.List[1] must be a valid Int32")]
    [InlineData("""{"Count":"1.000"}""", "value.Count must be a valid Int32")]
    [InlineData("""{"Count":1,"count":2}""", "value has the property Count twice")]
    [InlineData("""{"Date":"01/02/2030"}""", "value.Date must be a date such as \"2030-01-31\"")]
    [InlineData("""{"Zoned":"2030-01-31 12:00:00.258-0530"}""", """{"Zoned":"2030-01-31T12:00:00.258-05:30"}""")]
    [InlineData("""{"Owner":{"Tags":null}}""", "value.Owner.Tags must be an array")]
    [InlineData("""{"Owner":{"Counts":null}}""", "value.Owner.Counts must be an object")]
    [InlineData("""{"Owner":{"Filled":null}}""", "value.Owner.Filled must be an array")]
    [InlineData("""{"Owner":{"Optional":null,"Settable":null}}""", """{"Owner":{"Optional":null,"Settable":null}}""")]
    public void An_unambiguous_spelling_is_normalized_and_any_other_is_named(string json, string expected)
    {
        var (form, result) = (FormOf(ValueCodec.Create<Everything>(DatumFormat.Json(), "test")), "");
        Assert.Equal(expected, Record.Exception(() => result = Encoding.UTF8.GetString(form.FromJson(JsonElement.Parse(json))))?.Message ?? result);
    }

    [Fact]
    public void A_stored_null_does_not_break_a_getter()
    {
        var owner = ValueCodec.Create<Owner>(DatumFormat.Json(), "test").Decode("""{"Tags":null,"Optional":null}"""u8);
        Assert.Empty(owner.Tags);
        Assert.Null(owner.Optional);
    }

    [Fact]
    public void No_postcard_value_is_accepted_and_then_unreadable()
    {
        var codec = ValueCodec.Create<Packed>(DatumFormat.Postcard, "test");
        var form = JsonTranscoder.Create("", "value", Layout.Decode(codec.CreateLayout([])!.Encoded.Span));
        var deep = string.Concat(Enumerable.Repeat("""{"Next":""", 64)) + "null" + new string('}', 64);
        foreach (var property in typeof(Packed).GetProperties())
        {
            List<byte[]> accepted = [];
            foreach (var spelling in Spellings.Concat(["\"😀\"", "[[null]]", deep]))
            {
                using var json = JsonText.Parse($"{{\"{property.Name}\":{spelling}}}");
                Assert.True(Record.Exception(() => accepted.Add(form.FromJson(json.RootElement))) is null or FormatException, spelling);
            }

            Assert.True(accepted.Count > 1, property.Name);
            Assert.All(accepted, bytes => Assert.True(codec.CanDecode(bytes), property.Name));
        }
    }

    [Theory]
    [InlineData("""{"Count":1200.0}""", "\"Count\":1200,")]
    [InlineData("""{"Count":1.5}""", "1.5 is not a valid int")]
    [InlineData("""{"Count":"1.000"}""", "is not a valid int")]
    [InlineData("""{"Share":1e39}""", "Share: 1e39 is not a valid float")]
    [InlineData("""{"Share":"-Infinity"}""", "\"Share\":\"-Infinity\"")]
    [InlineData("""{"At":"2030-01-31T12:00:00+0000"}""", "12:00:00+00:00")]
    [InlineData("""{"Tags":[null]}""", "Tags: null is not a valid string")]
    [InlineData("""{"Notes":[null]}""", "\"Notes\":[null]")]
    public void A_postcard_value_keeps_its_meaning_or_is_refused(string json, string expected)
    {
        var (form, result) = (JsonTranscoder.Create("", "value", LayoutOf<Packed>()), (string?)null);
        Assert.Contains(expected, Record.Exception(() => result = form.ToJson(form.FromJson(JsonElement.Parse(json))))?.Message ?? result, StringComparison.Ordinal);
    }

    [Fact]
    public void A_list_outside_a_record_accepts_null_strings_but_a_set_does_not()
    {
        Assert.Equal([1, 1, 0xff], JsonTranscoder.Create(WireNames.Of<List<string>>(), "value", null).FromJson(JsonElement.Parse("[null]")));
        Assert.Throws<FormatException>(static () => JsonTranscoder.Create(WireNames.Of<HashSet<string>>(), "value", null).FromJson(JsonElement.Parse("[null]")));
    }

    [Fact]
    public void A_removed_enum_member_is_shown_but_not_accepted()
    {
        var days = LayoutOf<DayOfWeek>();
        var fewer = new Layout([days.Nodes[0], days.Nodes[1] with { Members = days.Nodes[1].Members[..5] }]);
        var form = JsonTranscoder.Create("", "value", fewer.Merge(days));
        Assert.Equal("\"Friday\"", form.ToJson(new byte[] { 5 }));
        Assert.Throws<FormatException>(() => form.FromJson(JsonElement.Parse("\"Friday\"")));
    }

    [Fact]
    public void A_layout_without_scalar_variants_is_compatible()
    {
        var current = LayoutOf<Packed>();
        var earlier = new Layout([.. current.Nodes.Select(static node => node.Kind == NodeKind.Scalar ? node with { Size = 0 } : node)]);
        Assert.NotEqual(earlier, current);
        Assert.Null(earlier.FindConflict(current) ?? current.FindConflict(earlier));
    }

    private static Layout LayoutOf<T>() => ValueCodec.Create<T>(DatumFormat.Postcard, "test").CreateLayout([])!;

    private static JsonTranscoder FormOf(ValueCodec codec) => JsonTranscoder.Create("format::json", "value", Layout.Decode(codec.CreateLayout([])!.Encoded.Span));

    private sealed record Everything(
        int Count, byte? Small, decimal Price, double Ratio, float Share, bool IsOn, char Mark, string? Text, Guid Id, DateTime At, DateTimeOffset Zoned, DateOnly Date,
        TimeOnly Time, TimeSpan Span, Uri? Link, Version? Version, byte[]? Bytes, DayOfWeek Day, FileShare? Flags, List<int>? List, Dictionary<int, int>? ByNumber,
        Dictionary<DayOfWeek, int>? ByDay, Point Point, Settings? Settings, Payment? Payment, object? Any, Owner? Owner);

    private sealed record Packed(
        int? Count, float? Share, char? Mark, DateTime? At, DayOfWeek? Day, List<string>? Tags, List<string?>? Notes, string[][]? Rows, HashSet<string>? Set,
        Dictionary<string, string>? Labels, JsonObject? Properties, JsonArray? Items, List<JsonNode>? Nodes, Packed? Next);

    private sealed class Owner
    {
        private readonly List<string> _tags = [];

        public IReadOnlyList<string> Tags => _tags.AsReadOnly();

        public Dictionary<int, int> Counts { get; } = [];

        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<int>? Filled { get; } = [];

        public List<int>? Optional { get; } = [];

        public List<int> Settable { get; set; } = [];
    }
}
