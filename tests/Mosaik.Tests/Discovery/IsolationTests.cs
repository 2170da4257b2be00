using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>A node that has no way to find a peer says so, but only if it needs one.</summary>
public sealed class IsolationTests : IDisposable
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    // The usual settings allow NoPeers, which silences the report.
    private readonly DiscoveryWorld _world = new() { CompleteOptions = static options => options with { RustCompatible = true, ReportsHealth = false } };
    private readonly ListLogger _log = new();

    private IEnumerable<(int Id, LogLevel Level, string Text)> Reports => _log.Lines.Where(static line => line.Id == 2901);

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("producer"), InlineData("consumer"), InlineData("collection")]
    public void A_wait_is_reported_once_and_the_finding_lasts_until_a_peer_connects(string waiter) => _world.Run(async () =>
    {
        var node = await StartAsync(static options => options);
        _ = waiter switch
        {
            "producer" => node.Streams.Produce<int>(),
            "consumer" => node.Streams.Consume<int>(),
            _ => (object)node.Collections.Map<int, int>("stock", new() { Safety = Safety.Majority(3) }),
        };
        await _world.DelayAsync(Minute);
        var (_, level, text) = Assert.Single(Reports);
        Assert.Equal(LogLevel.Warning, level);
        Assert.Contains(waiter, text, StringComparison.Ordinal);
        Assert.Contains("Set Reach", text, StringComparison.Ordinal);
        Assert.Equal(FindingLevel.Degraded, FindIsolation(node)?.Level);

        await _world.DiscoverAllAsync(await _world.StartAsync(), node);
        Assert.Null(FindIsolation(node));
        Assert.Null(node.Discovery.Driver.IsolationCause);
    });

    [Fact]
    public void A_node_that_needs_no_peer_is_not_reported() => _world.Run(async () =>
    {
        var node = await StartAsync(static options => options);
        _ = node.Collections.Map<int, int>("stock");
        _ = node.Streams.Broadcast<int>("prices");
        await _world.DelayAsync(Minute);
        Assert.Empty(Reports);
        Assert.Null(FindIsolation(node));
    });

    [Theory]
    [InlineData(1, Allowances.None), InlineData(null, Allowances.NoPeers)]
    public void A_node_that_is_deliberately_alone_is_not_reported(int? replicas, Allowances allow) => _world.Run(async () =>
    {
        var node = await StartAsync(options => options with { Replicas = replicas, Allow = allow });
        _ = node.Streams.Consume<int>();
        await _world.DelayAsync(Minute);
        Assert.Empty(Reports);
        Assert.Null(FindIsolation(node));
    });

    [Fact]
    public void A_node_with_a_fixed_port_may_be_a_seed_and_gets_only_a_notice() => _world.Run(async () =>
    {
        var node = await StartAsync(static options => options with { BindAddresses = [new(IPAddress.Any, 7001)] });
        _ = node.Streams.Consume<int>();
        await _world.DelayAsync(Minute);
        Assert.Equal(LogLevel.Information, Assert.Single(Reports).Level);
        Assert.Equal(FindingLevel.Notice, FindIsolation(node)?.Level);
    });

    private static Finding? FindIsolation(Network node) => node.Local.Findings.GetFindings().SingleOrDefault(static f => f.Code == "no-discovery");

    private Task<Network> StartAsync(Func<NetworkOptions, NetworkOptions> configure) =>
        _world.StartAsync(configure: options => configure(options with { LoggerFactory = _log }));
}
