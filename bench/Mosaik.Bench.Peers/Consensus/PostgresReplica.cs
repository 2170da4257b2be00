using System.Text.Json;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Peers.Consensus;

/// <summary>An application process that keeps its data in the PostgreSQL primary of <c>bench/peers.sh</c>, with prepared statements.</summary>
internal sealed class PostgresReplica : ApplicationReplica
{
    private readonly string[] _upserts =
        [.. Enumerable.Range(0, TableCount).Select(static i => $"insert into t{i} values ($1, $2) on conflict (k) do update set v = excluded.v")];

    private readonly PostgresPrimary _database = new();

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        await _database.RequireStandbysAsync();
        if (start.Key.Split(' ')[0] == start.Address)
        {
            await _database.ExecuteAsync("create table if not exists counters (k int primary key, v bigint)");
            await _database.ExecuteAsync("""
                create table if not exists customers (k int primary key, v bigint);
                create table if not exists stock (k int primary key, v bigint);
                create table if not exists orders (id uuid primary key, reference uuid unique, customer int, item int, placed_at timestamptz);
                create index if not exists orders_by_customer on orders (customer, placed_at)
                """);
            for (var i = 0; i < TableCount; i++)
                await _database.ExecuteAsync($"create table if not exists t{i} (k int primary key, v text)");
        }

        return new NodeReady(start.Address, "");
    }

    public override ValueTask DisposeAsync() => _database.DisposeAsync();

    protected override Task WriteAsync(int table, Row row) => _database.ExecuteAsync(_upserts[table], row.Key, JsonSerializer.Serialize(row));

    protected override async Task<Row?> ReadAsync(int key) =>
        await _database.ExecuteAsync("select v from t0 where k = $1", key) is string json ? JsonSerializer.Deserialize<Row>(json) : null;

    protected override Task IncrementAsync() => _database.ExecuteAsync("insert into counters values (0, 1) on conflict (k) do update set v = counters.v + 1");

    // One statement needs one round trip, and is the fastest form of this transaction.
    protected override Task PlaceAsync(Guid id, Order order) => _database.ExecuteAsync(
        """
        with c as (insert into customers values ($3, 1) on conflict (k) do update set v = customers.v + 1),
             s as (insert into stock values ($4, -1) on conflict (k) do update set v = stock.v - 1)
        insert into orders values ($1, $2, $3, $4, $5)
        """,
        id, order.Reference, order.Customer, order.Item, order.PlacedAt);
}
