using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>A transaction depends on the rows that it reads, and on the rest of a range only if its result may hold that range.</summary>
public sealed class PartlyReadRangeTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_range_in_a_returned_object_is_validated() => _world.Run(async () =>
    {
        var table = await OpenAsync();
        var write = table.SetAsync(999, -1).AsTask();
        var receipt = await table.TransactAsync(static t => new { Parts = new[] { new { Lines = ReadFirst(t).Select(static row => row.Value) } } });
        Assert.Equal(-1, receipt.Parts[0].Lines.Last());
        await write;
    });

    [Fact]
    public void A_range_that_leaves_through_a_variable_rejects_its_unread_rows_from_the_first_call_on() => _world.Run(async () =>
    {
        var table = await OpenAsync();
        IEnumerable<int> captured = [];
        await table.TransactAsync(t => { captured = ReadFirst(t).Select(static row => row.Value); });
        Assert.Equal(0, captured.First());
        Assert.Contains("ToList", Assert.Throws<InvalidOperationException>(() => captured.Last()).Message, StringComparison.Ordinal);
    });

    [Theory]
    [InlineData(16, false), InlineData(17, false), InlineData(300, false), InlineData(17, true), InlineData(300, true)]
    public void Any_number_of_returned_ranges_has_the_rows_of_the_commit(int count, bool isDatabase) => _world.Run(async () =>
    {
        var store = isDatabase ? await OpenDatabaseAsync() : null;
        var table = store?.Rows ?? await OpenAsync();
        var write = table.SetAsync((3 * count) - 1, -1).AsTask(); // a row that the function does not read
        var ranges = store is null
            ? await table.TransactAsync(t => ReadFirstRows(t.Range, sum => t.Set(-1, sum)))
            : await store.TransactAsync(t => ReadFirstRows((from, to) => t.Range(table, from, to), sum => t.Set(table, -1, sum)));
        Assert.Equal([.. Enumerable.Range(0, (3 * count) - 1), -1], ranges.SelectMany(static range => range).Select(static row => row.Value));
        await write;

        List<TableSnapshot<int, int>> ReadFirstRows(Func<int, int, TableSnapshot<int, int>> open, Action<int> setSum)
        {
            var opened = Enumerable.Range(0, count).Select(i => open(3 * i, (3 * i) + 3)).ToList();
            setSum(opened.Sum(static range => range.First().Value));
            return opened;
        }
    });

    [Fact]
    public void Appends_do_not_starve_a_transaction_that_returns_the_first_row() => _world.Run(async () =>
    {
        var table = await OpenAsync();
        List<Task> appends = [];
        await table.TransactAsync(t =>
        {
            Assert.InRange(appends.Count, 0, 20);
            appends.Add(Outside.Run(() => table.SetAsync(1000 + appends.Count, 0).AsTask()));
            var first = t.Range(0, int.MaxValue).First();
            t.Remove(first.Key);
            return first;
        });
        await Task.WhenAll(appends);
        Assert.InRange(appends.Count, 2, 20);
        Assert.False(table.TryGetValue(0, out _));
    });

    [Theory, InlineData(999, 1), InlineData(0, 2)]
    public void The_first_call_that_returns_no_object_conflicts_only_with_the_rows_that_it_has_read(int writtenKey, int expectedRuns) => _world.Run(async () =>
    {
        var table = await OpenAsync();
        var (runs, write) = (0, table.SetAsync(writtenKey, -1).AsTask());
        await table.TransactAsync(t => ReadFirst(t).First().Value + ++runs);
        await write;
        Assert.Equal((expectedRuns, table.Find(0)?.Value), (runs, table.Find(-1)?.Value));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_returned_page_does_not_depend_on_the_rest_of_its_range(bool hasLimit) => _world.Run(async () =>
    {
        var store = await OpenDatabaseAsync();
        var (runs, write) = (0, store.Rows.SetAsync(999, -1).AsTask());
        var page = await store.TransactAsync(t =>
        {
            t.Set(store.Rows, -1, ++runs);
            return new { Run = runs, Rows = hasLimit ? t.Range(store.Rows, 0, 1000, limit: 5) : t.Of(store.Rows).After(-1).Take(5) };
        });
        Assert.Equal((1, 4), (page.Run, page.Rows.Last().Value));
        await write;
    });

    [Fact]
    public void Scattered_reads_in_a_range_need_no_more_bytes_than_the_range() => _world.Run(async () =>
    {
        var table = await OpenAsync(new() { MaxCommandBytes = 8000 });
        await table.TransactAsync(static t =>
        {
            var range = t.Range(0, 1000);
            t.Set(-1, Enumerable.Range(0, 1000).Count(key => range.Find(key) is not null));
        });
        Assert.Equal(1000, table.Find(-1)?.Value);
    });

    [Fact]
    public void Transactions_that_append_to_a_range_take_turns() => _world.Run(async () =>
    {
        const int Writers = 50, Appends = 8;
        var (table, runs) = (await OpenAsync(), 0);
        await Task.WhenAll(Enumerable.Range(0, Writers).Select(async writer =>
        {
            for (var i = 0; i < Appends; i++)
                await table.TransactAsync(t => t.Set(t.Range(0, int.MaxValue).Last().Key + 1, ++runs + writer));
        }));
        Assert.Equal(1000 + (Writers * Appends), table.Count);
        Assert.InRange(runs, Writers * Appends, 4 * Writers * Appends);
    });

    private static TableSnapshot<int, int> ReadFirst(TableTransaction<int, int> t)
    {
        var range = t.Range(0, 1000);
        t.Set(-1, range.First().Value);
        return range;
    }

    private async Task<Table<int, int>> OpenAsync(CollectionOptions? options = null)
    {
        var table = (await _world.StartAsync("tables", new NetworkOptions { Replicas = 1 })).Collections.Table<int, int>("t", options);
        foreach (var chunk in Enumerable.Range(0, 1000).Chunk(100))
            await table.TransactAsync(t => Array.ForEach(chunk, i => t.Set(i, i)));
        return table;
    }

    private async Task<Store> OpenDatabaseAsync()
    {
        var store = (await _world.StartAsync("tables", new NetworkOptions { Replicas = 1 })).Collections.Database("d", static schema => new Store(schema));
        await store.TransactAsync(t => Enumerable.Range(0, 1000).ToList().ForEach(i => t.Set(store.Rows, i, i)));
        return store;
    }

    private sealed class Store(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");
    }
}
