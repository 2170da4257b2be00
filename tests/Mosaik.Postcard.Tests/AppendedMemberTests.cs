using PolyType;
using PolyType.ReflectionProvider;

namespace Mosaik.Postcard.Tests;

/// <summary>A delimited value may lack the last members of its outermost record, or have more.</summary>
public sealed partial class AppendedMemberTests
{
    private static readonly PostcardSerializer Serializer = PostcardSerializer.Default;
    private static readonly byte[] Old = Serializer.Encode(new First("Ann", 7));

    [Fact]
    public void Missing_parameters_get_their_defaults() =>
        Assert.All(Read<Second>(Old), read => Assert.Equal(new Second("Ann", 7, null, null), read));

    [Fact]
    public void Members_that_are_present_keep_their_values() =>
        Assert.All(Read<Second>([.. Old, 1, 1, (byte)'x', 0, 2]), read => Assert.Equal(new Second("Ann", 7, "x", null, 1), read));

    [Fact]
    public void Missing_properties_keep_their_initializers_and_share_nothing()
    {
        foreach (var read in Read<Mutable>(Old))
        {
            Assert.Equal(("Ann", 7, 3, null), (read.Name, read.Points, read.Level, read.Note));
            Assert.Equal(["new"], read.Tags);
            read.Tags.Clear();
        }

        Assert.All(Read<Mutable>(Old), read => Assert.Equal(["new"], read.Tags));
        Assert.All(Read<WithInit>(Old), read => Assert.Equal(new WithInit("Ann", 7) { Note = null }, read));
    }

    [Fact]
    public void A_case_of_the_outermost_union_may_grow() =>
        Assert.All(Read<Command>([1, .. Old]), read => Assert.Equal(new Command.Add("Ann", 7), read));

    [Fact]
    public void The_offset_is_where_unknown_members_begin() => Assert.Equal(
        new PostcardResult(PostcardError.None, Old.Length),
        Serializer.TryDecode<First>(Serializer.Encode(new Second("Ann", 7, "x", 1)), out _, PostcardForm.Delimited));

    [Fact]
    public void Other_forms_still_detect_truncation()
    {
        Assert.Equal(PostcardError.EndOfInput, Serializer.TryDecode<Second>(Old, out _).Error);
        Assert.Equal(PostcardError.EndOfInput, Serializer.TryDecode<Second>(Old, out _, PostcardForm.Canonical).Error);
    }

    [Fact]
    public void Input_that_ends_anywhere_else_is_refused()
    {
        Refused<Second>(Old[..^1]); // before a required member
        Refused<Second>([.. Old, 1]); // inside a member
        Refused<Nested>(Old);
        Refused<List<Second>>([1, .. Old]);
        Refused<Chain>([1, 1, 2]); // the outermost type, but nested in itself
        Refused<RequiredLast>(Old);
        Refused<(string, int, int?)>(Old);
    }

    [Fact]
    public void A_member_without_a_valid_constant_default_is_required()
    {
        Refused<RandomDefault>(Old);
        Refused<NullDefault>(Old);
        Refused<RequiredProperty>(Old);
    }

    private static T[] Read<T>(byte[] bytes) =>
    [
        Serializer.Decode<T>(bytes, PostcardForm.Delimited),
        Serializer.GetConverter(ReflectionTypeShapeProvider.Default.GetTypeShape<T>()!).Decode(bytes, PostcardForm.Delimited),
    ];

    private static void Refused<T>(byte[] bytes) =>
        Assert.Equal(PostcardError.EndOfInput, Serializer.TryDecode<T>(bytes, out _, PostcardForm.Delimited).Error);

    public sealed record First(string Name, int Points);

    [GenerateShape]
    public sealed partial record Second(
        string Name, int Points, string? Email, int? Age, long Limit = 100, Side Side = Side.Sell, string City = "Bonn",
        Side? Last = Side.Short, decimal Rate = 1.5m, Guid Id = default, string? Title = "Dr");

    [GenerateShape]
    public sealed partial class Mutable
    {
        public string Name { get; set; } = "";

        public int Points { get; set; }

        public int Level { get; set; } = 3;

        public string? Note { get; set; }

        public List<string> Tags { get; set; } = ["new"];
    }

    [GenerateShape]
    public sealed partial record WithInit(string Name, int Points)
    {
        public int Level { get; init; } = 3;

        public required string? Note { get; init; }
    }

    [GenerateShape]
    [DerivedTypeShape(typeof(Add), Tag = 1)]
    public abstract partial record Command
    {
        public sealed record Add(string Name, int Points, bool IsUrgent = true) : Command;
    }

    public sealed record Nested(Second Inner);

    public sealed record RequiredLast(string Name, int Points, string? Email, int Age);

    public sealed record RandomDefault(string Name, int Points)
    {
        public Guid Id { get; init; } = Guid.NewGuid();
    }

    public sealed record NullDefault(string Name, int Points)
    {
        public string City { get; init; } = null!;
    }

    public sealed record RequiredProperty(string Name, int Points)
    {
        public required int Level { get; init; }
    }
}
