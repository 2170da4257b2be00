using System.Collections.Immutable;
using PolyType.Abstractions;
using PolyType.ReflectionProvider;

namespace Mosaik.Postcard.Tests;

public sealed class ShapeTests
{
    private static readonly PostcardSerializer Serializer = new(new Key32Converter());

    private static string Hex<T>(T value)
    {
        var generated = Convert.ToHexStringLower(Serializer.Encode(value));
        var reflected = Convert.ToHexStringLower(
            Serializer.GetConverter(ReflectionTypeShapeProvider.Default.GetTypeShape<T>()!).Encode(value));
        Assert.Equal(generated, reflected);
        return generated;
    }

    [Fact]
    public void Records_are_encoded_in_parameter_order() =>
        Assert.Equal("ac0205070104424f4e4401", Hex(new Order(300, 5, 7, 1, "BOND", -1)));

    [Fact]
    public void Order_attribute_wins_over_the_parameters() => Assert.Equal("010203", Hex(new Reordered(3, 1, 2)));

    [Fact]
    public void Non_positional_members_come_last() =>
        Assert.Equal("010203", Hex(new PositionalAndMore(1, 2) { Third = 3 }));

    [Fact]
    public void Inherited_members_stay_at_their_parameter() => Assert.Equal("0201", Hex(new Derived(2, 1)));

    [Fact]
    public void Classes_are_encoded_in_declaration_order() => Assert.Equal("0102", Hex(new ByConstructor(2, 1)));

    [Fact]
    public void Private_setters_and_constructors_are_used_on_request()
    {
        Assert.Equal("0e", Hex(Encapsulated.Of(7)));
        Assert.Equal(7, Serializer.Decode<Encapsulated>([14]).Count);
        Assert.Equal(7, Serializer.GetConverter(ReflectionTypeShapeProvider.Default.GetTypeShape<Encapsulated>()!).Decode([14]).Count);
    }

    [Fact]
    public void Computed_members_are_not_written() =>
        Assert.Equal("0201780106", Hex(new MutableBag { A = 1, B = "x", C = [3] }));

    [Fact]
    public void Initializers_and_setters_follow_the_declaration() =>
        Assert.Equal("02000a", Hex(new Initialized { A = 1, B = null, C = 10 }));

    [Fact]
    public void Unit_is_nothing_and_a_newtype_its_value()
    {
        Assert.Equal("", Hex(new Unit()));
        Assert.Equal("ac02", Hex(new Wrapper(300)));
    }

    [Fact]
    public void Variants_carry_their_tag()
    {
        Assert.Equal("0005", Hex<Shape>(new Shape.Circle(5)));
        Assert.Equal("01050161", Hex<Shape>(new Shape.Square(5, "a")));
        Assert.Equal("04", Hex<Shape>(new Shape.Empty()));
    }

    [Fact]
    public void Inline_arrays_have_no_count() =>
        Assert.Equal("00020406" + new string('0', 64), Hex(Four()));

    [Fact]
    public void Attribute_and_registered_converters_are_used() => Assert.Equal(
        "0201" + new string('0', 62) + "07" + "020201" + "0403",
        Hex(new Custom(new(1, 2), new(0, 7), [new(1, 2), new(3, 4)])));

    [Fact]
    public void Members_of_a_type_parameter_and_tuple_elements_are_not_options()
    {
        Assert.Equal("01610101620163", Convert.ToHexStringLower(Serializer
            .GetConverter(TypeShapeResolver.Resolve<Generic<string>, Shapes>()).Encode(new Generic<string>("a", ["b"], "c"))));
        Assert.Equal("01610101620163", Convert.ToHexStringLower(Serializer.Encode(new Generic<string>("a", ["b"], "c"))));
        Assert.Equal("016102", Convert.ToHexStringLower(Serializer
            .GetConverter(TypeShapeResolver.Resolve<(string, int), Shapes>()).Encode(("a", 1))));
        Assert.Equal("016102", Convert.ToHexStringLower(Serializer.Encode(("a", 1))));
    }

    [Fact]
    public void Unordered_collections_are_written_in_the_order_of_their_bytes()
    {
        Assert.Equal("03" + "00" + "02" + "8001", Hex(new HashSet<ulong> { 128, 2, 0 }));
        Assert.Equal("02" + "016102" + "016204", Hex(new Dictionary<string, int> { ["b"] = 2, ["a"] = 1 }));
        Assert.Equal(Hex(new HashSet<int> { 1, 2, 3, 500 }), Hex(new HashSet<int> { 500, 3, 2, 1 }));
    }

    [Fact]
    public void Ordered_collections_are_written_in_their_own_order()
    {
        Assert.Equal("02" + "8102" + "02", Hex(new SortedSet<int> { 1, -129 }));
        Assert.Equal("02" + "00" + "0162" + "02" + "0161", Hex(new SortedDictionary<int, string> { [1] = "a", [0] = "b" }));
    }

    [Fact]
    public void Sorted_text_is_written_in_the_order_of_its_bytes_whatever_the_culture()
    {
        string[] sorted = ["", "B", "a", "aa", "é", "\uffff", "\U00010000"];
        var comparer = StringComparer.OrdinalIgnoreCase; // has a before B, as cultures do
        Assert.Equal(Hex(sorted), Hex(new SortedSet<string>(sorted, comparer)));
        Assert.Equal(Hex(new[] { "B", "a" }), Hex(new SortedSet<string>(comparer) { "a", "B" }));
        Assert.Equal(Hex(new[] { "B", "a" }), Hex(ImmutableSortedSet.Create(comparer, "a", "B")));
        Assert.Equal("02" + "014202" + "016101", Hex(new SortedDictionary<string, byte>(comparer) { ["a"] = 1, ["B"] = 2 }));
        Assert.Equal(["B", "a"], Serializer.Decode<SortedSet<string>>(Convert.FromHexString("0201610142")).Order(StringComparer.Ordinal));
        Assert.True(Serializer.TryDecode<SortedSet<string>>(Convert.FromHexString("0201420161"), out _, PostcardForm.Canonical).IsSuccess);
        Assert.False(Serializer.TryDecode<SortedSet<string>>(Convert.FromHexString("0201610142"), out _, PostcardForm.Canonical).IsSuccess);
    }

    [Fact]
    public void An_ordered_dictionary_keeps_its_order()
    {
        var map = new OrderedDictionary<string, byte> { ["z"] = 1, ["a"] = 2 };
        Assert.Equal("02" + "017a01" + "016102", Hex(map));
        Assert.Equal(map, Serializer.Decode<OrderedDictionary<string, byte>>(Serializer.Encode(map), PostcardForm.Canonical));
        var repeated = Convert.FromHexString("03" + "017a01" + "016102" + "017a03");
        Assert.Equal([new("z", 3), new("a", 2)], Serializer.Decode<OrderedDictionary<string, byte>>(repeated));
        Assert.Equal(
            new PostcardResult(PostcardError.NotCanonical, 0),
            Serializer.TryDecode<OrderedDictionary<string, byte>>(repeated, out _, PostcardForm.Canonical));
    }

    private static Fixed Four()
    {
        var ints = default(FourInts);
        for (var i = 0; i < 4; i++)
            ints[i] = i;
        return new Fixed(ints, default);
    }

    [Theory]
    [InlineData(typeof(Half))]
    [InlineData(typeof(object))]
    [InlineData(typeof(Action))]
    [InlineData(typeof(ImmutableStack<int>))]
    [InlineData(typeof(int[,]))]
    [InlineData(typeof(IAsyncEnumerable<int>))]
    [InlineData(typeof(IDisposable))]
    [InlineData(typeof(Holder))]
    [InlineData(typeof(NoMatch))]
    [InlineData(typeof(SortedSet<Unit>))]
    public void Unmapped_types_are_refused_when_the_converter_is_built(Type type)
    {
        var build = typeof(PostcardSerializer).GetMethod(nameof(PostcardSerializer.GetConverter), 1, [])!
            .MakeGenericMethod(type);
        var refusal = Assert.IsType<NotSupportedException>(Assert.ThrowsAny<System.Reflection.TargetInvocationException>(
            () => build.Invoke(Serializer, [])).InnerException);
        Assert.Contains("postcard", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_refusal_names_the_option_that_selects_JSON() =>
        Assert.Contains("DatumFormat.Json()", Assert.Throws<NotSupportedException>(() => Serializer.GetConverter<object>()).Message, StringComparison.Ordinal);

    [Fact]
    public void A_custom_enum_converter_applies_at_top_level_and_in_members()
    {
        Assert.Equal("07", Hex(new HasLevel(Level.High)));
        Assert.Equal([7], Serializer.Encode(Level.High));
        Assert.Equal(Level.High, Serializer.Decode<Level>([7]));
    }

    [Fact]
    public void The_error_for_an_unsupported_type_includes_the_member_path() => Assert.Contains(
        "Holder.Inner → Deep.Id",
        Assert.Throws<NotSupportedException>(() => Serializer.GetConverter<Holder>()).Message,
        StringComparison.Ordinal);

    public sealed record Holder(Deep Inner);

    public sealed record Deep(Half Id);

    public sealed class NoMatch(int hidden)
    {
        public string Text { get; } = hidden.ToString(System.Globalization.CultureInfo.InvariantCulture);
    }
}
