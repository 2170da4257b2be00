using System.Net;
using System.Numerics;
using System.Text.Json;
using Mosaik.Cli;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Values;
using Mosaik.Codecs.Json;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The CLI converts postcard values to JSON and back, knowing only their layout or the name of their type.</summary>
public sealed class JsonFormTests
{
    private const string OrderJson = """
        {"Id":"0f8fad5b-d9cb-469f-a165-70867728950e","Total":-1.50,"State":"Paid","Rights":"Read, Write","At":"2026-03-01T10:00:00Z",
        "Notes":["ä\n",null],"Stock":{"a":1},"Sizes":[[-3,0.5]],"Photo":"AQI=","Payment":{"Card":{"Last":42}},"Extra":{"a":[1.0]},"Remark":null,"Level":3}
        """;

    private static readonly Order Sample = new(
        Guid.Parse("0f8fad5b-d9cb-469f-a165-70867728950e"), -1.50m, State.Paid, Rights.Read | Rights.Write, new(2026, 3, 1, 10, 0, 0, TimeSpan.Zero),
        ["ä\n", null], new() { ["a"] = 1 }, new() { [-3] = 0.5 }, [1, 2], new Payment.Card(42), JsonElement.Parse("""{"a":[1.0]}"""));

    private enum State
    {
        Open,
        Paid = 5,
    }

    [Flags]
    private enum Rights
    {
        Read = 1,
        Write = 4,
    }

    [Fact]
    public void A_record_is_shown_as_json_and_gets_the_same_bytes_back()
    {
        var (form, bytes) = (FormOf<Order>(), PostcardSerializer.Default.Encode(Sample));
        Assert.Equal(OrderJson.ReplaceLineEndings(""), form.ToJson(bytes));
        Assert.Equal(bytes, Encode(form, OrderJson));
        Assert.Equal(bytes, Encode(form, OrderJson.Replace(""","Remark":null,"Level":3""", "", StringComparison.Ordinal).Replace("Total", "total", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("\"Total\":-1.50,", "", "Total: this member is required")]
    [InlineData("\"Total\"", "\"Sum\"", "Order has no member 'Sum'; it has Id, Total,")]
    [InlineData("\"Level\":3", "\"Level\":3,\"level\":4", "'level' is given twice")]
    [InlineData("\"Level\":3", "\"Level\":2147483648", "Level: 2147483648 is not a valid int")]
    [InlineData("\"Level\":3", "\"Level\":null", "Level: null is not a valid int")]
    [InlineData("42", "65536", "Payment.Last: 65536 is not a valid ushort")]
    [InlineData("\"Card\"", "\"Cheque\"", "Payment has no member 'Cheque'")]
    [InlineData("\"Paid\"", "3", "State: State has no value 3")]
    [InlineData("\"Read, Write\"", "2", "Rights has no value 2")]
    [InlineData("03-01T", "02-30T", "At: \"2026-02-30T10:00:00Z\" is not a valid timestamp")]
    [InlineData("\"AQI=\"", "\"!\"", "Photo: \"!\" is not a valid Base64 string")]
    [InlineData("[[-3,0.5]]", "[[1]]", "Sizes: [1] is not a valid pair")]
    [InlineData("\"ä\\n\"", "\"\\ud800\"", "Notes: ")]
    public void An_invalid_member_is_named(string part, string replacement, string message) => Assert.Contains(
        message,
        Assert.Throws<FormatException>(() => Encode(FormOf<Order>(), OrderJson.Replace(part, replacement, StringComparison.Ordinal))).Message,
        StringComparison.Ordinal);

    [Fact]
    public void Built_in_types_need_no_recorded_layout()
    {
        Check(long.MinValue, "-9223372036854775808");
        Check(UInt128.MaxValue, "340282366920938463463374607431768211455");
        Check(-BigInteger.Pow(10, 30), "-1000000000000000000000000000000");
        Check(float.NegativeInfinity, "\"-Infinity\"");
        Check(TimeSpan.FromSeconds(-90), "\"-00:01:30\"");
        Check(new DateTime(2026, 1, 2, 3, 4, 5, DateTimeKind.Unspecified), "\"2026-01-02T03:04:05-00:00\"");
        Check(new DateOnly(2026, 1, 2), "\"2026-01-02\"");
        Check(IPAddress.Loopback, "\"127.0.0.1\"");
        Check('"', "\"\\\"\"");
        Check<byte[]>([255], "\"/w==\"");
        Check(new Dictionary<string, List<bool?>> { ["k"] = [true, null] }, """{"k":[true,null]}""");
        Assert.Same(JsonTranscoder.Opaque, JsonTranscoder.Create(WireNames.Of<List<Order>>(), "value", null));

        static void Check<T>(T value, string json)
        {
            var (form, bytes) = (JsonTranscoder.Create(WireNames.Of<T>(), "value", null), PostcardSerializer.Default.Encode(value));
            Assert.Equal(json, form.ToJson(bytes));
            Assert.Equal(bytes, Encode(form, json));
        }
    }

    [Fact]
    public void A_built_in_number_accepts_a_zero_fraction_and_refuses_an_overflow()
    {
        Assert.Equal(1200, Assert.IsType<BuiltInType<int>>(TextType.Find("i32")).Read(JsonElement.Parse("""{"value":1200.0}"""), "value"));
        Assert.NotNull(TextType.Find("f64")?.Validate("1e400"));
    }

    [Fact]
    public void Values_of_other_releases_are_shown_with_their_own_members()
    {
        var (old, next) = (PostcardSerializer.Default.Encode(new Short(1)), PostcardSerializer.Default.Encode(new Longer(1, 9)));
        Assert.Equal("""{"A":1,"B":3}""", FormOf<Longer>().ToJson(old));
        Assert.Null(FormOf<Short>().ToJson(next));

        var remembering = JsonTranscoder.Create("", "value", LayoutOf<Short>().Merge(LayoutOf<Longer>()));
        Assert.Equal(("""{"A":1}""", """{"A":1,"B":9}"""), (remembering.ToJson(old), remembering.ToJson(next)));
    }

    [Fact]
    public void Damaged_bytes_are_shown_without_loss_in_one_form_or_the_other()
    {
        var (type, original) = (new RawType("Order") { Transcoder = FormOf<Order>() }, PostcardSerializer.Default.Encode(Sample));
        HashSet<string> fields = [];
        for (var i = 0; i < 8 * original.Length; i++)
        {
            var bytes = original.ToArray();
            bytes[i / 8] ^= (byte)(1 << (i % 8));
            var part = type.ToField("value", new RawBytes(bytes));
            fields.Add(part.Name);
            Assert.DoesNotContain(part.Json, char.IsControl);
            Assert.True(type.Read(JsonElement.Parse($"{{\"{part.Name}\":{part.Json}}}"), "value").Bytes.Span.StartsWith(bytes), part.Json);
        }

        Assert.Equal(["value", "valueBase64"], fields.Order(StringComparer.Ordinal), StringComparer.Ordinal);
    }

    [Fact]
    public void An_infinitely_recursive_layout_does_not_hang()
    {
        LayoutNode roles = new(NodeKind.Roles, "", [new("value", 1)]), empty = new(NodeKind.Record, "Empty", []);
        var endless = JsonTranscoder.Create("", "value", new Layout([roles, new(NodeKind.Record, "Self", [new("Next", 1)])]));
        Assert.Null(endless.ToJson(default));
        Assert.Null(JsonTranscoder.Create("", "value", new Layout([roles, new(NodeKind.Array, "", [new("", 2)], int.MaxValue), empty])).ToJson(default));
        Assert.Throws<FormatException>(() => Encode(JsonTranscoder.Create("", "value", new Layout([roles, new(NodeKind.Option, "", [new("", 1)])])), "1"));
    }

    [Fact]
    public void The_progress_bar_is_redrawn_once_per_percent_and_erased()
    {
        using var errors = new StringWriter();
        using (var bar = new ProgressBar(errors, 1000) { IsVisible = true })
        {
            for (var done = 1; done <= 1000; done++)
                bar.Report(done);
        }

        var drawn = errors.ToString().Split('\r', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal((102, "[############             ]  50%  500 of 1000", ""), (drawn.Length, drawn[50], drawn[^1].Trim()));
    }

    private static Layout LayoutOf<T>() => Layout.Create(("value", LayoutUse.Value, PostcardSerializer.Default.GetConverter<T>()));

    private static JsonTranscoder FormOf<T>() => JsonTranscoder.Create(WireNames.Of<T>(), "value", LayoutOf<T>());

    private static byte[] Encode(JsonTranscoder form, string json) => form.FromJson(JsonElement.Parse(json));

    private sealed record Order(
        Guid Id, decimal Total, State State, Rights Rights, DateTimeOffset At, List<string?> Notes, Dictionary<string, int> Stock,
        Dictionary<int, double> Sizes, byte[] Photo, Payment Payment, JsonElement Extra, string? Remark = null, int Level = 3);

    [DerivedTypeShape(typeof(Card), Tag = 2)]
    private abstract record Payment
    {
        public sealed record Card(ushort Last) : Payment;
    }

    private sealed record Short(int A);

    private sealed record Longer(int A, int B = 3);
}
