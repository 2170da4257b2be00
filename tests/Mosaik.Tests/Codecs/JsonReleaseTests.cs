using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>Two releases that update and compare each other's JSON values.</summary>
public sealed class JsonReleaseTests
{
    [Theory, Slow, InlineData(false), InlineData(true)]
    public void Alternating_releases_neither_lose_nor_misplace_a_property(bool isWeb)
    {
        var (old, next) = (Release<Item>(isWeb, writesNames: false), Release<NewItem>(isWeb, writesNames: true));
        var (refused, serial) = (0, 0);
        for (var seed = 0; seed < 40; seed++)
        {
            var (random, stored) = (new Random(seed), next.Encode(new([], [], null)));
            for (var step = 0; step < 40; step++)
            {
                // The model is the new release making the same edits.
                var (model, script, edits, isOld) = (next.Decode(stored), random.Next(), random.Next(1, 4), step % 2 == 1);
                var first = serial += 10;
                model = Edit(model, script, edits, i => new NewItem($"s{first + i}", 1, DayOfWeek.Monday, isOld ? 0 : first + i));
                try
                {
                    stored = !isOld ? next.Encode(model)
                        : old.PreserveUnknownMembers(stored, old.Encode(Edit(old.Decode(stored), script, edits, i => new Item($"s{first + i}", 1, DayOfWeek.Monday))));
                    Assert.True(Show(model) == Show(next.Decode(stored)), $"seed {seed}, step {step}:\n{Show(model)}\n{Show(next.Decode(stored))}");
                }
                catch (InvalidDataException) when (edits > 1)
                {
                    refused++;
                }
            }
        }

        Assert.InRange(refused, 1, 160);

        static string Show(Cart<NewItem> cart) => $"{string.Join(' ', cart.Lines)} | {string.Join(' ', cart.Saved)} | {cart.Gift}";
    }

    [Theory]
    [InlineData("""[{"N":1,"X":1},{"N":1,"X":2}]""", """[{"N":1,"M":5},{"N":1}]""", """[{"N":1,"M":5,"X":1},{"N":1,"X":2}]""")]
    [InlineData("""[{"N":1,"X":1},{"N":1,"X":2}]""", """[{"N":1}]""", null)]
    [InlineData("""[{"N":1,"X":1}]""", """[{"N":2}]""", null)]
    [InlineData("""[{"N":1,"M":7,"X":1},{"N":2,"M":8,"X":2}]""", """[{"N":2,"M":7},{"N":3,"M":8}]""", null)]
    [InlineData("""[{"N":1,"Id":1,"X":1},{"N":1,"Id":2,"X":2}]""", """[{"N":9,"Id":2},{"N":1,"Id":3}]""", """[{"N":9,"Id":2,"X":2},{"N":1,"Id":3}]""")]
    [InlineData("""[{"kind":"card","X":1,"N":1}]""", """[{"N":1,"M":2}]""", """[{"kind":"card","N":1,"M":2,"X":1}]""")]
    [InlineData("""[{"N":1,"M":0,"X":1}]""", """[{"N":1}]""", """[{"N":1,"X":1}]""")]
    [InlineData("""[{"$id":"1","N":1}]""", """[{"N":1}]""", null)]
    public void An_update_keeps_unknown_properties_or_fails(string stored, string replacement, string? result)
    {
        var codec = Codec<Row[]>(DatumFormat.Json(new JsonSerializerOptions { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault }));
        if (result is null)
            Assert.Contains("in Row", Assert.Throws<InvalidDataException>(Update).Message, StringComparison.Ordinal);
        else
            Assert.Equal(result, Update());

        string Update() => Encoding.UTF8.GetString(codec.PreserveUnknownMembers(Encoding.UTF8.GetBytes(stored), Encoding.UTF8.GetBytes(replacement)));
    }

    [Fact]
    public void A_comparison_ignores_only_what_is_not_stored()
    {
        var codec = Codec<Stamped>(null);
        var seen = codec.Decode("""{"Pin":"0:a"}"""u8);
        Assert.True(codec.IsEquivalent("""{"Pin":"0:a"}"""u8, codec.Encode(seen)));
        Assert.False(codec.IsEquivalent("""{"Pin":"0:a"}"""u8, codec.Encode(seen with { Points = 1 })));
        Assert.False(codec.IsEquivalent("""{"Pin":"0:b"}"""u8, codec.Encode(seen)));
        Assert.False(codec.IsEquivalent(codec.Encode(seen with { Token = Guid.Empty }), codec.Encode(seen)));
    }

    private static ValueCodec<T> Codec<T>(DatumFormat? format) => ValueCodec.Create<T>(format ?? DatumFormat.Json(), "test");

    private static ValueCodec<Cart<T>> Release<T>(bool isWeb, bool writesNames) => Codec<Cart<T>>(DatumFormat.Json(
        new JsonSerializerOptions(isWeb ? JsonSerializerDefaults.Web : JsonSerializerDefaults.General)
        {
            Converters = { writesNames ? new JsonStringEnumConverter() : new LenientEnumConverterFactory() },
            TypeInfoResolver = new DefaultJsonTypeInfoResolver().WithAddedModifier(static type =>
            {
                if (type.Type == typeof(Gift))
                    type.PolymorphismOptions = new() { TypeDiscriminatorPropertyName = "kind", DerivedTypes = { new(typeof(Wrapped<T>), "item"), new(typeof(Coupon), 2) } };
            }),
        }));

    private static Cart<T> Edit<T>(Cart<T> cart, int script, int edits, Func<int, T> create)
        where T : Item
    {
        var (random, lines) = (new Random(script), cart.Lines);
        for (var i = 0; i < edits; i++)
        {
            var (at, key) = (random.Next(lines.Count), random.GetString("aA", 2));
            switch (lines.Count == 0 ? 0 : random.Next(9))
            {
                case 0 or 1 or 2:
                    lines.Insert(at, create(i));
                    break;
                case 3:
                    lines[at] = lines[at] with { Count = lines[at].Count + 1 };
                    break;
                case 4:
                    lines.RemoveAt(at);
                    break;
                case 5:
                    lines.Reverse();
                    break;
                case 6 when cart.Saved.TryGetValue(key, out var saved):
                    cart.Saved[key] = saved with { Day = DayOfWeek.Friday };
                    break;
                case 6:
                    cart.Saved[key] = lines[at];
                    lines.RemoveAt(at);
                    break;
                case 7:
                    cart = cart with { Gift = cart.Gift is Wrapped<T> gift ? new Wrapped<T>(gift.Item with { Count = gift.Item.Count + 1 }) : new Wrapped<T>(create(i)) };
                    break;
                default:
                    return cart with { Gift = new Coupon() };
            }
        }

        return cart;
    }

    private record Item(string Sku, int Count, DayOfWeek Day)
    {
        public virtual int Total => Count;

        public Guid Nonce => Guid.NewGuid();
    }

    private sealed record NewItem(string Sku, int Count, DayOfWeek Day, int Discount) : Item(Sku, Count, Day)
    {
        public override int Total => Count - Discount;

        public override string ToString() => $"{Sku}/{Count}/{Day}/{Discount}";
    }

    private sealed record Cart<T>(List<T> Lines, Dictionary<string, T> Saved, Gift? Gift);

    private abstract record Gift;

    private sealed record Wrapped<T>(T Item) : Gift;

    private sealed record Coupon : Gift;

    private sealed record Row(int N, int M, int Id);

    private sealed record Stamped(int Points, [property: JsonConverter(typeof(Salted))] string Pin)
    {
        public Guid Token { get; init; } = Guid.NewGuid();

        public Guid Nonce => Guid.NewGuid();
    }

    private sealed class Salted : JsonConverter<string>
    {
        public override string? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetString()?.Split(':')[1];

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) => writer.WriteStringValue($"{Guid.NewGuid()}:{value}");
    }
}
