using System.Diagnostics.CodeAnalysis;
using System.Text;
using PolyType;

namespace Mosaik.Postcard.Tests;

/// <summary>No data is lost silently: a type with a member that would be lost is rejected, and the error names the member.</summary>
public sealed class LostMemberTests
{
    private static readonly PostcardSerializer Serializer = PostcardSerializer.Default;

    [Fact]
    public void Members_that_cannot_be_set_are_named_in_the_error()
    {
        Refused<PrivateSetter>("'Count'");
        Refused<GetOnly>("'Name'");
        Refused<GetOnlyList>("'Lines'");
        Refused<ReadOnlyField>("'Id'");
        Refused<GeneratedPrivateSetter>("'Count'");
        Refused<OtherType>("'lines', IEnumerable<");
    }

    [Fact]
    public void Types_without_a_member_that_can_be_set_are_refused()
    {
        Refused<Hidden>("Hidden");
        Refused<StringBuilder>("StringBuilder");
        Refused<WithHidden>("WithHidden.Payload");
    }

    [Fact]
    public void Ignored_and_constant_members_are_allowed()
    {
        Assert.Equal([14], Serializer.Encode(new Ignored { Id = 7 }));
        Assert.Equal([], Serializer.Encode(new Constant()));
    }

    [Fact]
    public void A_variant_without_members_is_its_tag()
    {
        Assert.Equal([1], Serializer.Encode(new Signal()));
        Assert.IsType<Signal>(Serializer.Decode<Signal>([1]));
    }

    [Fact]
    public void An_object_of_a_derived_class_never_arrives_as_its_base_class()
    {
        Assert.Equal([4], Serializer.Encode(new Animal { Legs = 2 }));
        Assert.Throws<PostcardEncodeException>(() => Serializer.Encode<Animal>(new Stray { Legs = 2 }));
        var error = Assert.Throws<PostcardEncodeException>(() => Serializer.Encode<Animal>(new Dog { Legs = 4, Breed = "Collie" }));
        Assert.Contains("Dog", error.Message, StringComparison.Ordinal);
        Assert.Contains("DerivedTypeShape", error.Message, StringComparison.Ordinal);
        Assert.Throws<PostcardEncodeException>(() => Serializer.Encode<List<Animal>>([new Dog()]));
    }

    [Fact]
    public void Elements_that_may_be_null_and_are_not_strings_need_an_option()
    {
        Refused<NullableValues>("'Names'");
        Assert.Equal([2, 1, 1, 97, 0], Serializer.Encode(new OptionalElements(["a", default])));
        Assert.Equal([2], new PostcardSerializer(new CountConverter()).Encode(new NullableElements(["a", null])));
    }

    private static void Refused<T>(string name) => Assert.Contains(
        name, Assert.Throws<NotSupportedException>(() => Serializer.GetConverter<T>()).Message, StringComparison.Ordinal);

    public sealed class PrivateSetter
    {
        public int Count { get; private set; }

        public void Add() => Count++;
    }

    public sealed class GetOnly
    {
        public string Name { get; } = "x";
    }

    public sealed class GetOnlyList
    {
        public int Id { get; set; }

        public IReadOnlyList<string> Lines { get; } = [];
    }

    public sealed class OtherType(IEnumerable<string> lines)
    {
        public IReadOnlyList<string> Lines { get; } = [.. lines];
    }

    public sealed class ReadOnlyField
    {
        [SuppressMessage("Design", "CA1051", Justification = "This is what is tested.")]
        public readonly int Id = Environment.ProcessId;
    }

    public sealed class Hidden
    {
        private readonly int _value = Environment.ProcessId;

        public override string ToString() => $"{_value}";
    }

    public sealed record WithHidden(int Id, Hidden Payload);

    public sealed class Ignored
    {
        public int Id { get; set; }

        [PropertyShape(Ignore = true)]
        public List<string> Notes { get; } = [];
    }

    public sealed record Constant
    {
        public string Kind => "constant";
    }

    [DerivedTypeShape(typeof(Signal), Tag = 1)]
    public class Signal
    {
        private readonly int _tag = 1;

        public override string ToString() => $"{_tag}";
    }

    public class Animal
    {
        public int Legs { get; set; }
    }

    public sealed class Dog : Animal
    {
        public string Breed { get; set; } = "";
    }

    public sealed class Stray : Animal
    {
        public bool HasFourLegs => Legs == 4;
    }

    public sealed record NullableElements(List<string?> Names);

    public sealed record NullableValues(Dictionary<int, Uri?[]> Names);

    public sealed record OptionalElements(List<Optional<string>> Names);

    private sealed class CountConverter : PostcardConverter<List<string>>
    {
        public override int MinimumSize => 1;

        public override void Write(ref PostcardWriter writer, in List<string> value) => writer.WriteCount(value.Count);

        public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out List<string> value)
        {
            var isRead = reader.TryReadCount(0, out var count);
            value = [.. new string[count]];
            return isRead;
        }
    }
}

[GenerateShape]
public sealed partial class GeneratedPrivateSetter
{
    public int Count { get; private set; }

    public void Add() => Count++;
}
