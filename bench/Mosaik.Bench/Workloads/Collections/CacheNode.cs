using Mosaik.Bench.Contracts;
using Mosaik.Collections;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>A node with a Mosaik cache and default settings. Each set waits for all other nodes, so the slowest node determines the rate.</summary>
internal sealed class CacheNode : CacheCallers
{
    private Network? _network;
    private Cache<string, Session>? _cache;
    private int _others;

    public override async ValueTask DisposeAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
    }

    protected override async Task OpenAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", NodeOptions.Create(start, directory: null));
        _cache = _network.Collections.Cache<string, Session>("bench", new CacheOptions { Lifetime = TimeSpan.FromMinutes(10) });
        _others = Array.IndexOf(start.Key.Split(' '), start.Address);
        while (_cache.Members.Count < _others)
            await Task.Delay(10);
    }

    protected override void RequireValid()
    {
        if (_cache?.Members.Count != _others)
            throw new InvalidOperationException("A node disconnected, so the sets did not wait for it.");
    }

    protected override async ValueTask<Session?> GetAsync(string key) => (await _cache!.GetAsync(key)).Value; // set by OpenAsync

    protected override ValueTask SetAsync(string key, Session value) => _cache!.SetAsync(key, value); // set by OpenAsync
}
