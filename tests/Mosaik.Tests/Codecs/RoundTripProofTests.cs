using System.Collections.Immutable;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>A writer skips the decoded copy only if the copy could not differ.</summary>
public sealed class RoundTripProofTests
{
    private static readonly JsonSerializerOptions NamedEnums = new() { Converters = { new JsonStringEnumConverter() } };

    private static readonly Order Sample = new(
        7, "Zoë \"Z\" 😀", 1.10m, DateTime.UnixEpoch, DayOfWeek.Friday, new Address("Oslo"), ["a", null], [new(1, 0.1)], [new Address("Rome")], [3]);

    [Fact]
    public void Plain_types_need_no_copy()
    {
        Assert.True(IsProven(Sample));
        Assert.True(IsProven(Sample, JsonSerializerOptions.Web));
        Assert.True(IsProven(Sample, NamedEnums));
        Assert.True(IsProven(new Account { Tags = ["a"] }));
        Assert.True(IsProven((Id: Guid.Empty, Time: (DateTimeOffset?)null)));
        Assert.True(IsProven("text"));
    }

    [Fact]
    public void Encoding_a_plain_value_allocates_little_more_than_its_bytes()
    {
        var (codec, value) = (ValueCodec.Create<Address>(DatumFormat.Json(), default), new Address(new string('x', 1000)));
        var length = codec.Encode(value).Length;
        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        codec.Encode(value);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, length, 2 * length);
    }

    [Fact]
    public void A_value_of_a_plain_type_that_would_lose_data_is_still_refused()
    {
        var subclass = new StreetAddress("Oslo", "Main Street");
        AssertRefused<Address>(subclass);
        AssertRefused(Sample with { Home = subclass });
        AssertRefused(Sample with { Stops = [new Address("Rome"), subclass] });
        AssertRefused(Sample with { Stops = new[] { subclass } });
        foreach (var text in (string[])["\ud83d", "a\ud83db", "\ude00a"])
        {
            AssertRefused(Sample with { Notes = [text] });
            AssertRefused(text, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        }

        Assert.False(IsProven(Sample with { Placed = new DateTime(2030, 3, 10, 2, 30, 0, DateTimeKind.Local) }));
    }

    [Fact]
    public void A_type_or_an_option_that_can_lose_data_has_no_proof()
    {
        AssertRefused(new Incrementing(1));
        AssertRefused(new Swapping(1, 2));
        AssertRefused(new Doubling { Number = 1 });
        AssertRefused(new Resetting { Number = 1 });
        AssertRefused(new Hiding().Add(100));
        AssertRefused(new Unconstructible(1));
        AssertRefused(new Omitting { Number = 0 });
        AssertRefused(new Quoted(1));
        AssertRefused(new Account { Name = null }, new() { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull });
        AssertRefused(new Account(), new() { PreferredObjectCreationHandling = JsonObjectCreationHandling.Populate });
        AssertRefused(Sample, new() { NumberHandling = JsonNumberHandling.WriteAsString });
        AssertRefused((1, 2), new());
        Assert.False(IsProven(new Chain(1, Next: null)));
        Assert.False(IsProven((DayOfWeek)9, NamedEnums));
    }

    private static DatumFormat GetFormat(JsonSerializerOptions? options) => options is null ? DatumFormat.Json() : DatumFormat.Json(options);

    private static bool IsProven<T>(T value, JsonSerializerOptions? options = null)
    {
        var codec = Assert.IsType<JsonDatumCodec<T>>(GetFormat(options).GetCodec<T>());
        return codec.IsProvenToRoundTrip(value, codec.Encode(value));
    }

    private static void AssertRefused<T>(T value, JsonSerializerOptions? options = null) =>
        Assert.Throws<InvalidDataException>(() => ValueCodec.Create<T>(GetFormat(options), default).Encode(value));

    private sealed record Order(
        int Id, string Name, decimal Total, DateTime? Placed, DayOfWeek Day, Address Home, string?[] Notes, List<Line> Lines, IReadOnlyList<Address> Stops,
        ImmutableArray<int> Codes)
    {
        public int LineCount => Lines.Count;
    }

    private readonly record struct Line(int Item, double Weight);

    private record Address(string City);

    private sealed record StreetAddress(string City, string Street) : Address(City);

    private sealed record Chain(int Id, Chain? Next);

    private sealed record Quoted([property: JsonNumberHandling(JsonNumberHandling.WriteAsString)] int Number);

    private sealed class Account
    {
        public string? Name { get; set; } = "unnamed";

        public List<string> Tags { get; init; } = ["new"];
    }

    private sealed class Incrementing(int number)
    {
        public int Number { get; } = number + 1;
    }

    private sealed class Swapping(int first, int second)
    {
        public int First { get; } = second;

        public int Second { get; } = first;
    }

    private sealed class Doubling
    {
        public int Number { get; set => field = 2 * value; }
    }

    private sealed class Resetting : IJsonOnDeserialized
    {
        public int Number { get; set; }

        public void OnDeserialized() => Number = 0;
    }

    private sealed class Omitting
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Number { get; set; } = 1;
    }

    private sealed class Hiding
    {
        private int _cents;

        public int Euros => _cents / 100;

        public Hiding Add(int cents)
        {
            _cents += cents;
            return this;
        }
    }

    private sealed class Unconstructible
    {
        public Unconstructible() => throw new NotSupportedException();

        public Unconstructible(int number) => Number = number;

        public int Number { get; set; }
    }
}
