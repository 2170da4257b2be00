using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>An index refuses the calls that involve a row whose stored member this release normalizes, and answers all other calls.</summary>
public sealed class MisplacedRowTests : IDisposable
{
    private static int ReadCount;

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_query_is_refused_from_the_write_of_such_a_row_until_its_correction() => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync("a", "m", "z");
        var before = next.Snapshot();
        await old.Rows.SetAsync(1, new(" m"));
        var during = next.Snapshot();
        Func<int?>[] queries =
        [
            () => next.ByEmail.Find("m")?.Key, () => next.ByEmail.Matching("m").Count, () => next.ByEmail.Matching(" m").Count, () => next.ByEmail.Range("b", "n").Count,
            () => next.ByEmail.StartingWithText("m").Count, () => next.ByEmail.Snapshot().After("a", 0).Count, () => next.ByEmail.Snapshot().First().Key,
            () => next.ByTeam.StartingWith(0).Count,
        ];
        Assert.All(queries, static query => Assert.Contains("Write the row with", Assert.Throws<InvalidOperationException>(() => query()).Message, StringComparison.Ordinal));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await next.TransactAsync(t => t.Find(next.ByEmail, "m")?.Key));

        await old.Rows.SetAsync(1, new("m "));
        Assert.Throws<InvalidOperationException>(() => next.ByEmail.Find("m"));
        Assert.Null(next.ByEmail.Find(" m"));

        Assert.Equal(1, await next.TransactAsync(t =>
        {
            t.Set(next.Rows, 1, t.GetRequired(next.Rows, 1));
            return t.Find(next.ByEmail, "m")?.Key;
        }));
        Assert.Equal([1, 1, 0, 1, 1, 2, 0, 3], queries.Select(static query => query()));
        Assert.Throws<InvalidOperationException>(() => during.Find(next.ByEmail, "m"));
        Assert.Equal(1, before.Find(next.ByEmail, "m")?.Key);
    });

    [Fact]
    public void The_calls_that_do_not_involve_the_row_succeed() => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync("a", "b", "z");
        await old.Rows.SetAsync(3, new(" m", Team: 1));
        Assert.Equal(0, next.ByEmail.Find("a")?.Key);
        Assert.Equal([0, 1], next.ByEmail.Range("a", "m").Select(static row => row.Key));
        Assert.Equal([1, 2], next.ByTeam.StartingWith(0).After((0, "a"), 0).Select(static row => row.Key));
        Assert.Equal([0], next.Snapshot().Range(next.ByEmail, "a", "m", limit: 1).Select(static row => row.Key));
        Assert.Equal(4, next.ByEmail.Snapshot().Count);
        Assert.Equal(["a", "b", "z", "m"], next.Rows.Select(static row => row.Value.Email));
        await next.Rows.SetAsync(4, new() { Email = "n" });
    });

    [Fact]
    public void A_unique_index_refuses_a_new_duplicate_of_the_row() => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync("a");
        await old.Rows.SetAsync(1, new(" a"));
        await old.Rows.SetAsync(2, new(" b"));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await next.Rows.SetAsync(3, new() { Email = "b" }));
        await next.Rows.SetAsync(0, new() { Email = "a", Team = 1 }); // a duplicate that already exists stays writable
        await next.Rows.RemoveAsync(2);
        await next.Rows.SetAsync(3, new() { Email = "b" });
    });

    [Fact]
    public void Queries_read_only_the_changed_rows_also_beside_an_old_snapshot() => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync([.. Enumerable.Range(0, 200).Select(static i => $"a{i}")]);
        var snapshot = next.Snapshot();
        await old.TransactAsync(t => Enumerable.Range(0, 200).ToList().ForEach(i => t.Set(old.Rows, i, new($"b{i}"))));
        await QueryBothAsync(round: 0);
        await _world.DelayAsync(TimeSpan.FromSeconds(25)); // the audit reads the rows for the other index
        var before = ReadCount;
        for (var round = 1; round <= 10; round++)
            await QueryBothAsync(round);
        Assert.InRange(ReadCount - before, 1, 40);

        async Task QueryBothAsync(int round)
        {
            await old.Rows.SetAsync(200, new($"c{round}"));
            Assert.Equal((1, 1), (snapshot.Matching(next.ByEmail, "a7").Count, next.ByEmail.Matching("b7").Count));
        }
    });

    private async Task<(OldUsers Old, NewUsers Next)> OpenAsync(params string[] emails)
    {
        var node = await _world.StartAsync("users", new() { Replicas = 1 });
        var old = node.Collections.Database("d", static schema => new OldUsers(schema));
        await old.TransactAsync(t => emails.Index().ToList().ForEach(email => t.Set(old.Rows, email.Index, new(email.Item))));
        var next = node.Collections.Database("d", static schema => new NewUsers(schema));
        await next.When.Online();
        return (old, next);
    }

    private sealed record Raw(string? Email, int Team = 0);

    private sealed record Trimmed
    {
        public string? Email
        {
            get;
            init
            {
                ReadCount++;
                field = value?.Trim();
            }
        }

        public int Team { get; init; }
    }

    private sealed class OldUsers : Database
    {
        public OldUsers(DatabaseSchema schema)
            : base(schema)
        {
            schema.UniqueIndex(Rows = schema.Table<int, Raw>("users"), user => user.Email);
            schema.Index(Rows, user => user.Team, user => user.Email);
        }

        public Table<int, Raw> Rows { get; }
    }

    private sealed class NewUsers : Database
    {
        public NewUsers(DatabaseSchema schema)
            : base(schema)
        {
            ByEmail = schema.UniqueIndex(Rows = schema.Table<int, Trimmed>("users"), user => user.Email);
            ByTeam = schema.Index(Rows, user => user.Team, user => user.Email);
        }

        public Table<int, Trimmed> Rows { get; }
        public UniqueIndex<string?, int, Trimmed> ByEmail { get; }
        public TableIndex<(int, string?), int, Trimmed> ByTeam { get; }
    }
}
