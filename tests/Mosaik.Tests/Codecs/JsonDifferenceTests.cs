using System.Text;
using System.Text.Json.Serialization;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tests.Codecs;

/// <summary>Compares what the schemas predict about a command with what the other release's serializer does.</summary>
public sealed class JsonDifferenceTests
{
    private enum OldSize { Small }

    private enum NewSize { Small, Large }

    [Flags]
    private enum OldRights { None = 0, Read = 1, Write = 2 }

    [Flags]
    private enum NewRights { None = 0, Read = 1, Write = 2, Delete = 4 }

    [JsonConverter(typeof(JsonStringEnumConverter))]
    private enum OldColor { Red, Blue }

    [JsonConverter(typeof(JsonStringEnumConverter))]
    private enum NewColor { Red, Green, Blue }

    [Fact]
    public void An_added_property_matters_only_with_another_value_than_its_default()
    {
        Check<NewOrder, OldOrder>(new(1), null);
        Check<NewOrder, OldOrder>(new(1, Next: new(2, Next: new(3))), null);
        Check<NewOrder, OldOrder>(new(1, Next: new(2, Next: new(3, Limit: 0))), "NewOrder.Limit");
        Check<NewOrder, OldOrder>(new(1) { Note = "" }, "NewOrder.Note");
        Check<NewOrder, OldOrder>(new(1) { Tags = ["a"] }, "NewOrder.Tags");
        Check<NewOrder, OldOrder>(new(1) { Delay = TimeSpan.Zero }, "NewOrder.Delay");
        Check<NewOrder, OldOrder>(new(1) { Size = NewSize.Large }, "NewOrder.Size");
        Check<NewOrder, DiscardingOrder>(new(1, Limit: 0), null);
        Check<NewOrder, ClosedOrder>(new(1), "NewOrder.Next", isUnreadable: true);
        Check<OldOrder, NewOrder>(new(1), null);
        Check<OldOrder, DemandingOrder>(new(1), "OldOrder without Note", isUnreadable: true);
    }

    [Fact]
    public void A_command_with_a_nullable_zero_differs_from_one_without_the_property()
    {
        Check<Adjustment, OldOrder>(new(1), null);
        Check<Adjustment, OldOrder>(new(1, Limit: 0), "Adjustment.Limit");
        Check<Adjustment, OldOrder>(new(1, IsOpen: false), "Adjustment.IsOpen");
        Check<Adjustment, OldOrder>(new(1, Size: NewSize.Small), "Adjustment.Size");
        Check<Adjustment, OldOrder>(new(1, Fee: null), "Adjustment.Fee");
        Check<Adjustment, OldOrder>(new(1) { Rate = 0 }, "Adjustment.Rate");
    }

    [Theory]
    [InlineData(null, null), InlineData(0, "PagedQuery.Skip"), InlineData(7, "PagedQuery.Skip")]
    public void A_query_with_a_nullable_zero_differs_from_one_without_the_property(int? skip, string? name)
    {
        var reader = Describe<OldOrder>();
        var claim = new LayoutClaim(reader.Data, LocalProgress.None, 1) { JsonQuerySchema = JsonLayout.ExtractSchema(reader.JsonQuery) };
        var json = LimitedBuffer.Encode(GetCodec<PagedQuery>(), new PagedQuery(1, skip), int.MaxValue);
        Assert.Equal(name is null ? null : new(name, IsUnreadable: false), Describe<PagedQuery>().FindJsonQueryDifference(claim)!.FindUnknownPart(json));
    }

    [Fact]
    public void Finding_the_defaults_runs_no_computed_property()
    {
        Assert.NotNull(Describe<Series>().Data.FindRole("json-defaults"));
        Assert.Equal(0, Series.Computations);
    }

    [Fact]
    public void An_enum_member_is_skipped_as_a_number_and_unreadable_as_a_name()
    {
        Check<Box<NewSize[]>, Box<OldSize[]>>(new([NewSize.Small]), null);
        Check<Box<NewSize[]>, Box<OldSize[]>>(new([NewSize.Small, NewSize.Large]), "NewSize.Large");
        Check<Box<NewRights>, Box<OldRights>>(new(NewRights.Read | NewRights.Write), null);
        Check<Box<NewRights>, Box<OldRights>>(new(NewRights.Read | NewRights.Delete), "NewRights.Delete");
        Check<Box<NewColor?>, Box<OldColor?>>(new(NewColor.Blue), null);
        Check<Box<NewColor?>, Box<OldColor?>>(new(NewColor.Green), "NewColor.Green", isUnreadable: true);
        Check<Dictionary<NewSize, int>, Dictionary<OldSize, int>>(new() { [NewSize.Small] = 1 }, null);
        Check<Dictionary<NewSize, int>, Dictionary<OldSize, int>>(new() { [NewSize.Large] = 1 }, "NewSize.Large", isUnreadable: true);
    }

    [Fact]
    public void A_wider_type_matters_only_for_a_value_that_does_not_fit()
    {
        Check<Box<long>, Box<int>>(new(int.MinValue), null);
        Check<Box<long>, Box<int>>(new(int.MaxValue + 1L), "values of Box.Value that do not fit Int32", isUnreadable: true);
        Check<Box<decimal>, Box<long>>(new(1.5m), "values of Box.Value that do not fit Int64", isUnreadable: true);
        Check<Box<string>, Box<Guid>>(new($"{Guid.Empty}"), null);
        Check<Box<string>, Box<Guid>>(new("tea"), "values of Box.Value that do not fit Guid", isUnreadable: true);
        Check<Box<int?>, Box<int>>(new(1), null);
        Check<Box<int?>, Box<int>>(new(null), "null in Box.Value", isUnreadable: true);
        Check<Box<int[]>, Box<OldOrder>>(new([]), "the type of Box.Value", isUnreadable: true);
        Check<Dictionary<long, int>, Dictionary<int, int>>(new() { [long.MaxValue] = 1 }, "values of the value that do not fit Int32", isUnreadable: true);
    }

    [Fact]
    public void A_subclass_is_unreadable_unless_the_reader_falls_back_to_its_base_class()
    {
        Check<Shape[], OldShape[]>([new Shape(), new Shape.Circle()], null);
        Check<Shape[], OldShape[]>([new Shape.Circle(), new Shape.Square()], "the subclass Square", isUnreadable: true);
        Check<Shape, LenientShape>(new Shape.Square(), "the subclass Square");
        Check<Shape, Box<int>>(new Shape.Square(), "the subclass Square");
    }

    [Fact]
    public void Equal_schemas_have_no_difference() =>
        Assert.Null(Describe<NewOrder>().FindJsonDifference(new(Describe<NewOrder>().Data.Merge(Describe<OldOrder>().Data), LocalProgress.None, 1)));

    [Fact]
    public void A_damaged_layout_or_value_throws_nothing()
    {
        var (random, local) = (new Random(1), Describe<Box<OldOrder>>());
        var json = """{"Value":{"Amount":1,"Next":{"Amount":2,"Limit":3,"Tags":[],"Size":"Large"},"Delay":"00:05:00"}}"""u8.ToArray();
        var other = Describe<Box<NewOrder>>().Data;
        var (schema, valid) = (JsonLayout.ExtractSchema(other)!, local.JsonCommands!);
        for (var i = 0; i < 3000; i++)
        {
            var damaged = Layout.Decode(Damage(schema.Encoded.ToArray())) is { Roles.Length: 1 } decoded ? decoded : schema;
            var defaults = new JsonDefaultTable(Layout.Decode(Damage(other.Encoded.ToArray())) ?? other);
            var value = i % 2 == 0 ? json : Damage([.. json]);
            Assert.Null(Record.Exception(() => new JsonDifference(damaged, valid, defaults).FindUnknownPart(value)));
            Assert.Null(Record.Exception(() => new JsonDifference(valid, damaged, defaults).FindUnknownPart(value)));
        }

        byte[] Damage(byte[] bytes)
        {
            bytes[random.Next(bytes.Length)] = (byte)random.Next(random.Next(2) == 0 ? 14 : 256);
            return bytes;
        }
    }

    private static IDatumCodec<T> GetCodec<T>() => MachineFormat.CreateCommandCodec<T>(DatumFormat.Json());

    private static GroupLayouts Describe<T>() => GroupLayouts.Create(GetCodec<T>(), GetCodec<T>(), GetCodec<T>())!;

    private static void Check<TWriter, TReader>(TWriter command, string? name, bool isUnreadable = false)
    {
        var (json, reader) = (LimitedBuffer.Encode(GetCodec<TWriter>(), command, int.MaxValue), Describe<TReader>());
        var claim = LayoutClaim.Decode(new LayoutClaim(reader.Data, LocalProgress.None, 1) { RejectsUnknownSubclasses = reader.RejectsUnknownSubclasses }.Encode())!;
        Assert.Equal(name is null ? null : new(name, isUnreadable), Describe<TWriter>().FindJsonDifference(claim)!.FindUnknownPart(json));
        Assert.True(isUnreadable != GetCodec<TReader>().TryDecode(json, out _), Encoding.UTF8.GetString(json));
    }

    private sealed record Box<T>(T Value);

    private sealed record Series(int Step, int Limit = 3)
    {
        public static int Computations { get; private set; }

        public int Count => ++Computations + (Limit / Step);
    }

    private sealed record Adjustment(int Amount, int? Limit = null, bool? IsOpen = null, NewSize? Size = null, int? Fee = 0)
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public decimal? Rate { get; init; }
    }

    private sealed record PagedQuery(int Amount, int? Skip = null);

    private sealed record OldOrder(int Amount, OldOrder? Next = null);

    private sealed record NewOrder(int Amount, NewOrder? Next = null, int Limit = 3)
    {
        public string? Note { get; init; }

        public List<string> Tags { get; init; } = [];

        public TimeSpan Delay { get; init; } = TimeSpan.FromMinutes(5);

        [JsonConverter(typeof(JsonStringEnumConverter))]
        public NewSize Size { get; init; }

        public int Doubled => 2 * Amount;
    }

    [IntendedChange("Limit")]
    private sealed record DiscardingOrder(int Amount);

    [JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
    private sealed record ClosedOrder(int Amount);

    private sealed record DemandingOrder(int Amount)
    {
        public required string Note { get; init; }
    }

    [JsonDerivedType(typeof(Circle), "circle"), JsonDerivedType(typeof(Square), "square")]
    private record Shape
    {
        public sealed record Circle : Shape;

        public sealed record Square : Shape;
    }

    [JsonDerivedType(typeof(Circle), "circle")]
    private record OldShape
    {
        public sealed record Circle : OldShape;
    }

    [JsonPolymorphic(IgnoreUnrecognizedTypeDiscriminators = true), JsonDerivedType(typeof(Circle), "circle")]
    private record LenientShape
    {
        public sealed record Circle : LenientShape;
    }
}
