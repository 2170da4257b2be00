using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Peers.Consensus;

/// <summary>An application process that runs each transaction as one call of a stored function of <c>tpcc.sql</c>.</summary>
internal sealed class PostgresTpccReplica : TpccReplica
{
    private readonly PostgresPrimary _database = new("Search Path=tpcc;Command Timeout=180");

    public override ValueTask DisposeAsync() => _database.DisposeAsync();

    protected override Task OpenAsync(NodeStart start) => _database.RequireStandbysAsync();

    protected override async Task LoadAsync()
    {
        using var script = new StreamReader(typeof(PostgresTpccReplica).Assembly.GetManifestResourceStream("tpcc.sql")!); // the project embeds it
        await _database.ExecuteAsync((await script.ReadToEndAsync())
            .Replace(":warehouses", Warehouses.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)
            .Replace(":items", (100_000 / Divisor).ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)
            .Replace(":customers", (3000 / Divisor).ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal));
        await _database.ExecuteAsync("vacuum analyze"); // cannot run inside the script's transaction
    }

    protected override Task<long> MeasureBytesAsync() =>
        QueryAsync<long>("select sum(pg_total_relation_size(relid))::bigint from pg_stat_user_tables where schemaname = 'tpcc'");

    protected override async Task CallAsync()
    {
        var outcome = await QueryAsync<string>("select mix()");
        if (outcome == "ordered")
            CountOrder();
        if (outcome == "paid")
            CountPayment();
    }

    protected override async Task<(IEnumerable<string> Violated, long Orders, long Payments)> CheckAsync() => (
        await QueryAsync<string[]>("select array(select name from conditions where holds is not true)"),
        await QueryAsync<long>("select count(*) - (select count(*) from customers) from orders"),
        await QueryAsync<long>("select count(*) - (select count(*) from customers) from history"));

    private async Task<T> QueryAsync<T>(string sql) => (T)(await _database.ExecuteAsync(sql))!; // each query returns one value
}
