using System.Linq.Expressions;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Native;

/// <summary>A database with an index on each supported type. The unit tests run it too, with other serializer options.</summary>
internal sealed partial class IndexCorpus : Database
{
    private static readonly DateTime Noon = new(2024, 6, 1, 12, 0, 0, DateTimeKind.Utc);

    private readonly Table<int, Row> _rows;
    private readonly UniqueIndex<(string?, long, Level, UserId), int, Row> _unique;
    private readonly List<Func<string?>> _checks = [];
    private readonly Row[] _values = [new(), new(), new(), new()];

    public IndexCorpus(DatabaseSchema schema, DatumFormat? format)
        : base(schema)
    {
        _rows = schema.Table<int, Row>("rows", new() { Format = format });
        _unique = schema.UniqueIndex(_rows, r => r.Text, r => r.Number, r => r.Level, r => r.User, ignoreAsciiCase: true);
        Add(r => r.Text, (r, v) => r.Text = v, null, "I", "I\0\"<+\\", "İ😀");
        Add(r => r.Letter, (r, v) => r.Letter = v, '\0', '\u0001', 'a', '€');
        Add(r => r.Number, (r, v) => r.Number = v, long.MinValue, -1, 0, long.MaxValue);
        Add(r => r.Huge, (r, v) => r.Huge = v, UInt128.Zero, UInt128.One, (UInt128)ulong.MaxValue, UInt128.MaxValue);
        Add(r => r.Price, (r, v) => r.Price = v, decimal.MinValue, -1.5m, -1.250m, 1e-28m);
        Add(r => r.Level, (r, v) => r.Level = v, Level.VeryLow, Level.Normal, Level.High, (Level)99);
        Add(r => r.NamedLevel, (r, v) => r.NamedLevel = v, Level.VeryLow, Level.Normal, Level.High, (Level)99);
        Add(r => r.Rights, (r, v) => r.Rights = v, null, Rights.Read, Rights.Read | Rights.Write, Rights.Own);
        Add(r => r.Id, (r, v) => r.Id = v, Guid.Empty, CreateGuid(1), CreateGuid(256), Guid.AllBitsSet);
        Add(r => r.Time, (r, v) => r.Time = v, Noon.AddDays(-9).ToLocalTime(), Noon, new DateTime(Noon.Ticks + 1, DateTimeKind.Unspecified), Noon.AddTicks(2));
        Add(r => r.Instant, (r, v) => r.Instant = v, default, new DateTimeOffset(Noon.Ticks, TimeSpan.FromHours(9)), new DateTimeOffset(Noon.AddHours(-1)), DateTimeOffset.MaxValue);
        Add(r => r.Date, (r, v) => r.Date = v, null, DateOnly.MinValue, new DateOnly(2024, 2, 29), DateOnly.MaxValue);
        Add(r => r.Clock, (r, v) => r.Clock = v, TimeOnly.MinValue, new TimeOnly(1), new TimeOnly(9, 30), TimeOnly.MaxValue);
        Add(r => r.Span, (r, v) => r.Span = v, TimeSpan.MinValue, TimeSpan.Zero, TimeSpan.FromDays(2), TimeSpan.FromDays(10));
        Add(r => r.Bytes, (r, v) => r.Bytes = v, null, [], [0], [0xff, 0xfe]);
        Add(r => r.User, (r, v) => r.User = v, new(-1), new(0), new(9), new(10));
        Add(r => r.Sku, (r, v) => r.Sku = v, null, new(0), new(9), new(10));
        Add(r => r.Home!.City, (r, v) => r.Home = v is null ? null : new(v), null, "", "a", "b");

        // The values are ascending, and the rows get descending keys, so that the order of the keys cannot hide a fault.
        void Add<T>(Expression<Func<Row, T>> member, Action<Row, T> set, params T[] values)
        {
            var index = schema.Index(_rows, member);
            for (var i = 0; i < values.Length; i++)
                set(_values[i], values[i]);
            _checks.Add(() => Keys(index.Snapshot()) is [0, -1, -2, -3] && Keys(values.SelectMany(index.Matching)) is [0, -1, -2, -3]
                && Keys(index.Range(values[1], values[3])) is [-1, -2] ? null : member.ToString());
        }
    }

    internal enum Level { VeryLow = -1, Normal, [JsonStringEnumMemberName("hi")] High }

    [Flags, JsonConverter(typeof(JsonStringEnumConverter<Rights>))]
    internal enum Rights : ulong { Read = 1, Write = 2, Own = 1ul << 63 }

    /// <summary>Writes the rows, and returns the indexes that give a wrong answer.</summary>
    public async Task<string[]> FindFaultsAsync()
    {
        await When.Online();
        await TransactAsync(t =>
        {
            for (var i = 0; i < _values.Length; i++)
                t.Set(_rows, -i, _values[i]);
        });
        if (await _unique.GetAsync(("i", -1, Level.Normal, default)) is not { Key: -1 } || Keys(_unique.StartingWith(("i", -1))) is not [-1])
            return ["the composite index"];
        try
        {
            await _rows.SetAsync(1, _values[1]);
            return ["the unique constraint"];
        }
        catch (DuplicateKeyException)
        {
            return [.. _checks.Select(static check => check()).OfType<string>()];
        }
    }

    private static int[] Keys(IEnumerable<TableRow<int, Row>> rows) => [.. rows.Select(static row => row.Key)];

    private static Guid CreateGuid(int first) => new(first, 0, 0, new byte[8]);

    internal readonly record struct UserId(int Value);

    [JsonConverter(typeof(SkuConverter))]
    internal readonly record struct Sku(long Value);

    internal sealed record Address(string City);

    internal sealed class Row
    {
        [JsonPropertyName("<text \"€\">")]
        public string? Text { get; set; }
        public char Letter { get; set; }
        public long Number { get; set; }
        public UInt128 Huge { get; set; }
        public decimal Price { get; set; }
        public Level Level { get; set; }
        [JsonConverter(typeof(JsonStringEnumConverter<Level>))]
        public Level NamedLevel { get; set; }
        public Rights? Rights { get; set; }
        public Guid Id { get; set; }
        public DateTime Time { get; set; }
        public DateTimeOffset Instant { get; set; }
        public DateOnly? Date { get; set; }
        public TimeOnly Clock { get; set; }
        public TimeSpan Span { get; set; }
        public byte[]? Bytes { get; set; }
        public UserId User { get; set; }
        public Sku? Sku { get; set; }
        public Address? Home { get; set; }
    }

    /// <summary>Writes a number as a string, as APIs for JavaScript clients do.</summary>
    internal sealed class SkuConverter : JsonConverter<Sku>
    {
        public override Sku Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => new(long.Parse(reader.GetString()!, provider: null));

        public override void Write(Utf8JsonWriter writer, Sku value, JsonSerializerOptions options) => writer.WriteStringValue(value.Value.ToString(provider: null));
    }

    [JsonSerializable(typeof(Row)), JsonSourceGenerationOptions(JsonSerializerDefaults.Web, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
    internal sealed partial class Json : JsonSerializerContext;
}
