using System.Text.Json;
using Mosaik.Bench.Contracts;
using StackExchange.Redis;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>GET and SET of JSON with an expiry on one <c>redis-server</c> without replicas, through StackExchange.Redis.</summary>
public sealed class RedisCacheClient : CacheCallers
{
    private ConnectionMultiplexer? _connection;
    private IDatabase? _database;

    public override ValueTask DisposeAsync() => _connection?.DisposeAsync() ?? default;

    protected override async Task OpenAsync(NodeStart start) =>
        _database = (_connection = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{Brokers.RedisPort}")).GetDatabase();

    protected override async ValueTask<Session?> GetAsync(string key) =>
        (byte[]?)await _database!.StringGetAsync(key) is { } json ? JsonSerializer.Deserialize<Session>(json) : null; // set by OpenAsync

    protected override ValueTask SetAsync(string key, Session value) =>
        new(_database!.StringSetAsync(key, JsonSerializer.SerializeToUtf8Bytes(value), TimeSpan.FromMinutes(10), When.Always)); // set by OpenAsync
}
