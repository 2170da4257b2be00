using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Networking;
using PolyType;

namespace Mosaik.Tests.Codecs;

/// <summary>A write that would lose a comparer or pending events is refused before anything is stored.</summary>
public sealed class ChangedValueTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(true), InlineData(false)]
    public void A_lost_comparer_is_refused(bool isJson) => _world.Run(async () =>
    {
        var (node, format) = (await _world.StartAsync(), isJson ? DatumFormat.Json() : DatumFormat.Postcard);
        for (var i = 0; i < 20; i++)
            await WriteAsync(node, format, new Prices(new() { ["eur"] = i }), new Prices(new(StringComparer.Ordinal) { ["eur"] = 1 }));

        var ignoringCase = new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase) { ["eur"] = 1 };
        var descending = new SortedSet<int>(Comparer<int>.Create(static (a, b) => b.CompareTo(a))) { 1 };
        await AssertRefusedAsync(node, format, new Prices(ignoringCase), "Prices.ByCode would be read back without its comparer");
        await AssertRefusedAsync(node, format, new List<Tags> { new([]), new(descending) }, "List[].Numbers");
        await AssertRefusedAsync(node, format, new Lookup(ignoringCase.AsReadOnly()), "Lookup.ByCode");
        await AssertRefusedAsync(node, format, new Dictionary<int, Prices> { [1] = new(ignoringCase) }, ".ByCode");
        await AssertRefusedAsync<Offer>(node, format, new Offer.Priced(ignoringCase), "Offer.ByCode");
    });

    [Fact]
    public void Discarded_events_are_refused() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        await WriteAsync(node, DatumFormat.Json(), new Order());

        await AssertRefusedAsync(node, DatumFormat.Json(), new Order { DomainEvents = { "paid" } }, "Order.DomainEvents has events");
        await AssertRefusedAsync(node, DatumFormat.Json(), new Account().Open(), "[JsonIgnore]");
    });

    [Theory, InlineData(true), InlineData(false)]
    public void The_remedies_and_comparers_without_an_effect_are_accepted(bool isJson) => _world.Run(async () =>
    {
        var (node, format) = (await _world.StartAsync(), isJson ? DatumFormat.Json() : DatumFormat.Postcard);
        var careful = await WriteAsync(node, format, new Careful { DomainEvents = { "paid" }, ByCode = { ["eur"] = 1 }, Names = ImmutableHashSet.Create("a") });
        Assert.Equal(1, careful.ByCode["EUR"]);

        await WriteAsync(node, format, new SortedSet<string> { "a" });
        await WriteAsync(node, format, new Lookup(new SortedDictionary<string, int>(StringComparer.Ordinal) { ["eur"] = 1 }));
        await WriteAsync<IReadOnlyCollection<string>>(node, format, new HashSet<string>(StringComparer.OrdinalIgnoreCase) { "a" });
    });

    [Fact]
    public void Jobs_commands_and_messages_are_checked_too() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var queue = node.Jobs.WorkQueue<Order>("orders", new() { Safety = Safety.Majority(1), Format = DatumFormat.Json() });
        var group = node.Groups.Join(GroupWorld.Key, new Sink(), GroupOptions.Replicas(1) with { Format = DatumFormat.Json() });
        var prices = new Prices(new(StringComparer.OrdinalIgnoreCase));

        var job = await Assert.ThrowsAnyAsync<Exception>(async () => await queue.EnqueueAsync(new Order { DomainEvents = { "paid" } }));
        var command = await Assert.ThrowsAnyAsync<Exception>(async () => await group.ExecuteAsync(prices, new CallOptions()));

        Assert.Contains("Order.DomainEvents", job.Message, StringComparison.Ordinal);
        Assert.Contains("Prices.ByCode", command.Message, StringComparison.Ordinal);
        Assert.Throws<InvalidDataException>(() => LimitedBuffer.Encode(DatumFormat.Json().GetCodec<Prices>(), prices, int.MaxValue));
    });

    [Fact]
    public void A_result_may_lose_its_comparer_and_its_events() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var groups = Array.ConvertAll(nodes, static node => node.Groups.Join(GroupWorld.Key, new Reporter(), GroupOptions.Replicas(2) with { Format = DatumFormat.Json() }));
        var function = new FunctionDefinition<int, Report>("report") { Format = DatumFormat.Json() };
        await using var handler = nodes[0].Functions.Serve(function, static (id, _) => Report.Create(id));
        await _world.DiscoverAsync(nodes);

        List<Report> reports = [await nodes[1].Functions.Caller(function).CallAsync(7)];
        foreach (var group in groups)
        {
            await group.When.Online();
            reports.Add((await group.QueryAsync(7, Consistency.Strong)).Result);
        }

        Assert.All(reports, static report => Assert.Equal((7, 1), (report.Order.Id, report.Prices.ByCode["eur"])));
        Assert.False(reports[0].Prices.ByCode.ContainsKey("EUR"));
        Assert.Empty(reports[0].Order.DomainEvents);
    });

    [Fact]
    public void The_leader_logs_once_why_a_forwarded_query_gets_no_result() => _world.Run(async () =>
    {
        var log = new ListLogger();
        Network[] nodes = [await _world.StartAsync(log: log), await _world.StartAsync(log: log)];
        var groups = Array.ConvertAll(nodes, static node => node.Groups.Join(GroupWorld.Key, new Reporter(), GroupOptions.Replicas(2) with { Format = DatumFormat.Json() }));
        await _world.DiscoverAsync(nodes);
        foreach (var group in groups.Concat(groups))
        {
            await group.When.Online();
            await Assert.ThrowsAnyAsync<Exception>(() => _world.WithinAsync(group.QueryAsync(-1, Consistency.Strong), seconds: 60));
        }

        Assert.Single(log.Lines, static line => line.Id == 4093);
    });

    // Under Native AOT, this is the check of a typed state.
    [Fact]
    public void A_check_that_allows_events_still_refuses_a_lost_comparer()
    {
        var codec = (JsonDatumCodec<Report>)DatumFormat.Json().GetCodec<Report>();
        var report = Report.Create(1);
        Assert.True(codec.TryDecode(codec.Encode(report), out var copy));

        RoundTripVerifier.Verify(report with { Prices = copy.Prices }, copy, codec.UnderlyingReadContract, AllowedLosses.PendingEvents);
        Assert.Throws<InvalidDataException>(() => RoundTripVerifier.Verify(report, copy, codec.UnderlyingReadContract, AllowedLosses.PendingEvents));
    }

    [Fact]
    public void The_search_for_comparers_skips_plain_elements()
    {
        var value = Enumerable.Range(0, 10_000).ToDictionary(static i => i);
        var copy = new Dictionary<int, int>(value);
        RoundTripVerifier.VerifyComparers(value, copy); // fills the caches

        var before = GC.GetAllocatedBytesForCurrentThread();
        RoundTripVerifier.VerifyComparers(value, copy);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, value.Count);
    }

    private static Map<int, T> Open<T>(Network node, DatumFormat format)
        where T : notnull => node.Collections.Map<int, T>(typeof(T).Name, new CollectionOptions { Safety = Safety.Majority(1), Format = format });

    private static async Task<T> WriteAsync<T>(Network node, DatumFormat format, params T[] values)
        where T : notnull
    {
        var map = Open<T>(node, format);
        foreach (var value in values)
            await map.SetAsync(1, value);
        return map[1];
    }

    private static async Task AssertRefusedAsync<T>(Network node, DatumFormat format, T value, string text)
        where T : notnull
    {
        var map = Open<T>(node, format);
        var error = await Assert.ThrowsAnyAsync<CollectionEncodingException>(async () => await map.SetAsync(2, value));
        await Assert.ThrowsAnyAsync<CollectionEncodingException>(async () => await map.TryCompareExchangeAsync(2, default, value));
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.False((await map.GetAsync(2)).HasValue);
    }

    private sealed record Lookup(IReadOnlyDictionary<string, int> ByCode);

    [JsonDerivedType(typeof(Priced), "priced"), DerivedTypeShape(typeof(Priced), Tag = 1)]
    private record Offer(int Id)
    {
        public sealed record Priced(Dictionary<string, int> ByCode, int Id = 0) : Offer(Id);
    }

    private sealed record Prices(Dictionary<string, int> ByCode);

    private sealed record Tags(SortedSet<int> Numbers);

    private sealed class Order
    {
        public int Id { get; set; }

        public List<string> DomainEvents { get; } = [];
    }

    private sealed class Account
    {
        private readonly List<string> _events = [];

        public int Id { get; set; }

        public IReadOnlyList<string> UncommittedEvents => _events.AsReadOnly();

        public Account Open()
        {
            _events.Add("opened");
            return this;
        }
    }

    private sealed class Careful
    {
        [JsonIgnore]
        public List<string> DomainEvents { get; } = [];

        public Dictionary<string, int> ByCode { get; } = new(StringComparer.OrdinalIgnoreCase);

        public ImmutableHashSet<string> Names { get; set; } = [];
    }

    private sealed record Report(Prices Prices, Order Order)
    {
        public static Report Create(int id) => new(new(new(StringComparer.OrdinalIgnoreCase) { ["eur"] = 1 }), new() { Id = id, DomainEvents = { "paid" } });
    }

    private sealed class Reporter : IStateMachine<int, int, Report>
    {
        public UniqueId Signature { get; } = UniqueId.From("reporter");

        public void Apply(int command, in ApplyContext context)
        {
        }

        public Report Query(int query) => query >= 0 ? Report.Create(query) : throw new KeyNotFoundException("no such report");
    }

    private sealed class Sink : IStateMachine<Prices, Unit, int>
    {
        public UniqueId Signature { get; } = UniqueId.From("sink");

        public void Apply(Prices command, in ApplyContext context)
        {
        }

        public int Query(Unit query) => 0;
    }
}
