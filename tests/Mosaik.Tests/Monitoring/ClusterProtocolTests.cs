using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Streams.Conformance;

namespace Mosaik.Tests.Monitoring;

/// <summary>A node checks an operator's request itself, whatever the command has checked before.</summary>
public sealed class ClusterProtocolTests : IDisposable
{
    private static readonly NetworkOptions Single = new() { Replicas = 1 };

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_request_needs_the_secret_and_the_current_history() => _world.Run(async () =>
    {
        var (node, tool, secret) = (await _world.StartAsync("shop", Single), await _world.StartAsync("shop"), UniqueId.From("secret"));
        var map = node.Collections.Map<int, int>("cards", new CollectionOptions { Secret = secret });
        await map.SetManyAsync(Enumerable.Range(0, 5000).Select(static i => KeyValuePair.Create(i, i)));
        var client = new ClusterClient(tool.Local, member => GroupKey.FromName(member.Store, secret));
        var report = Assert.Single(await client.ListGroupsAsync(node.Local.Address, default));
        Assert.Empty(report.Name);
        Assert.Equal(5000, (await client.ExportAsync(report, default)).Items.Count);
        Assert.Contains("quorum of its voters is reachable", await client.RecoverAsync(report, default), StringComparison.Ordinal);
        Assert.Contains("history has changed", await client.RecoverAsync(report with { History = null }, default), StringComparison.Ordinal);
        Assert.Contains("not open", await client.RecoverAsync(report with { Group = "other" }, default), StringComparison.Ordinal);
        foreach (var key in (GroupKey?[])[null, GroupKey.FromSecret("wrong")])
        {
            var stranger = new ClusterClient(tool.Local, _ => key);
            Assert.Empty((await stranger.ExportAsync(report, default)).Items);
            Assert.Contains("missing or wrong", await stranger.RecoverAsync(report, default), StringComparison.Ordinal);
        }
    });

    [Fact]
    public void A_group_with_tickets_is_not_operated_without_one() => _world.Run(async () =>
    {
        var (node, tool) = (await _world.StartAsync("shop", Single), await _world.StartAsync("shop"));
        node.Collections.Map<int, int>("cards", new CollectionOptions { Tickets = [new TestJwt([1], "shop")] });
        var client = new ClusterClient(tool.Local, static _ => null);
        var report = Assert.Single(await client.ListGroupsAsync(node.Local.Address, default));
        Assert.Contains("with a ticket", (await client.ExportAsync(report, default)).Refusal, StringComparison.Ordinal);
    });

    [Theory, InlineData("other", true, null), InlineData("shop", false, null), InlineData("shop", true, "a key of sixteen characters")]
    public void A_node_answers_only_its_own_network_and_only_if_it_shares_its_status(string network, bool sharesStatus, string? key) => _world.Run(async () =>
    {
        var (node, tool) = (await _world.StartAsync(network, Single with { SharesStatus = sharesStatus, Key = key }), await _world.StartAsync("shop"));
        await Assert.ThrowsAsync<LinkException>(() => new ClusterClient(tool.Local, static _ => null).ListGroupsAsync(node.Local.Address, default));
    });
}
