using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Groups;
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

    private sealed class Sink : IStateMachine<Prices, Unit, int>
    {
        public UniqueId Signature { get; } = UniqueId.From("sink");

        public void Apply(Prices command, in ApplyContext context)
        {
        }

        public int Query(Unit query) => 0;
    }
}
