using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Tables;

/// <summary>An index gives the answer of LINQ over the same rows, and refuses exactly the queries for which it cannot.</summary>
[Collection(nameof(IndexCorpusTests))] // the time zone belongs to the process
public sealed class IndexAgreementTests : IDisposable
{
    private const int WholeString = 5861;

    private static readonly DatumFormat Format = DatumFormat.Json(new JsonSerializerOptions
    {
        Converters =
        {
            new TextConverter<Invoice>(static id => $"INV-{id.Number}", static text => new(int.Parse(text[4..], CultureInfo.InvariantCulture))),
            new TextConverter<Money>(static money => FormattableString.Invariant($"{money.Amount} EUR"), static text => new(decimal.Parse(text[..^4], CultureInfo.InvariantCulture))),
        },
    });

    private static readonly DateTime Noon = new(2030, 1, 2, 12, 0, 0, DateTimeKind.Unspecified), LocalNoon = DateTime.SpecifyKind(Noon, DateTimeKind.Local);

    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _logs = new();
    private readonly string? _originalZone = Environment.GetEnvironmentVariable("TZ");

    public void Dispose()
    {
        SetZone(_originalZone);
        _world.Dispose();
    }

    [Fact]
    public void A_range_is_refused_exactly_if_it_would_be_wrong_or_the_rows_are_out_of_order() => _world.Run(async () =>
    {
        var database = await OpenAsync<Invoice>();
        var (random, answered, refused) = (new Random(1), 0, 0);
        List<DatabaseSnapshot> snapshots = [];
        for (var step = 0; step < 150; step++)
        {
            if (random.Next(3) == 0)
                await database.Rows.RemoveAsync(random.Next(5));
            else
                await database.Rows.SetAsync(random.Next(5), new(new(random.Next(1, 12))));
            snapshots.Add(database.Snapshot());
            var snapshot = snapshots[step % 4 == 0 ? random.Next(snapshots.Count) : step];
            var (from, to) = (random.Next(1, 12), random.Next(1, 14));
            var numbers = snapshot.Of(database.Rows).Select(static row => row.Value.Member.Number).ToArray();
            var expected = numbers.Where(number => number >= from && number < to).Order();
            var byText = numbers.Where(number => string.CompareOrdinal($"{number}", $"{from}") >= 0 && string.CompareOrdinal($"{number}", $"{to}") < 0).Order();
            if (expected.SequenceEqual(byText) && numbers.Order().SequenceEqual(numbers.OrderBy(static number => $"{number}", StringComparer.Ordinal)))
            {
                Assert.Equal(expected, snapshot.Range(database.Index, new(from), new(to)).Select(static row => row.Value.Member.Number));
                answered++;
            }
            else
            {
                Assert.Throws<InvalidOperationException>(() => snapshot.Range(database.Index, new(from), new(to)));
                refused++;
            }

            Assert.Equal(numbers.Count(number => number == from), snapshot.Matching(database.Index, new(from)).Count);
        }

        Assert.True(answered > 20 && refused > 20, $"{answered} and {refused}");
    });

    [Fact]
    public void A_query_of_a_consistent_index_reads_few_rows() => _world.Run(async () =>
    {
        var database = await OpenAsync<Invoice>([.. Enumerable.Range(100, 800).Select(static number => new Invoice(number))]);
        Assert.Equal(100, database.Index.Range(new(200), new(300)).Count);
        await database.Rows.SetAsync(-1, new(new(250)));
        var before = TextConverter<Invoice>.ReadCount;
        Assert.Equal((101, 2), (database.Index.Range(new(200), new(300)).Count, database.Index.Matching(new(250)).Count));
        Assert.InRange(TextConverter<Invoice>.ReadCount - before, 1, 10);
    });

    [Fact]
    public void A_misordered_index_refuses_ranges_without_a_scan() => _world.Run(async () =>
    {
        var database = await OpenAsync<Invoice>(new(9), new(10));
        await database.TransactAsync(t => Enumerable.Range(10, 200).ToList().ForEach(key => t.Set(database.Rows, key, new(new(key), Rank: 1))));
        Assert.Throws<InvalidOperationException>(() => database.Index.Range(new(0), new(999)));
        var before = TextConverter<Invoice>.ReadCount;
        Assert.Throws<InvalidOperationException>(() => database.Index.Range(new(9), new(100)));
        Assert.Equal(before, TextConverter<Invoice>.ReadCount);
        Assert.Equal(2, database.ByRank.StartingWith(0).Count);
    });

    [Fact]
    public void Indexes_of_built_in_types_keep_no_summaries() => _world.Run(async () =>
    {
        SetZone("America/New_York");
        await CheckAsync("a");
        await CheckAsync<decimal?>(1);
        await CheckAsync(Guid.Empty);
        await CheckAsync(DayOfWeek.Monday);
        await CheckAsync(DateTime.UnixEpoch);
        await CheckAsync(DateTimeOffset.UnixEpoch);
        await CheckAsync(DateOnly.MinValue);

        async Task CheckAsync<T>(T member) => Assert.True((await OpenAsync(member)).Index.Binding is { Agreement: null } binding && !binding.HasWallClockTime(member));
    });

    [Fact]
    public void A_lookup_ignores_the_order_of_its_type() => _world.Run(async () =>
        Assert.Single((await OpenAsync<Label>(new("a"), new("b"))).Index.Matching(new("b"))));

    [Fact]
    public void A_unique_lookup_checks_the_rows_that_it_reads() => _world.Run(async () =>
    {
        var emails = await OpenAsync<Email>(new Email("Ann"));
        var earlier = emails.Snapshot();
        Assert.Equal(0, await emails.TransactAsync(t =>
        {
            t.Set(emails.Rows, 0, new(new("ann")));
            return t.Find(emails.Unique, new("ann"))?.Key;
        }));
        Assert.Equal(0, earlier.Find(emails.Unique, new("Ann"))?.Key);
        Assert.Throws<InvalidOperationException>(() => earlier.Find(emails.Unique, new("ann")));
    });

    [Fact]
    public void A_transaction_checks_its_own_writes() => _world.Run(async () =>
    {
        var database = await OpenAsync<Invoice>(new Invoice(9));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await database.TransactAsync(t =>
        {
            t.Set(database.Rows, 1, new(new(10)));
            return t.Range(database.Index, new(1), new(5)).Count;
        }));
        Assert.Empty(database.Index.Range(new(1), new(5)));
    });

    [Fact]
    public void A_lookup_is_refused_while_an_equal_value_has_another_spelling() => _world.Run(async () =>
    {
        var emails = await OpenAsync<Email>(new("Ann"), new("bob"));
        Assert.Equal((1, 1), (emails.Index.Matching(new("Ann")).Count, emails.Unique.Find(new("bob"))?.Key));
        Assert.Empty(emails.Index.Matching(new("eve")));
        Assert.Contains("Equals", Assert.Throws<InvalidOperationException>(() => emails.Index.Matching(new("ann"))).Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await emails.TransactAsync(t => t.Find(emails.Unique, new("ANN"))?.Key));
        await emails.Rows.SetAsync(2, new(new("ann")));
        Assert.Throws<InvalidOperationException>(() => emails.Index.Matching(new("Ann")));
        await emails.Rows.RemoveAsync(0);
        Assert.Single(emails.Index.Matching(new("ann")));

        var prices = await OpenAsync<Money>(new(9.5m), new(9.50m), new(20));
        Assert.Single(prices.Index.Matching(new(20)));
        Assert.Throws<InvalidOperationException>(() => prices.Index.Matching(new(9.5m)));
    });

    [Fact]
    public void A_wrong_order_fails_only_the_queries_that_depend_on_it() => _world.Run(async () =>
    {
        var database = await OpenAsync<Invoice>(new(9), new(10));
        Assert.Equal(1, database.Index.Matching(new(10)).Single().Key);
        for (var i = 0; i < 2; i++)
            Assert.Throws<InvalidOperationException>(() => database.Index.Snapshot().Last());
        await database.Rows.RemoveAsync(1);
        Assert.Equal(0, database.Index.Snapshot().Last().Key);
    });

    [Theory]
    [InlineData(DateTimeKind.Utc, DateTimeKind.Utc, "agrees"), InlineData(DateTimeKind.Local, DateTimeKind.Local, "agrees")]
    [InlineData(DateTimeKind.Utc, DateTimeKind.Unspecified, "agrees")]
    [InlineData(DateTimeKind.Local, DateTimeKind.Unspecified, "refused"), InlineData(DateTimeKind.Unspecified, DateTimeKind.Local, "refused")]
    [InlineData(DateTimeKind.Utc, DateTimeKind.Local, "refused"), InlineData(DateTimeKind.Local, DateTimeKind.Utc, "instants")]
    public void Local_times_are_not_silently_compared_with_other_kinds(DateTimeKind stored, DateTimeKind asked, string outcome) => _world.Run(async () =>
    {
        SetZone("America/New_York");
        var day = new DateTime(2030, 1, 2, 0, 0, 0, asked);
        var isShifted = TimeZoneInfo.Local.GetUtcOffset(day) != TimeSpan.Zero; // Windows keeps the machine's zone
        DateTime[] times = [default, .. Enumerable.Range(0, 72).Select(hour => new DateTime(2030, 1, 1, 0, 30, 0, stored).AddHours(hour))];
        var database = await OpenAsync(times);
        Assert.Equal(isShifted && outcome == "refused", Record.Exception(() => database.Index.Range(day, day.AddDays(1))) is InvalidOperationException);
        if (outcome == "agrees")
            Assert.Equal(Enumerable.Range(25, 24), database.Index.Range(day, day.AddDays(1)).Select(static row => row.Key));
    });

    [Theory]
    [InlineData(DateTimeKind.Local, DateTimeKind.Unspecified), InlineData(DateTimeKind.Unspecified, DateTimeKind.Local)]
    public void A_unique_index_refuses_an_equal_time_of_another_kind(DateTimeKind firstKind, DateTimeKind secondKind) => _world.Run(async () =>
    {
        SetZone("America/New_York");
        var (first, second) = (DateTime.SpecifyKind(Noon, firstKind), DateTime.SpecifyKind(Noon, secondKind));
        var node = await StartAsync();
        var calendar = OpenCalendar(node);
        await AssertRefusedOutsideUtcAsync(async () => await calendar.Rows.TransactAsync(t =>
        {
            t.Set(1, new(first));
            t.Set(2, new(second));
        }));
        Assert.Empty(calendar.Rows);

        var running = calendar.Rows.SetAsync(1, new(first)).AsTask();
        await AssertRefusedOutsideUtcAsync(async () => await calendar.Rows.SetAsync(2, new(second)));
        await running;
        await calendar.Stays.SetAsync(1, new(Room: 7, first, second));

        var other = OpenCalendar(node); // a handle that has written nothing
        await AssertRefusedOutsideUtcAsync(async () => await other.Rows.SetAsync(2, new(second)));
        await AssertRefusedOutsideUtcAsync(async () => await other.Stays.SetAsync(2, new(Room: 7, second, first)));
        Assert.Equal((1, 1), (calendar.Rows.Count, calendar.Stays.Count));
    });

    [Fact]
    public void A_unique_index_admits_times_of_all_kinds_that_are_no_duplicates() => _world.Run(async () =>
    {
        SetZone("America/New_York");
        var calendar = OpenCalendar(await StartAsync());
        await calendar.Rows.SetAsync(1, new(LocalNoon));
        await calendar.Rows.SetAsync(2, new(Noon.AddDays(1)));
        await calendar.Rows.SetAsync(1, new(Noon)); // the same row changes its kind
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await calendar.Rows.SetAsync(3, new(Noon)));

        await calendar.Stays.SetAsync(1, new(Room: 7, LocalNoon, To: null));
        await calendar.Stays.SetAsync(2, new(Room: 7, Noon, To: null)); // a key with null is not unique
        await calendar.Stays.SetAsync(3, new(Room: 7, LocalNoon, Noon));
        await calendar.Stays.SetAsync(4, new(Room: 8, Noon, Noon));
        if (TimeZoneInfo.Local.GetUtcOffset(Noon) == TimeSpan.Zero)
            return; // Windows keeps the machine's zone

        // The first row has the instant, but not the clock time, that the second row would have with another kind.
        await calendar.Rows.SetAsync(4, new(Noon.AddDays(2).ToLocalTime()));
        await calendar.Rows.SetAsync(5, new(LocalNoon.AddDays(2)));

        // A UTC time is an instant, so an application can switch to UTC. The rows that are now equal in C# stay writable.
        await calendar.Rows.SetAsync(6, new(LocalNoon.AddDays(3)));
        await calendar.Rows.SetAsync(7, new(DateTime.SpecifyKind(Noon.AddDays(3), DateTimeKind.Utc)));
        await calendar.Rows.SetAsync(6, new(LocalNoon.AddDays(3), Rank: 1));
    });

    [Fact]
    public void A_local_time_in_a_key_is_refused() => _world.Run(async () =>
    {
        SetZone("America/New_York");
        var (day, isShifted) = (new DateTime(2030, 1, 2, 0, 0, 0, DateTimeKind.Local), IndexTypes.HasLocalOffset);
        var database = (await StartAsync()).Table<(string, DateTime, int), int>("days");
        await database.SetAsync(("+00:00", day.ToUniversalTime(), 1), 1);
        Assert.Equal(isShifted, Record.Exception(() => database.Find(("a", day, 1))) is InvalidOperationException);
    });

    [Fact]
    public void A_composite_index_is_searched_by_whole_strings_or_by_their_start() => _world.Run(async () =>
    {
        var database = await OpenAsync<string?>("acme", "ace", "ad", null);
        Assert.Equal([1, 0], database.Composite.StartingWithText("ac").Select(static row => row.Key));
        Assert.Equal((1, 0, 1), (database.Composite.StartingWith("ace").Count, database.Composite.StartingWith("b").Count, database.Composite.StartingWith((string?)null).Count));
        Assert.Equal(0, CountEvents(WholeString));
        Assert.Empty(database.Composite.StartingWith("ac"));
        Assert.Empty(database.Composite.StartingWith("a"));
        Assert.Equal(1, CountEvents(WholeString));
        var numbers = await OpenAsync(1);
        Assert.Throws<InvalidOperationException>(() => numbers.Composite.StartingWithText("1"));
    });

    private static void SetZone(string? zone)
    {
        Environment.SetEnvironmentVariable("TZ", zone);
        TimeZoneInfo.ClearCachedData();
    }

    private int CountEvents(int id) => _logs.Lines.Count(entry => entry.Id == id);

    private async Task<NetworkCollections> StartAsync() =>
        (await _world.StartAsync($"indexes-{Guid.NewGuid()}", new() { Replicas = 1, LoggerFactory = _logs })).Collections;

    private static Calendar OpenCalendar(NetworkCollections node) => node.Database("calendar", static schema => new Calendar(schema));

    // Windows keeps the machine's zone, and no two kinds differ in UTC.
    private static async Task AssertRefusedOutsideUtcAsync(Func<Task> write)
    {
        var error = await Record.ExceptionAsync(write);
        if (TimeZoneInfo.Local.GetUtcOffset(Noon) == TimeSpan.Zero)
            Assert.IsType<DuplicateKeyException>(error);
        else
            Assert.Contains("Use UTC times", Assert.IsType<InvalidOperationException>(error).Message, StringComparison.Ordinal);
    }

    private async Task<Indexed<T>> OpenAsync<T>(params T[] members)
    {
        var database = (await StartAsync()).Database("d", static schema => new Indexed<T>(schema));
        await database.TransactAsync(t => members.Index().ToList().ForEach(member => t.Set(database.Rows, member.Index, new(member.Item))));
        return database;
    }

    private sealed record Row<T>(T Member, int Rank = 0);

    private sealed record Stay(int Room, DateTime From, DateTime? To);

    private sealed class Calendar : Database
    {
        public Calendar(DatabaseSchema schema)
            : base(schema)
        {
            schema.UniqueIndex(Rows = schema.Table<int, Row<DateTime>>("rows"), row => row.Member);
            schema.UniqueIndex(Stays = schema.Table<int, Stay>("stays"), stay => stay.Room, stay => stay.From, stay => stay.To);
        }

        public Table<int, Row<DateTime>> Rows { get; }
        public Table<int, Stay> Stays { get; }
    }

    private sealed class Indexed<T> : Database
    {
        public Indexed(DatabaseSchema schema)
            : base(schema)
        {
            Rows = schema.Table<int, Row<T>>("rows", new() { Format = Format });
            Index = schema.Index(Rows, row => row.Member);
            Composite = schema.Index(Rows, row => row.Member, row => row.Rank);
            ByRank = schema.Index(Rows, row => row.Rank, row => row.Member);
            Unique = typeof(T) == typeof(Email) ? schema.UniqueIndex(Rows, row => row.Member) : null!; // the other tests store duplicates
        }

        public Table<int, Row<T>> Rows { get; }
        public TableIndex<T, int, Row<T>> Index { get; }
        public TableIndex<(T, int), int, Row<T>> Composite { get; }
        public TableIndex<(int, T), int, Row<T>> ByRank { get; }
        public UniqueIndex<T, int, Row<T>> Unique { get; }
    }

    private readonly record struct Invoice(int Number) : IComparable<Invoice>
    {
        public int CompareTo(Invoice other) => Number.CompareTo(other.Number);
    }

    private readonly record struct Money(decimal Amount);

    // All labels have one rank and one hash code, so each lookup reads the rows.
    private readonly record struct Label(string Text) : IComparable<Label>
    {
        public int CompareTo(Label other) => 0;

        public override int GetHashCode() => 0;
    }

    private sealed record Email(string Value)
    {
        public bool Equals(Email? other) => StringComparer.OrdinalIgnoreCase.Equals(Value, other?.Value);

        public override int GetHashCode() => StringComparer.OrdinalIgnoreCase.GetHashCode(Value);
    }

    private sealed class TextConverter<T>(Func<T, string> write, Func<string, T> read) : JsonConverter<T>
    {
        public static int ReadCount { get; private set; }

        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            ReadCount++;
            return read(reader.GetString()!);
        }

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => writer.WriteStringValue(write(value));
    }
}
