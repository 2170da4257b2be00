using System.Text;
using System.Text.Json;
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
    public void An_unambiguous_spelling_is_normalized_and_any_other_is_named(string json, string expected)
    {
        var (form, result) = (FormOf(ValueCodec.Create<Everything>(DatumFormat.Json(), "test")), "");
        Assert.Equal(expected, Record.Exception(() => result = Encoding.UTF8.GetString(form.FromJson(JsonElement.Parse(json))))?.Message ?? result);
    }

    private static JsonForm FormOf(ValueCodec codec) => JsonForm.Of("format::json", "value", Layout.Decode(codec.LayoutWith([])!.Encoded.Span));

    private sealed record Everything(
        int Count, byte? Small, decimal Price, double Ratio, float Share, bool IsOn, char Mark, string? Text, Guid Id, DateTime At, DateTimeOffset Zoned, DateOnly Date,
        TimeOnly Time, TimeSpan Span, Uri? Link, Version? Version, byte[]? Bytes, DayOfWeek Day, FileShare? Flags, List<int>? List, Dictionary<int, int>? ByNumber,
        Dictionary<DayOfWeek, int>? ByDay, Point Point, Settings? Settings, Payment? Payment, object? Any);
}
