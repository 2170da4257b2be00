using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Caching.Protocol;
using Mosaik.Codecs.Decoding;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Collections.Capacity;

/// <summary>Frequent reads copy a prototype. A copy shares its strings with the prototype, which shows that it was not decoded.</summary>
public sealed partial class ValueCopierTests
{
    private readonly DecodedValueCache _cache = new(1 << 20);

    [Fact]
    public void Tables_maps_and_caches_decode_a_value_only_twice()
    {
        using var world = Worlds.CreateAsShipped();
        world.Run(async () =>
        {
            var node = await world.StartAsync("shop", new() { Replicas = 1, Allow = Allowances.NoPersistence });
            var (table, map) = (node.Collections.Table<int, Order>("t"), node.Collections.Map<int, Order>("m"));
            var cache = node.Collections.Cache<int, Order>("c");
            foreach (var name in (string[])["first", "second"])
            {
                await table.SetAsync(1, CreateOrder(name));
                await map.SetAsync(1, CreateOrder(name));
                await cache.SetAsync(1, CreateOrder(name));
                AssertCopied(() => table.Find(1)!.Value, name);
                AssertCopied(() => map[1], name);
                AssertCopied(() => cache.TryGetValue(1, out var order) ? order : throw new KeyNotFoundException(), name);
            }

            var records = node.Collections.Cache<int, Address>("r");
            await records.SetAsync(1, new("Oslo"));
            Address[] reads = [(await records.GetAsync(1)).Value!, (await records.GetAsync(1)).Value!, (await records.GetAsync(1)).Value!];
            Assert.Same(reads[1].City, reads[2].City);
            Assert.NotSame(reads[1], reads[2]);
        });
    }

    [Fact]
    public void A_prototype_counts_against_the_limit_and_is_decoded_again_after_its_eviction()
    {
        var read = Store<Order>(JsonSerializer.Serialize(CreateOrder("a")));
        AssertCopied(read, "a");
        Assert.InRange(_cache.Bytes, 500, 1 << 20);
        _cache.MaxBytes = 0;
        Assert.NotSame(read().Customer, read().Customer);
        Assert.Equal(0, _cache.Bytes);
    }

    [Fact]
    public void A_value_that_lacks_a_member_gets_a_new_default_in_each_read()
    {
        var read = Store<Holder<List<Stamped>>>("""{"Name":"a","Value":[{"Id":"00000000-0000-0000-0000-000000000001"},{}]}""");
        Assert.Equal(5, Enumerable.Range(0, 5).Select(_ => read().Value![1].Id).Distinct().Count());
    }

    [Fact]
    public void Few_of_many_values_that_lack_a_member_are_decoded_in_vain()
    {
        var codec = ValueCodec.Create<Counted>(DatumFormat.Json(), default);
        codec.PrototypeCache = _cache;
        var copier = codec.Copier;
        var items = Enumerable.Range(0, 1000).Select(static _ => new CacheEntry([], default, null)).ToList();
        var createdBefore = Counted.CreatedCount;
        foreach (var item in Enumerable.Repeat(items, 3).SelectMany(static scan => scan))
            Assert.True(copier!.TryCopy(item, out _) || copier.TryDecode(item, "{}"u8, out _)); // the type has a copier
        Assert.InRange(Counted.CreatedCount - createdBefore, 3001, 3020);
    }

    [Fact]
    public void Unknown_members_nulls_and_absent_constructor_arguments_do_not_prevent_copies()
    {
        Assert.Equal(1, CountDecodings<Holder<List<Line?>>>("""{ "Added": 1, "Value": [null], "Name": "a" }""", static holder => holder.Name));
        Assert.Equal(1, CountDecodings<Basket>("""{"Name":"a"}""", static basket => basket.Name));
    }

    [Fact]
    public void Types_whose_copies_could_differ_are_decoded_in_each_read()
    {
        Assert.Equal(5, CountDecodings<Holder<Dictionary<string, int>>>("""{"Name":"a","Value":{"b":1}}""", static holder => holder.Name));
        Assert.Equal(5, CountDecodings<Holder<ImmutableArray<Stamped>>>("""{"Name":"a","Value":[]}""", static holder => holder.Name));
        Assert.Equal(5, CountDecodings<Holder<object>>("""{"Name":"a","Value":1}""", static holder => holder.Name));
        Assert.Equal(5, CountDecodings<Holder<WithState>>("""{"Name":"a","Value":{}}""", static holder => holder.Name));
        Assert.Equal(5, CountDecodings<Holder<WithoutSetter>>("""{"Name":"a","Value":{"Items":[1]}}""", static holder => holder.Name));
    }

    [Fact]
    public void A_generated_contract_gives_each_reader_its_own_value()
    {
        var read = Store<Basket>("""{"Name":"a","Items":[1]}""", DatumFormat.Json(GeneratedContracts.Default));
        for (var i = 0; i < 5; i++)
        {
            var items = read().Items!;
            Assert.Equal([1], items);
            items.Add(2);
        }
    }

    private static Order CreateOrder(string customer) => new()
    {
        Customer = customer,
        Address = new("Oslo"),
        Lines = [new() { Price = 1.50m, Image = [1, 2] }, new()],
        Returned = [new() { Price = 2 }],
        Sizes = [[1], []],
        Slot = new() { Line = new() },
        Slots = [new() { Line = new() }, null],
        Basket = new("b", [1]),
    };

    // Each reader modifies every mutable object of its value, which the next reader must not see.
    private static void AssertCopied(Func<Order> read, string customer)
    {
        var decodings = new HashSet<string>(ReferenceEqualityComparer.Instance);
        for (var i = 0; i < 6; i++)
        {
            var order = read();
            Assert.Equal(JsonSerializer.Serialize(CreateOrder(customer)), JsonSerializer.Serialize(order));
            decodings.Add(order.Customer);
            order.Customer = "changed";
            order.Lines[0].Image![0]++;
            order.Lines[1].Price++;
            order.Lines.Clear();
            order.Returned[0].Price++;
            ((List<Line>)order.Returned).Clear();
            order.Sizes[0][0]++;
            order.Sizes[1] = [7];
            order.Slot.Line!.Price++;
            order.Slots[0]!.Value.Line!.Price++;
            order.Slots[0] = null;
            order.Basket!.Items!.Clear();
        }

        Assert.InRange(decodings.Count, 1, 2);
    }

    private int CountDecodings<T>(string json, Func<T, string> getText)
    {
        var read = Store<T>(json);
        return Enumerable.Range(0, 6).Select(_ => getText(read())).ToList().Skip(1).Distinct(ReferenceEqualityComparer.Instance).Count();
    }

    private Func<T> Store<T>(string json, DatumFormat? format = null)
    {
        var codec = ValueCodec.Create<T>(format ?? DatumFormat.Json(), "values");
        codec.PrototypeCache = _cache;
        var item = new ArrayItem(TableItem.EncodeContent([], Encoding.UTF8.GetBytes(json)));
        return () => StoredItemReader.TryGetValue(item, 1, codec, out var value) ? value : throw new InvalidDataException();
    }

    public sealed record Address(string City);

    public sealed record Basket(string Name, List<int>? Items = null);

    public record struct Slot(Line? Line);

    public sealed class Line
    {
        public decimal Price { get; set; }

        public byte[]? Image { get; set; }
    }

    public sealed class Order
    {
        public string Customer { get; set; } = "";

        public Address? Address { get; set; }

        public List<Line> Lines { get; init; } = [];

        public IReadOnlyList<Line> Returned { get; set; } = [];

        public int[][] Sizes { get; set; } = [];

        public Slot Slot { get; set; }

        public Slot?[] Slots { get; set; } = [];

        public Basket? Basket { get; set; }

        public decimal Total => Lines.Sum(static line => line.Price);
    }

    public sealed class Holder<T>
    {
        public string Name { get; set; } = "";

        public T? Value { get; set; }
    }

    public sealed class Stamped
    {
        public Guid Id { get; set; } = Guid.NewGuid();
    }

    public sealed class Counted
    {
        public static int CreatedCount { get; private set; }

        public int Number { get; set; } = ++CreatedCount;
    }

    public sealed class WithState
    {
        [JsonIgnore]
        public List<int> Seen { get; } = [];
    }

    public sealed class WithoutSetter
    {
        public List<int> Items { get; } = [];
    }

    [JsonSerializable(typeof(Basket))]
    private sealed partial class GeneratedContracts : JsonSerializerContext;
}
