using System.Net;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>A replica of a map of orders in benchmark C4. The callers run on a follower, so that each call crosses the network as etcd's do.</summary>
internal sealed class MapMember : ConsensusMember
{
    private const int Keys = 256;

    private readonly string[] _keys = [.. Enumerable.Range(0, Keys).Select(static i => $"key-{i:D3}")];
    private readonly Order _order = new(123_456_789, 3812, 250, "ETH-USDC", "customer-4711@example.com", 1_760_000_000_000);
    private Network? _network;
    private Map<string, Order>? _map;
    private bool _hasCallers;
    private int _next;

    private Map<string, Order> Map => _map ?? throw new InvalidOperationException("The map has not been opened.");

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        _hasCallers = localEndPoint.Equals(all[^1]);
        _network = await BenchGroup.StartNodeAsync(localEndPoint, dataDirectory: null);
        _map = _network.Collections.Map<string, Order>("bench", new CollectionOptions
        {
            Safety = Safety.Majority(all.Length),
            Format = Plan.IsJson ? DatumFormat.Json() : DatumFormat.Postcard,
            Preference = _hasCallers ? LeadershipPreference.Reluctant() : default,
        });
        await BenchGroup.SyncWithPeersAsync(_network, all.Where(other => !other.Equals(localEndPoint)));
        await _map.When.Online();
        if (_hasCallers)
            await _map.SetManyAsync(_keys.Select(key => KeyValuePair.Create(key, _order)));
    }

    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken) =>
        _hasCallers ? Map.When.Online().WaitAsync(cancellationToken).AsTask() : Task.Delay(Timeout.Infinite, cancellationToken);

    protected override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command)
    {
        var key = _keys[Interlocked.Increment(ref _next) & (Keys - 1)];
        if (!Plan.IsRead)
            await Map.SetAsync(key, _order);
        else if (!(await Map.GetAsync(key)).HasValue)
            throw new InvalidDataException($"The key {key} is missing.");
    }

    protected override bool IsLossOfLeadership(Exception failure) => failure is CollectionOfflineException;

    protected override ValueTask CloseAsync() => _network?.DisposeAsync() ?? ValueTask.CompletedTask;

    internal sealed record Order(ulong Id, uint Price, uint Amount, string Symbol, string Customer, long Time);
}
