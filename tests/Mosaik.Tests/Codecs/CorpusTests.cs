using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Numerics;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using static Mosaik.Tests.Codecs.CorpusTypes;

namespace Mosaik.Tests.Codecs;

/// <summary>Every format either preserves a value or refuses it. The oracle compares private fields, and shares no code with the library.</summary>
public sealed partial class CorpusTests(ITestOutputHelper output)
{
    private static readonly JsonSerializerOptions Plain = new() { IncludeFields = true };
    private static readonly Line Mug = new("mug", 2);
    private static readonly int[] Numbers = [3, 1, 2];
    private static readonly Dictionary<string, int> Counts = new() { ["b"] = 1, ["a"] = 2 };

    private static readonly Sample[] Corpus =
    [
        Of(Mug), Of(new Point(1, 2)), Of<Point?>(new(1, 2)), Of(new OrderId(Guid.NewGuid())), Of(new Envelope<Point>(new(1, 2), "t")), Of(new Refunded(7, 30)),
        Of<Payment>(new Card("42")), Of<Payment[]>([new Cash(), new Card("1")]), Of(new Message("hi")), Of(new Tree(1, [new(2, [])])), Of(new Aged(DateTime.UnixEpoch)),
        Of(new Settings { IsOn = false, Name = "n" }), Of(new Fields { Count = 1 }), Of(new Money(100, "EUR")), Of(new Envelope<Money?>(new(1, "USD"))), Of(new Meters(1.5)),
        Of(new Email(" a@b ")), Of(Customer.Register()), Of(Account.With(100)), Of(Stock.With(4)), Of(Voucher.For(5)), Of(new Basket { Lines = { Mug } }),
        Of(new Roles { Names = { "admin" } }), Of(new Headers { All = { ["a"] = "b" } }), Of(new Populated { Items = { 1 } }), Of(new Profile { Settings = { IsOn = false } }),
        Of(new Lines { Mug }), Of(new Order().Add(Mug)), Of(new Aggregate { Id = 1 }), Of(new Holder<Money>().With(new(1, "EUR"))), Of(new Holder<DayOfWeek?>().With(DayOfWeek.Friday)),
        Of(new Holder<Payment>().With(new Cash())), Of(new Holder<byte[]>().With([1])), Of(new Holder<ImmutableArray<int>>().With([1])), Of(new Holder<Tree>().With(new(1, []))),
        Of(new Dictionary<Guid, Account> { [Guid.Empty] = Account.With(1) }), Of(new HashSet<Money> { new(1, "a"), new(2, "b") }), Of<List<Message>>([new("a")]),
        Of((7, "x")), Of(Tuple.Create(1, Mug)), Of(KeyValuePair.Create("k", 1)), Of(new { Name = "a", Count = 1 }),
        Of(true), Of('ä'), Of("😀\0"), Of(long.MinValue), Of(ulong.MaxValue), Of(Int128.MinValue), Of(0.1f), Of(double.Epsilon), Of((Half)1.5), Of(1.50m), Of(new Vector3(1, 2, 3)),
        Of(Guid.NewGuid()), Of(DateTime.UnixEpoch.AddTicks(1)), Of(DateTimeOffset.UnixEpoch), Of(DateOnly.MaxValue), Of(TimeOnly.MaxValue), Of(TimeSpan.FromTicks(-1)),
        Of(new Uri("https://example.org/a?b")), Of(new Version(1, 2, 3)), Of(FileShare.Read | FileShare.Delete), Of(JsonElement.Parse("[1]")), Of(new JsonObject { ["a"] = 1 }),
        Of(Numbers), Of<int[][]>([[1], []]), Of<byte[]>([0, 255]), Of<List<string?>>(["a", null]), Of<IReadOnlyList<int>>(Numbers), Of<IEnumerable<int>>(Numbers),
        Of(new Queue<int>(Numbers)), Of(new LinkedList<int>(Numbers)), Of(new SortedSet<int>(Numbers)), Of<ISet<int>>(Numbers.ToHashSet()), Of(new ObservableCollection<int>(Numbers)),
        Of(new ConcurrentQueue<int>(Numbers)), Of(Numbers.ToImmutableArray()), Of(Numbers.ToImmutableList()), Of(Numbers.ToImmutableHashSet()), Of(ImmutableQueue.Create(Numbers)),
        Of(Counts), Of<IReadOnlyDictionary<string, int>>(Counts), Of(new SortedList<string, int>(Counts)), Of(new ConcurrentDictionary<string, int>(Counts)),
        Of(Counts.ToImmutableDictionary()), Of(new OrderedDictionary<string, int>(Counts)), Of(new Dictionary<DayOfWeek, int[]> { [DayOfWeek.Monday] = [1] }),

        Of<Notice>(new Refunded(7, 30), "[JsonDerivedType(typeof(Refunded)"), Of<List<Notice>>([new Canceled(7)], "List[] is of type Canceled", isNeverWritten: true),
        Of<IEvent>(new Notice(1), "IEvent"), Of(new Aggregate().Raise(), "Aggregate.Events"), Of(new Wallet().Add(5), "Wallet.Euros"), Of(new Taxed(1), "Taxed.Price"),
        Of(new Secret(1), "Secret.", isNeverWritten: true), Of(Ticket.For(1), "Add [JsonConstructor]"), Of(new Page { Total = 9 }, "Page.Total", isNeverWritten: true),
        Of(new Envelope<Ticket[]>([Ticket.For(1)]), "Ticket has no constructor"),
        Of(new BigInteger(12345), "JsonConverter for BigInteger"), Of(new Complex(1, 2), "JsonConverter for Complex"), Of(new Rune('a'), "Rune"), Of(IPAddress.Loopback, ""),
        Of(new StringBuilder("a"), "StringBuilder", isNeverWritten: true), Of(new Stack<int>(Numbers), "reverse"), Of(ImmutableStack.Create(Numbers), "reverse"),
        Of(new Envelope<string>("\ud83d"), "surrogate", isNeverWritten: true), Of(double.NaN, "infinity"), Of(new int[1, 1], "not supported"),
        Of(new Holder<ReadOnlyCollection<int>>().With(new(Numbers)), "Holder.Value"), Of(new PriorityQueue<int, int>([(1, 2)]), "PriorityQueue."),
    ];

    [Theory, Slow, InlineData("json"), InlineData("web"), InlineData("postcard"), InlineData("custom")]
    public void No_value_changes_silently(string name)
    {
        var format = name switch
        {
            "json" => DatumFormat.Json(),
            "web" => DatumFormat.Json(new JsonSerializerOptions(JsonSerializerDefaults.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault }),
            "postcard" => DatumFormat.Postcard,
            _ => new PlainFormat(),
        };
        var (preserved, faults) = (0, new List<string>());

        // What a custom codec never writes counts as ignored.
        foreach (var sample in Corpus.Where(sample => name != "custom" || !sample.IsNeverWritten))
        {
            object? copy = null;
            if (Record.Exception(() => copy = sample.Copy(format)) is not { } error)
            {
                preserved++;
                if (Dump(copy) != Dump(sample.Value))
                    faults.Add($"{Dump(sample.Value)} became {Dump(copy)}");
            }
            else if (name == "json" && (sample.Refusal is null || !error.Message.Contains(sample.Refusal, StringComparison.Ordinal)))
            {
                faults.Add($"{sample.Value?.GetType()}: {error.Message}");
            }
        }

        output.WriteLine($"{name} preserves {preserved} of {Corpus.Length}");
        Assert.True(faults.Count == 0, string.Join('\n', faults));
        Assert.InRange(preserved, name == "json" ? 80 : 55, Corpus.Length);
    }

    [Fact]
    public void Computed_ignored_and_cached_members_are_not_part_of_a_value()
    {
        var person = Copy(new Person { Name = "ann", Password = "p", Hits = 3 }, DatumFormat.Json());
        person.Name = "bob";
        Assert.Equal(("BOB", "b", false, 0, typeof(object)), (person.Display, person.Initial, person.HasPassword, person.Hits, person.SyncRoot.GetType()));
        Assert.Equal(0, Copy(Account.With(1), DatumFormat.Json(new JsonSerializerOptions { IgnoreReadOnlyProperties = true })).Balance);
        Assert.Equal("b", Copy(new Headers { All = { ["a"] = "b" } }, DatumFormat.Json()).All["A"]);
        Assert.Equal(3, Copy(Numbers.Select(static _ => Guid.NewGuid()), DatumFormat.Json()).Count());
        Assert.Equal(2, Copy(new Dictionary<string, object?> { ["a"] = Mug, ["b"] = null }, DatumFormat.Json()).Count);
        Assert.Equal(Numbers, Copy(Numbers.AsMemory(), DatumFormat.Json()).ToArray());
        Assert.True(DatumFormat.Json().GetCodec<Aggregate>().TryDecode("""{"Id":1,"Events":[{}]}"""u8, out _));

        var ring = new Link();
        ring.Next = ring;
        Assert.Null(Copy(ring, DatumFormat.Json(new JsonSerializerOptions { ReferenceHandler = ReferenceHandler.IgnoreCycles })).Next);
        Assert.NotNull(Copy(ring, DatumFormat.Json(new JsonSerializerOptions { ReferenceHandler = ReferenceHandler.Preserve })).Next);
    }

    [Fact]
    public void Generated_contexts_messages_and_commands_follow_the_rule()
    {
        var (generated, buffer) = (DatumFormat.Json(Generated.Default), new ArrayBufferWriter<byte>());
        Assert.Equal(Dump(new Order().Add(Mug)), Dump(Copy(new Order().Add(Mug), generated)));
        Assert.Equal(5, Copy(new Holder<Money>().With(new(5, "EUR")), generated).Value.Amount);
        Assert.Contains("IncludeFields", Assert.Throws<InvalidDataException>(() => Copy((7, "x"), generated)).Message, StringComparison.Ordinal);
        Assert.Throws<InvalidDataException>(() => DatumFormat.Json().GetCodec<Notice>().Encode(new Canceled(1), buffer));
        Assert.Throws<InvalidDataException>(() => MachineFormat.CreateCommandCodec<Account>(DatumFormat.Json()).Encode(Account.With(1), buffer));

        // A producer need not be able to read its messages.
        DatumFormat.Json().GetCodec<Ticket>().Encode(Ticket.For(1), buffer);
        generated.GetCodec<Notice[][]>().Encode([[new(1)]], buffer);
        generated.GetCodec<Point>().Encode(new(1, 2), buffer);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Pending_events_are_refused_and_properties_that_show_ignored_members_are_not_part_of_a_value(bool isCustom)
    {
        var format = isCustom ? new PlainFormat() : DatumFormat.Json();
        Assert.Empty(Copy(new Root<IEvent>(), format).DomainEvents);
        Assert.Contains("Root.DomainEvents", Assert.Throws<InvalidDataException>(() => Copy(new Root<Notice>().Raise(new(1)), format)).Message, StringComparison.Ordinal);
        Assert.Equal(1, Copy(new Shipment { Id = 1, Line = Mug }, format).Id);
        Assert.False(Copy(new Login { Password = "p" }.Touch(), format).HasPassword);
    }

    [Fact]
    public void Restoring_does_not_disturb_what_a_type_builds_itself()
    {
        var json = DatumFormat.Json();
        Assert.True(json.GetCodec<Summed>().TryDecode("""{"Items":[1,2],"Sum":3}"""u8, out var summed));
        Assert.Equal(3, Copy(summed, json).Sum);
        Assert.Equal("a,b", Copy(new Tagged { Text = "a,b" }, json).Text);
        Assert.Equal(new BigInteger(100), Copy(new Limited(), json).Max);
        Assert.Equal("ann", Copy(new Team { Lead = { Name = "ann" } }, json).Lead.Name);
        var journal = Copy(new Journal().Add(1), json).Add(2);
        Assert.Equal((2, 2), (journal.Wrapped.Count, journal.Exposed.Count));
    }

    [Theory, InlineData(" a ", "a"), InlineData(null, "")]
    public void A_converter_may_normalize_what_it_reads(string? written, string read) =>
        Assert.Equal(read, Copy(new Envelope<string?>(written), DatumFormat.Json(new JsonSerializerOptions { Converters = { new Trimming() } })).Body);

    private static Sample Of<T>(T value, string? refusal = null, bool isNeverWritten = false) => new(value, format => Copy(value, format), refusal, isNeverWritten);

    private static T Copy<T>(T value, DatumFormat format)
    {
        var codec = ValueCodec.Create<T>(format, "corpus");
        _ = codec.CreateLayout([]);
        var bytes = codec.Encode(value);
        if (format == DatumFormat.Json())
            _ = JsonSerializer.Deserialize<T>(bytes, Plain); // as earlier versions of the library read it
        return codec.Decode(bytes);
    }

    private static string Dump(object? value)
    {
        if (value is null or string or IFormattable or bool or JsonElement or JsonNode or StringBuilder)
            return value is DateTime or DateTimeOffset or TimeOnly ? $"{value:O}" : $"<{value}>";
        List<string> parts = value is IEnumerable items ? [.. items.Cast<object>().Select(Dump)] : [value.GetType().Name];
        if (value is IDictionary or ISet<int> or ISet<Money> && value is not IList)
            parts.Sort(StringComparer.Ordinal);
        for (var type = value.GetType(); type is not null && (value is not IEnumerable || type.DeclaringType == typeof(CorpusTypes)); type = type.BaseType)
            parts.AddRange(type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly).Select(field => Dump(field.GetValue(value))));
        return $"({string.Join(' ', parts)})";
    }

    private sealed record Sample(object? Value, Func<DatumFormat, object?> Copy, string? Refusal, bool IsNeverWritten);

    [JsonSerializable(typeof(Order)), JsonSerializable(typeof(Holder<Money>)), JsonSerializable(typeof((int, string)))]
    [JsonSerializable(typeof(Point), GenerationMode = JsonSourceGenerationMode.Serialization)]
    [JsonSerializable(typeof(Notice[][]), GenerationMode = JsonSourceGenerationMode.Serialization)]
    private sealed partial class Generated : JsonSerializerContext;

    private sealed class Trimming : JsonConverter<string>
    {
        public override bool HandleNull => true;

        public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetString()?.Trim() ?? "";

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) => writer.WriteStringValue(value);
    }

    private sealed class PlainFormat() : DatumFormat("plain")
    {
        public override IDatumCodec<T> GetCodec<T>() => new PlainCodec<T>();
    }

    private sealed class PlainCodec<T> : IDatumCodec<T>
    {
        public void Encode(T datum, IBufferWriter<byte> writer) => writer.Write(JsonSerializer.SerializeToUtf8Bytes(datum, Plain));

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => (datum = JsonSerializer.Deserialize<T>(payload, Plain)) is not null;
    }
}
