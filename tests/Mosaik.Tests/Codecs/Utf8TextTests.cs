using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>JSON values store text as UTF-8, and equal the escaped values of earlier versions.</summary>
public sealed partial class Utf8TextTests
{
    private const string Text = "жук 😀 <>&+'";

    [Theory, InlineData(false), InlineData(true)]
    public void Text_has_its_utf8_size(bool hasContext)
    {
        var codec = ValueCodec.Create<Line>(hasContext ? DatumFormat.Json(LineJson.Default) : DatumFormat.Json(), "test");
        Assert.Equal($$"""{"Id":"{{Text}}","Count":1}""", Encoding.UTF8.GetString(codec.Encode(new(Text, 1))));
        Assert.InRange(codec.Encode(new(new('ж', 400_000), 1)).Length, 800_000, 800_100);
        Assert.Contains("surrogate", Assert.ThrowsAny<Exception>(() => codec.Encode(new("ж\ud83d", 1))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Every_character_survives_and_controls_stay_escaped()
    {
        var text = string.Concat(Enumerable.Range(0, 0x11000).Where(Rune.IsValid).Select(char.ConvertFromUtf32)) + @"\u0436\\ж\";
        Assert.Equal(text, JsonSerializer.Deserialize<string>(JsonEscapes.Minimize(JsonSerializer.SerializeToUtf8Bytes(text))));
        var inert = @"""\u001B\u009B\u202E\u2066\uDE00\uD83D\\u0436"""u8.ToArray();
        Assert.Same(inert, JsonEscapes.Minimize(inert));
    }

    [Fact]
    public void An_escaped_value_is_compared_and_updated_like_the_new_form()
    {
        var codec = ValueCodec.Create<Line[]>(DatumFormat.Json(), "test");
        var stored = JsonSerializer.SerializeToUtf8Bytes(new[] { new { Id = Text, Count = 1, Note = "я" }, new { Id = "б", Count = 1, Note = "ю" } });
        Assert.True(codec.IsEquivalent(stored, codec.Encode([new(Text, 1), new("б", 1)])));
        Assert.False(codec.IsEquivalent(stored, codec.Encode([new(Text, 1), new("в", 1)])));
        Assert.Equal(
            $$"""[{"Id":"б","Count":2,"Note":"ю"},{"Id":"{{Text}}","Count":3,"Note":"я"}]""",
            Encoding.UTF8.GetString(codec.PreserveUnknownMembers(stored, codec.Encode([new("б", 2), new(Text, 3)]))));
    }

    [Fact]
    public void A_converter_of_raw_json_gets_its_text_back()
    {
        var codec = ValueCodec.Create<Line>(DatumFormat.Json(new JsonSerializerOptions { Converters = { new RawConverter() } }), "test");
        var line = new Line(@"[""\u0436""]", 1);
        Assert.Equal(line, codec.Decode(codec.Encode(line)));
    }

    [Fact]
    public void A_converter_of_raw_json_is_found_on_a_property_of_a_nested_derived_type()
    {
        var codec = ValueCodec.Create<Dictionary<int, Document[]>>(DatumFormat.Json(), "test");
        var signed = new SignedDocument(@"[""\u0436""]");
        Assert.Equal(signed, codec.Decode(codec.Encode(new() { [1] = [signed] }))[1][0]);
    }

    [Theory]
    [InlineData(typeof(Chain), false)]
    [InlineData(typeof(Dictionary<string, Line[]>), false)]
    [InlineData(typeof(List<JsonElement?>), true)]
    [InlineData(typeof(Dictionary<string, object>), true)]
    public void Only_types_that_can_see_escapes_are_serialized_twice(Type type, bool seesEscapes) =>
        Assert.Equal(seesEscapes, JsonEscapes.AreVisibleTo(JsonSerializerOptions.Default.GetTypeInfo(type), []));

    internal sealed record Chain(Chain? Next, DateTime? At, DayOfWeek Day);

    [JsonDerivedType(typeof(SignedDocument), "signed")]
    internal abstract record Document;

    internal sealed record SignedDocument([property: JsonConverter(typeof(RawConverter))] string Json) : Document;

    internal sealed record Line(string Id, int Count);

    [JsonSerializable(typeof(Line))]
    private sealed partial class LineJson : JsonSerializerContext;

    private sealed class RawConverter : JsonConverter<string>
    {
        public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => JsonElement.ParseValue(ref reader).GetRawText();

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) => writer.WriteRawValue(value);
    }
}
