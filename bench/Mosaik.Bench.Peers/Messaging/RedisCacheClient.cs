using Mosaik.Bench.Contracts;
using StackExchange.Redis;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>GET and SET with an expiry on one <c>redis-server</c> without replicas, through StackExchange.Redis.</summary>
public sealed class RedisCacheClient : CacheCallers
{
    private ConnectionMultiplexer? _connection;
    private IDatabase? _database;

    public override ValueTask DisposeAsync() => _connection?.DisposeAsync() ?? default;

    protected override async Task OpenAsync(NodeStart start) => _database = (_connection = await RedisPeer.ConnectAsync()).GetDatabase();

    protected override async ValueTask<byte[]?> GetAsync(string key) => await _database!.StringGetAsync(key); // set by OpenAsync

    protected override ValueTask SetAsync(string key, byte[] value) =>
        new(_database!.StringSetAsync(key, value, TimeSpan.FromMinutes(10), When.Always)); // set by OpenAsync
}
