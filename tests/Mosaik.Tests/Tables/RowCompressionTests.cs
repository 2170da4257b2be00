using System.Text;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Rows are dense in memory, and nothing else can tell.</summary>
public sealed class RowCompressionTests
{
    private const int RowCount = 200;

    private readonly List<SharedValue> _sharedValues = [];
    private ulong _batchNumber;

    [Fact]
    public void Any_bytes_are_restored_exactly()
    {
        var (random, dictionary, compressedCount) = (new Random(1), new CompressionDictionary(), 0);
        string[] tokens = ["{", "}", "[", "]", ",", ":", "\"", "\\", "\\\"", "\"\"", "\"Name\":", "null", "12.5", " ", "é", "\"a,b\""];
        for (var i = 0; i < 20_000; i++)
        {
            var text = string.Concat(random.GetItems(tokens, random.Next(12))) + (i % 50 == 0 ? (char)random.Next(32) : "");
            var json = Encoding.UTF8.GetBytes(i % 2 == 0 ? $"{{{text}" : $"[{text}");
            var (compressed, restored) = (new byte[json.Length], new byte[json.Length]);
            if (dictionary.Compress(json, compressed, maxCodes: i / 8) is not { } length)
                continue;
            dictionary.Decompress(compressed.AsSpan(0, length), restored);
            Assert.True(json.AsSpan().SequenceEqual(restored), text);
            compressedCount += length < json.Length ? 1 : 0;
        }

        Assert.InRange(compressedCount, 1000, 20_000);
    }

    [Fact]
    public void A_full_dictionary_leaves_new_names_uncompressed()
    {
        var dictionary = new CompressionDictionary();
        var lengths = Enumerable.Range(1000, 400).Select(i => dictionary.Compress(Encoding.UTF8.GetBytes($$"""{"{{i}}":1}"""), new byte[10], int.MaxValue));
        Assert.Equal(CompressionDictionary.Capacity, lengths.TakeWhile(static length => length < 10).Count());
    }

    [Fact]
    public void A_small_row_needs_less_memory_than_its_json_and_counts_with_its_full_size()
    {
        var table = CreateTable();
        Apply(table, [.. Enumerable.Range(0, RowCount).Select(static key => Set(key))]);
        var write = Set(RowCount);

        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        var row = TableItem.Create(new EncodedWrite(write), revision: 1, expiresAt: 0, owner: 0, table.Rows);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 1, write.Content.Length);
        Assert.Equal(write.SortKey.Length + write.Content.Length, row.Size);
        Assert.Equal(RowCount * (row.Size + TableRows.RowOverhead), table.HeapBytes);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Rows_of_every_size_keep_their_bytes_in_the_table_the_log_and_a_snapshot(bool expires)
    {
        var (table, lifetime) = (CreateTable(), expires ? LifetimeKind.Duration : LifetimeKind.Unlimited);
        RowWrite[] writes = [.. Enumerable.Range(0, 2 * RowCount).Select(key => Set(key, key < RowCount + 100 ? key % RowCount : 3600 + key, lifetime))];
        var (command, log) = (Apply(table, writes), new InMemoryLogStore());
        log.Append(Term.One, command.ToArray());
        log.ShareValues(LogRange.FromBounds(1, 1), [.. _sharedValues]);
        Assert.Equal(command, log.GetRange(log.Available)[0].Bytes.ToArray());

        // A touch moves a row to the class with or without a time to live.
        var otherLifetime = expires ? LifetimeKind.Unlimited : LifetimeKind.Duration;
        Apply(table, [.. writes.Where(static (_, i) => i % 3 == 0).Select(write => write with { Kind = WriteKind.Touch, Content = [], Lifetime = otherLifetime })]);
        var loaded = CreateTable();
        loaded.Load(new([.. table.Save()]));
        Assert.Equal(table.HeapBytes, loaded.HeapBytes);
        Assert.All(writes, write =>
        {
            Assert.Equal(write.Content, table.Rows.Find(write.SortKey)?.Bytes.ToArray());
            Assert.Equal(write.Content, loaded.Rows.Find(write.SortKey)?.Bytes.ToArray());
            Assert.Equal(write.SortKey, loaded.Rows.Find(write.SortKey)?.GetPart(0).ToArray());
        });
    }

    [Fact]
    public void Compressed_rows_are_indexed_updated_and_sent_to_a_new_replica()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var shop = await OpenAsync(static schema => new Shop<Product>(schema));
            await shop.TransactAsync(t => Enumerable.Range(0, RowCount).ToList().ForEach(key => t.Set(shop.Products, key, new Product($"p{key}", key, "newer"))));
            var older = await OpenAsync(static schema => new Shop<OlderProduct>(schema));
            await older.TransactAsync(t => t.Update(older.Products, 150, static product => product with { Name = "renamed" }));

            var snapshot = await shop.GetSnapshotAsync();
            Assert.Equal(new Product("renamed", 150, "newer"), snapshot.Find(shop.ByName, "renamed")?.Value);
            Assert.Null(snapshot.Find(shop.ByName, "p150"));
            Assert.Equal(Enumerable.Range(0, RowCount), older.Products.Select(static row => row.Value.Price));
        });

        async Task<T> OpenAsync<T>(Func<DatabaseSchema, T> create)
            where T : Database
        {
            var database = (await world.StartAsync("shop", new NetworkOptions { Replicas = 1 })).Collections.Database("main", create);
            await database.When.Online();
            return database;
        }
    }

    private static RowWrite Set(int key, int textLength = 24, LifetimeKind lifetime = default)
    {
        byte[] sortKey = [(byte)(key >> 8), (byte)key];
        var json = $$"""{"Item":{{key + 10_000}},"Supplier":1,"Delivered":"2030-01-01T12:00:00.1234567Z","Quantity":5,"Amount":0.00,"DistrictInfo":"{{new string('x', textLength)}}"}""";
        return new(WriteKind.Set, sortKey, TableItem.EncodeContent(sortKey, Encoding.UTF8.GetBytes(json)), lifetime, Milliseconds: 500);
    }

    private TableCore CreateTable() => new(TableLimits.Default) { ValuesToShareWithLog = _sharedValues };

    private byte[] Apply(TableCore table, RowWrite[] writes)
    {
        var command = new TableCommand.Batch(new CommandNumber(1, ++_batchNumber, 0), [new Proposal([], writes)]).Encode();
        table.Apply(command, term: 1, time: 1000);
        return command;
    }

    private record OlderProduct(string Name, int Price);

    private sealed record Product(string Name, int Price, string? Note) : OlderProduct(Name, Price);

    private sealed class Shop<T> : Database
        where T : OlderProduct
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Products = schema.Table<int, T>("products");
            ByName = schema.UniqueIndex(Products, static product => product.Name);
        }

        public Table<int, T> Products { get; }

        public UniqueIndex<string, int, T> ByName { get; }
    }
}
