using Mosaik.Bench.Peers.Messaging;
using Npgsql;

namespace Mosaik.Bench.Peers.Consensus;

/// <summary>A pool of connections to the PostgreSQL primary of <c>bench/peers.sh</c>, with prepared statements.</summary>
internal sealed class PostgresPrimary(string settings = "") : IAsyncDisposable
{
    private readonly NpgsqlDataSource _source = NpgsqlDataSource.Create(
        $"Host=127.0.0.1;Port={Brokers.PostgresPort};Username=postgres;Max Auto Prepare=40;No Reset On Close=true;GSS Encryption Mode=Disable;{settings}");

    public async Task RequireStandbysAsync()
    {
        if (await ExecuteAsync("select count(*) from pg_stat_replication where sync_state = 'quorum'") is not 2L)
            throw new InvalidOperationException("PostgreSQL does not have two synchronous standbys.");
    }

    public async Task<object?> ExecuteAsync(string sql, params object[] values)
    {
        await using var command = _source.CreateCommand(sql);
        foreach (var value in values)
            command.Parameters.AddWithValue(value);
        return await command.ExecuteScalarAsync();
    }

    public ValueTask DisposeAsync() => _source.DisposeAsync();
}
