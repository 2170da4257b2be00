using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;

namespace Mosaik.Tests.Monitoring;

/// <summary>Simulated nodes with names, and one that watches them.</summary>
internal sealed class WatchedShop(ulong seed) : IDisposable
{
    public static readonly CollectionOptions ThreeVoters = new() { Safety = Safety.Majority(3) };

    private readonly Dictionary<string, (Network Node, NetworkOptions Options)> _nodes = new(StringComparer.Ordinal);
    private Watcher? _watcher;

    public SimulatedWorld World { get; } = new(seed);

    public Dictionary<string, FakeDisk> Disks { get; } = new(StringComparer.Ordinal);

    public Watcher Watcher => _watcher ?? throw new InvalidOperationException("Nobody watches yet.");

    public NetworkOverview Overview => Watcher.Overview;

    public Network this[string name] => _nodes[name].Node;

    public void Dispose() => World.Dispose();

    public Task DelayAsync(double seconds) => World.DelayAsync(TimeSpan.FromSeconds(seconds));

    public Task<Network> StartAsync(string name, string? tag = null, bool hasDisk = false, Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        var options = new NetworkOptions { Name = name, SecretKey = SecretKey.FromText($"{name} of {seed}"), Discovery = new() { Tags = tag is null ? [] : [tag] } };
        if (hasDisk)
        {
            Disks[name] = new FakeDisk(new SimulationRandom(seed));
            options = options with { Disk = new DiskOverrides { Disk = Disks[name].Root, Latency = () => DelayAsync(0.002) } };
        }

        return StartAsync(name, configure?.Invoke(options) ?? options);
    }

    /// <summary>Restarts a node with its disk, and by default with its identity key.</summary>
    public Task<Network> RestartAsync(string name, bool keepsKey = true) =>
        StartAsync(name, keepsKey ? _nodes[name].Options : _nodes[name].Options with { SecretKey = null });

    /// <summary>Starts three voters of the map <c>carts</c>, and writes one item. The second voter has a different location tag.</summary>
    public async Task<Map<string, int>[]> StartOrdersAsync(bool hasDisks = false)
    {
        var maps = new Map<string, int>[3];
        for (var i = 0; i < maps.Length; i++)
            maps[i] = (await StartAsync($"orders-{i + 1}", i == 1 ? "fra" : "ams", hasDisks)).Collections.Map<string, int>("carts", ThreeVoters);
        foreach (var map in maps)
            await map.When.Online();
        await maps[0].SetAsync("apple", 1);
        return maps;
    }

    /// <summary>Starts a node that watches: an observer as in the CLI, or a member as in an application.</summary>
    /// <returns>The first settled overview.</returns>
    public async Task<NetworkOverview> WatchAsync(WatchSettings? settings = null, string name = "laptop", bool isObserver = true)
    {
        _watcher = (await StartAsync(name, configure: options => options with { Discovery = new() { IsObserver = isObserver } })).Monitor.CreateWatcher(settings ?? new WatchSettings());
        return await _watcher.WaitUntilSettledAsync(TimeSpan.FromSeconds(30), default);
    }

    /// <summary>Waits until the health headline equals <paramref name="sentence"/>.</summary>
    /// <returns>The worst problem; null = none.</returns>
    public async Task<Problem?> WaitForHeadlineAsync(string sentence, double withinSeconds = 5)
    {
        var end = World.Time.GetUtcNow().AddSeconds(withinSeconds);
        while (Overview.Health.Headline != sentence && World.Time.GetUtcNow() < end)
            await DelayAsync(0.1);
        Assert.True(Overview.Health.Headline == sentence, $"Not \"{sentence}\", but:\n{Overview.Health.Headline}\n{string.Join('\n', Overview.Health.Problems)}");
        return Overview.Health.Problems is [var worst, ..] ? worst : null;
    }

    /// <summary>Blocks only the links between two sets of nodes.</summary>
    public void Partition(string[] some, string[] others) => World.Links.Partition(some.Select(HostOf), others.Select(HostOf));

    private IPAddress HostOf(string name) => this[name].Local.Endpoint.LocalAddresses[0].Address;

    private async Task<Network> StartAsync(string name, NetworkOptions options)
    {
        var node = await World.StartAsync("shop", options);
        _nodes[name] = (node, options);
        return node;
    }
}
