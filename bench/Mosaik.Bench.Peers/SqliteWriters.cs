using System.Text.Json;
using Microsoft.Data.Sqlite;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Peers;

/// <summary>Writes each row in its own transaction to SQLite, in WAL mode with <c>synchronous=FULL</c> and with a prepared statement.</summary>
/// <remarks>
/// SQLite has one writer at a time, and the others poll for its lock. The callers of a process therefore queue for one connection.
/// </remarks>
internal sealed class SqliteWriters : LocalWriters
{
    private readonly SemaphoreSlim _turn = new(1);
    private readonly SqliteConnection _connection = new(new SqliteConnectionStringBuilder
    {
        DataSource = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), "bench.db"),
    }.ConnectionString);

    private readonly SqliteCommand _upsert = new("insert into rows values ($k, $v) on conflict (k) do update set v = excluded.v");

    public override async ValueTask DisposeAsync()
    {
        await _upsert.DisposeAsync();
        await _connection.DisposeAsync();
        _turn.Dispose();
    }

    protected override async Task OpenAsync()
    {
        await _connection.OpenAsync();
        await using var setup = _connection.CreateCommand();

        // Without a busy timeout, Microsoft.Data.Sqlite would poll for the lock only every 150 ms.
        setup.CommandText = """
            pragma busy_timeout = 30000;
            pragma journal_mode = wal;
            pragma synchronous = full;
            create table if not exists rows (k integer primary key, v text)
            """;
        await setup.ExecuteNonQueryAsync();
        setup.CommandText = "select journal_mode = 'wal' and synchronous = 2 from pragma_journal_mode, pragma_synchronous";
        if (await setup.ExecuteScalarAsync() is not 1L)
            throw new InvalidOperationException("SQLite has not accepted WAL mode with synchronous=FULL.");
        _upsert.Connection = _connection;
        _upsert.Parameters.Add("$k", SqliteType.Integer);
        _upsert.Parameters.Add("$v", SqliteType.Text);
    }

    protected override async Task WriteAsync(Row row)
    {
        var json = JsonSerializer.Serialize(row);
        await _turn.WaitAsync();
        try
        {
            (_upsert.Parameters[0].Value, _upsert.Parameters[1].Value) = (row.Key, json);
            await _upsert.ExecuteNonQueryAsync();
        }
        finally
        {
            _turn.Release();
        }
    }
}
