using System.Linq.Expressions;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Indexes over members of a table's key, and an operator's queries of an index.</summary>
public sealed class KeyIndexTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    private enum Level { Low = -1, Normal, High }

    public void Dispose() => _world.Dispose();

    [Fact, Slow]
    public void Every_type_of_member_is_found_and_ordered() => _world.Run(async () =>
    {
        var collections = await StartAsync();
        await CheckAsync("", "a\0", "a\0b", new string('z', 500), "ä");
        await CheckAsync('\0', 'a', '€');
        await CheckAsync(long.MinValue, -256, -1, 0, 255, long.MaxValue);
        await CheckAsync(UInt128.Zero, UInt128.MaxValue);
        await CheckAsync<int?>(null, -1, 0);
        await CheckAsync(false, true);
        await CheckAsync(Level.Low, Level.Normal, Level.High);
        await CheckAsync(Guid.Empty, new Guid(0xfe, 0, 0, new byte[8]), Guid.AllBitsSet);
        await CheckAsync(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddTicks(1));
        await CheckAsync(DateOnly.MinValue, DateOnly.MaxValue);
        await CheckAsync(TimeSpan.FromDays(-1), TimeSpan.Zero);
        await CheckAsync<byte[]>([], [0], [0, 0], [0xfe], [0xff, 0]);

        // The earlier members of the keys descend, and have all the forms that the extraction must skip.
        async Task CheckAsync<T>(params T[] values)
        {
            await using var database = collections.Database(
                WireNames.Of<T>(), static schema => new OneIndex<(int, long?, string, (byte[], int)?, T), T>(schema, (key, _) => key.Item5));
            await database.TransactAsync(t =>
            {
                foreach (var (i, value) in values.Index())
                    t.Set(database.Rows, (-300 * i, i % 2 == 0 ? null : i, "\0\0", i % 2 == 0 ? ([0, 0xff], 1) : null, value), i);
            });
            var all = Enumerable.Range(0, values.Length);
            Assert.Equal(all, database.Index.Snapshot().Select(static row => row.Value));
            Assert.Equal(all, values.Select(value => database.Index.Matching(value).Single().Value));
            Assert.Equal(all.SkipLast(1), database.Index.Range(values[0], values[^1]).Select(static row => row.Value));
        }
    });

    [Fact]
    public void An_index_over_the_key_and_the_value_is_built_enforced_and_read_in_transactions() => _world.Run(async () =>
    {
        var collections = await StartAsync();
        var old = collections.Database("d", static schema => new Orders(schema));
        await old.Rows.SetAsync(new(1, new("Ann")), new("a", Level.High));

        var shop = collections.Database("d", static schema => new Shop(schema));
        await shop.When.Online();
        Assert.Equal(IndexDefinition.KeyMemberLevel, shop.Instance.Group.When.Status.Current.Core.ActiveLevel);
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await old.Rows.SetAsync(new(2, new("ann")), new("a", Level.Low)));
        var numbers = await shop.TransactAsync(t =>
        {
            t.Set(shop.Rows, new(0, new("ANN")), new("b", Level.Low));
            t.Set(shop.Rows, new(0, new("bob")), new("a", Level.Low));
            return t.StartingWith(shop.ByCustomer, "ann").Select(static row => row.Key.Number).ToArray();
        });
        Assert.Equal([1, 0], numbers);
        await shop.Rows.RemoveAsync(new(1, new("Ann")));
        Assert.Equal((null, 0), (shop.ByCustomer.Find(("ann", "a")), shop.ByCustomer.Find(("Bob", "a"))?.Key.Number));
    });

    [Fact, Slow]
    public void A_rolling_update_adds_the_index_and_a_rollback_keeps_it_enforced() => _world.Run(async () =>
    {
        var nodes = new Network[3];
        var releases = new Orders[3];
        for (var i = 0; i < 3; i++)
            await ReplaceAsync(i, static schema => new Orders(schema));
        await releases[0].Rows.SetAsync(new(1, new("Ann")), new("a", Level.High));
        for (var i = 0; i < 3; i++)
        {
            await ReplaceAsync(i, static schema => new Shop(schema));
            await releases[i].When.Online();
            Assert.Equal(1, (await ((Shop)releases[i]).ByCustomer.GetAsync(("ann", "a")))?.Key.Number);
        }

        await ReplaceAsync(0, static schema => new Orders(schema));
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await releases[0].Rows.SetAsync(new(2, new("ann")), new("a", Level.Low)));

        async Task ReplaceAsync(int index, Func<DatabaseSchema, Orders> create)
        {
            if (nodes[index] is { } old)
                await old.DisposeAsync();
            nodes[index] = await _world.StartAsync("indexes", new() { Replicas = 3 });
            releases[index] = nodes[index].Collections.Database("d", create);
        }
    });

    [Fact]
    public void A_definition_keeps_its_encoding_and_needs_its_feature_level() => _world.Run(async () =>
    {
        var shop = (await StartAsync()).Database("d", static schema => new Shop(schema));
        var definition = new IndexDefinition(1, isUnique: false, shop.ByCustomer.Definition.Members[0]);
        Assert.Equal("010001" + "100100" + "02" + "08437573746f6d657200" + "044e616d6500" + "00" + "020001", Convert.ToHexStringLower(definition.Encoded));
        Assert.Equal((definition.Id, "key.Customer.Name"), (IndexDefinition.Decode(definition.Encoded)?.Id, definition.Name));
        var machine = (TableMachine)shop.Instance.CustomStateMachine!;
        Assert.Equal((3, 1), (GetLevel(definition), GetLevel(shop.ByLevel.Definition)));

        int GetLevel(IndexDefinition index) => machine.GetFeatureLevel(new TableCommand.Declare(0, [], [index.Encoded], []).Encode(), machine.CommandCodec);
    });

    [Fact]
    public void Extraction_accepts_any_steps_and_sort_keys()
    {
        var random = new Random(1);
        byte[] alphabet = [0, 0, 0, 1, 0x6e, 0x6f, 0x7f, 0x80, 0x81, 0x90, 0x91, 0xfe, 0xff];
        for (var i = 0; i < 20_000; i++)
        {
            var member = new IndexMember((IndexType)random.Next(10)) { KeySteps = random.GetItems<byte>([0, 1, 2, 3, 4, 5, 6, 255], random.Next(1, 4)) };
            var writer = new PostcardWriter([]);
            var kind = KeyFieldPath.WriteKey(member, random.GetItems<byte>(alphabet, random.Next(24)), ref writer);
            Assert.Equal(kind == IndexKeyKind.Invalid, writer.Written[0] >= IndexKeyWriter.Invalid);
            writer.Dispose();
        }
    }

    [Fact]
    public void A_member_that_the_key_does_not_store_as_a_scalar_is_refused() => _world.Run(async () =>
    {
        var collections = await StartAsync();
        Assert.Contains("key.Id.Value", Refuse((key, _) => key.Customer), StringComparison.Ordinal);
        Assert.Contains("does not store Length", Refuse((key, _) => key.Customer.Name.Length), StringComparison.Ordinal);
        Assert.Contains("cast", Refuse((key, _) => (long)key.Number), StringComparison.Ordinal);
        Assert.Contains("not a path", Refuse((key, value) => key.Number + value), StringComparison.Ordinal);

        string Refuse<T>(Expression<Func<OrderKey, int, T>> member) =>
            Assert.Throws<MosaikConfigurationException>(() => collections.Database($"{member}", schema => new OneIndex<OrderKey, T>(schema, member, DatumFormat.Json()))).Message;
    });

    [Fact]
    public void An_operator_queries_an_index_with_text() => _world.Run(async () =>
    {
        var shop = (await StartAsync()).Database("d", static schema => new Shop(schema));
        string[] names = ["ann", "ann", "anna", "null", "[7]"];
        foreach (var (i, name) in names.Index())
            await shop.Rows.SetAsync(new(i, new(name)), new($"{i}", (Level)(i % 2)));
        const string ByCustomer = "key.Customer.Name+Code";
        Assert.Equal(
            [5, 2, 2, 1, 0, 1, 1, 0, 2, 2, 0],
            [
                Count(ByCustomer, null), Count(ByCustomer, "ANN"), Count(ByCustomer, "\"ann\""), Count(ByCustomer, """["ann", "1"]"""), Count(ByCustomer, "an"),
                Count(ByCustomer, "null"), Count(ByCustomer, "[7]"), Count(ByCustomer, "[null]"),
                Count("Level", "high"), Count(IndexSeek.FormatId(shop.ByLevel.Definition), " 1"), Count("Level", "null"),
            ]);
        AssertRefused("Level", "Hihg", "Level is one of High|Low|Normal");
        AssertRefused(ByCustomer, """["ann", 1]""", "Code is a string");
        AssertRefused(ByCustomer, """["ann" """, "not valid JSON");
        AssertRefused("Code", "1", $"its indexes are Level, {ByCustomer}");

        int Count(string index, string? text) =>
            IndexSeek.FindRange(IndexSeek.FindIndex(shop.ReadState(), shop.ByLevel.Definition.TableId, index), text) is var (start, end) ? end - start : 0;

        void AssertRefused(string index, string text, string cause) => Assert.Contains(cause, Assert.Throws<FormatException>(() => Count(index, text)).Message, StringComparison.Ordinal);
    });

    private async Task<NetworkCollections> StartAsync() => (await _world.StartAsync("indexes", new() { Replicas = 1 })).Collections;

    private sealed record CustomerId(string Name);

    private sealed record OrderKey(int Number, CustomerId Customer);

    private sealed record Order(string Code, Level Level);

    private class Orders(DatabaseSchema schema) : Database(schema)
    {
        public Table<OrderKey, Order> Rows { get; } = schema.Table<OrderKey, Order>("orders");
    }

    private sealed class Shop : Orders
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            ByCustomer = schema.UniqueIndex(Rows, (key, _) => key.Customer.Name, (_, order) => order.Code, ignoreAsciiCase: true);
            ByLevel = schema.Index(Rows, order => order.Level);
        }

        public UniqueIndex<(string, string), OrderKey, Order> ByCustomer { get; }
        public TableIndex<Level, OrderKey, Order> ByLevel { get; }
    }

    private sealed class OneIndex<TKey, T> : Database
        where TKey : notnull
    {
        public OneIndex(DatabaseSchema schema, Expression<Func<TKey, int, T>> member, DatumFormat? format = null)
            : base(schema) => Index = schema.Index(Rows = schema.Table<TKey, int>("rows", new() { Format = format ?? DatumFormat.Postcard }), member);

        public Table<TKey, int> Rows { get; }
        public TableIndex<T, TKey, int> Index { get; }
    }
}
