using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Codecs;

/// <summary>A write that loses a comparer or pending events succeeds, and warns once for each type.</summary>
public sealed class ChangedValueTests : IDisposable
{
    private readonly GroupWorld _world = new();
    private readonly ListLogger _log = new();

    private string[] Warnings => [.. _log.Lines.Where(static line => line.Id is 4277 or 4278).Select(static line => $"{line.Id} {line.Text.Split(" has ")[0].Replace("ChangedValueTests.", "", StringComparison.Ordinal)}")];

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(true), InlineData(false)]
    public void A_lost_comparer_is_reported_once(bool isJson) => _world.Run(async () =>
    {
        var (node, format) = (await _world.StartAsync(log: _log), isJson ? DatumFormat.Json() : DatumFormat.Postcard);
        await WriteAsync(node, format, new Prices(new() { ["eur"] = 1 }), new Prices(new(StringComparer.Ordinal) { ["eur"] = 1 }));
        await WriteAsync(node, format, new SortedSet<string> { "a" });
        Assert.Empty(Warnings);

        await WriteAsync(node, format, new Prices(new(StringComparer.OrdinalIgnoreCase) { ["eur"] = 1 }), new Prices(new(StringComparer.OrdinalIgnoreCase)));
        await WriteAsync(node, format, new List<Tags> { new(new SortedSet<int>(Comparer<int>.Create(static (a, b) => b.CompareTo(a))) { 1 }) });

        Assert.Equal(["4277 Prices.ByCode", "4277 Tags.Numbers"], Warnings);
    });

    [Fact]
    public void Discarded_events_are_reported_once() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        await WriteAsync(node, DatumFormat.Json(), new Order());
        Assert.Empty(Warnings);

        await WriteAsync(node, DatumFormat.Json(), new Order { DomainEvents = { "paid" } }, new Order { DomainEvents = { "sent" } });
        await WriteAsync(node, DatumFormat.Json(), new Account().Open());

        Assert.Equal(["4278 Order.DomainEvents", "4278 Account.UncommittedEvents"], Warnings);
    });

    [Fact]
    public void The_remedies_stop_the_warnings() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);

        await WriteAsync(node, DatumFormat.Json(), new Careful { DomainEvents = { "paid" }, ByCode = { ["eur"] = 1 }, Names = ImmutableHashSet.Create("a") });

        Assert.Empty(Warnings);
    });

    [Fact]
    public void Jobs_and_commands_are_checked_too() => _world.Run(async () =>
    {
        var node = await _world.StartAsync(log: _log);
        var queue = node.Jobs.WorkQueue<Order>("orders", new() { Safety = Safety.Majority(1), Format = DatumFormat.Json() });
        var group = node.Groups.Join(GroupWorld.Key, new Sink(), GroupOptions.Replicas(1) with { Format = DatumFormat.Json() });

        await queue.EnqueueAsync(new Order { DomainEvents = { "paid" } });
        await group.ExecuteAsync(new Prices(new(StringComparer.OrdinalIgnoreCase)), new CallOptions());

        Assert.Equal(["4278 Order.DomainEvents", "4277 Prices.ByCode"], Warnings);
    });

    private static async Task WriteAsync<T>(Network node, DatumFormat format, params T[] values)
        where T : notnull
    {
        var map = node.Collections.Map<int, T>(typeof(T).Name, new CollectionOptions { Safety = Safety.Majority(1), Format = format });
        foreach (var value in values)
            await map.SetAsync(1, value);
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
