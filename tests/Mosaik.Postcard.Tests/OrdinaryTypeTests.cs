using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using PolyType;
using PolyType.ReflectionProvider;

namespace Mosaik.Postcard.Tests;

/// <summary>The types that applications already have round-trip, and types that worked before keep their bytes.</summary>
public sealed partial class OrdinaryTypeTests
{
    private static readonly PostcardSerializer Serializer = PostcardSerializer.Default;

    [Flags]
    public enum Rights : byte
    {
        None = 0,
        Read = 1,
        Write = 2,
        Admin = 128,
    }

    public enum Status : short
    {
        Unknown = -1,
        Submitted = 1,
        Paid = 5,
    }

    [Fact]
    public void An_enum_is_its_value()
    {
        RoundTrip(HttpStatusCode.NotFound, "9403");
        RoundTrip(Rights.Read | Rights.Admin, "8101");
        RoundTrip(Status.Unknown, "ffffffffffffffffff01");
        RoundTrip(default(Status), "00");
        Assert.Throws<PostcardEncodeException>(() => Serializer.Encode((Status)2));
        Assert.Throws<PostcardEncodeException>(() => Serializer.Encode((Rights)4));
        Assert.Equal(PostcardError.InvalidVariant, ErrorOf<Status>("02"));
        Assert.Equal(PostcardError.InvalidVariant, ErrorOf<Status>("858004")); // 5 when cut to 16 bits
        Assert.Equal(PostcardError.InvalidVariant, ErrorOf<Rights>("04"));
    }

    [Fact]
    public void A_char_is_a_scalar_value()
    {
        RoundTrip('ü', "02c3bc");
        Assert.Throws<PostcardEncodeException>(() => Serializer.Encode('\ud800'));
        Assert.Equal(PostcardError.InvalidChar, ErrorOf<char>("04f09f9880"));
    }

    [Fact]
    public void A_DateTime_keeps_its_kind()
    {
        var utc = new DateTime(1990, 5, 17, 1, 2, 3, 400, DateTimeKind.Utc);
        Check(utc, "1990-05-17T01:02:03.400Z");
        Check(utc.ToLocalTime(), "1990-05-17T01:02:03.400+00:00");
        Check(DateTime.SpecifyKind(utc, DateTimeKind.Unspecified), "1990-05-17T01:02:03.400-00:00");
        Check(default, "0001-01-01T00:00:00Z");

        static void Check(DateTime value, string text) =>
            Assert.Equal(value.Kind, RoundTrip(value, $"{text.Length:x2}{Convert.ToHexStringLower(Encoding.UTF8.GetBytes(text))}").Kind);
    }

    [Fact]
    public void A_negative_TimeSpan_is_something_that_a_reader_of_Duration_refuses()
    {
        RoundTrip(TimeSpan.FromSeconds(-5), "058080808010");
        Assert.Equal(PostcardError.VarintRange, ErrorOf<(ulong, uint)>("058080808010"));
        Assert.All([TimeSpan.MinValue, TimeSpan.FromTicks(-1), TimeSpan.MaxValue], value => Assert.Equal(value, Copy(value)));
        Assert.Equal(PostcardError.InvalidValue, ErrorOf<TimeSpan>("008080808010"));
        Assert.Equal(PostcardError.InvalidValue, ErrorOf<TimeSpan>("ffffffffffffffffff018080808010"));
        Assert.Equal(PostcardError.InvalidValue, ErrorOf<DateTime>("80018080808010"));
    }

    [Fact]
    public void Strings_in_collections_may_be_null_unless_the_annotation_forbids_it()
    {
        RoundTrip(new List<string?> { "a", null }, "02016101ff");
        Assert.Equal(["a", null], Copy(new Generic<List<string?>>(["a", null], [], [])).Value);
        var copy = Copy(new NullableNames([null], new() { [1] = ["x", null] }));
        Assert.Equal([null, "x", null], [.. copy.Names, .. copy.Nested[1]]);

        var error = Assert.Throws<PostcardEncodeException>(() => Serializer.Encode(new Names([[null!]])));
        Assert.Contains("Names.Rows", error.Message, StringComparison.Ordinal);
        Assert.Equal(PostcardError.InvalidUtf8, ErrorOf<Names>("010101ff"));
    }

    [Fact]
    public void Get_only_collections_are_refilled_and_included_setters_are_called()
    {
        var cart = new Cart { Lines = { "tea" }, Prices = { ["Tea"] = 3 } }.Visit();
        cart.Lines.Remove("bag");
        foreach (var copy in Copies(cart))
        {
            Assert.Equal(["tea"], copy.Lines);
            Assert.Equal((3, 1), (copy.Prices["TEA"], copy.Visits));
        }

        Assert.All(Copies(new Basket(7) { Lines = { 1, 2 }, Note = "x" }), copy => Assert.Equal("7 1,2 x", $"{copy.Id} {string.Join(',', copy.Lines)} {copy.Note}"));
    }

    [Fact]
    public void A_stack_keeps_its_order() => Assert.Equal([3, 2, 1], Copy(new Stack<int>([1, 2, 3])));

    [Fact]
    public void JSON_values_are_their_text()
    {
        var lenient = new JsonDocumentOptions { AllowTrailingCommas = true, MaxDepth = 100 };
        Assert.Equal("""{"a": [1,]}""", Copy(JsonElement.Parse("""{"a": [1,]}""", lenient)).GetRawText());
        Assert.Equal(JsonValueKind.Undefined, Copy(default(JsonElement)).ValueKind);
        Assert.Equal("""{"a":1}""", Copy(new JsonObject { ["a"] = 1 }).ToJsonString());
        Assert.Equal(PostcardError.InvalidValue, ErrorOf<JsonElement>("017b"));
        Assert.Equal(PostcardError.InvalidValue, ErrorOf<JsonObject>("025b5d"));
        Assert.Equal(JsonValueKind.Array, Copy(Nested(64)).ValueKind);
        Assert.Throws<PostcardEncodeException>(() => Serializer.Encode(Nested(65)));

        JsonElement Nested(int depth) => JsonElement.Parse(new string('[', depth) + new string(']', depth), lenient);
    }

    private static T RoundTrip<T>(T value, string hex)
    {
        Assert.Equal(hex, Convert.ToHexStringLower(Serializer.Encode(value)));
        var copy = Copy(value);
        Assert.Equal(value, copy);
        return copy;
    }

    private static T Copy<T>(T value) => Serializer.Decode<T>(Serializer.Encode(value), PostcardForm.Canonical);

    private static T[] Copies<T>(T value) =>
        [Copy(value), Serializer.GetConverter(ReflectionTypeShapeProvider.Default.GetTypeShape<T>()!).Decode(Serializer.Encode(value))];

    private static PostcardError ErrorOf<T>(string hex) => Serializer.TryDecode<T>(Convert.FromHexString(hex), out _).Error;

    public sealed record NullableNames(List<string?> Names, Dictionary<int, string?[]> Nested);

    public sealed record Names(List<string[]> Rows);

    [GenerateShape]
    public sealed partial class Cart
    {
        public List<string> Lines { get; } = ["bag"];

        public IDictionary<string, int> Prices { get; } = new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase);

        [JsonInclude]
        public int Visits { get; private set; }

        public Cart Visit()
        {
            Visits++;
            return this;
        }
    }

    [GenerateShape]
    public sealed partial record Basket(int Id)
    {
        public HashSet<int> Lines { get; } = [];

        public string? Note { get; init; }
    }
}
