using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Readiness;

/// <summary>A configured peer that has not answered delays a bootstrap.</summary>
public sealed class SilentPeerTests : IDisposable
{
    private readonly ServiceWorld _shop = new() { Replicas = 1 };

    public void Dispose() => _shop.Dispose();

    [Theory]
    [InlineData("address", "10.1.0.1:7001"), InlineData("id", "@10.1.0.1:7001"), InlineData("dns", "dns:shop-nodes:7001"), InlineData("gossip", "10.1.0.1:7001")]
    public void A_second_pod_waits_for_the_silent_voter_and_then_joins(string kind, string named) => _shop.World.Run(async () =>
    {
        await _shop.StartAsync(1);
        await _shop.Map(1).SetAsync("apples", 3);
        if (kind == "gossip")
            await _shop.StartAsync(3);
        await _shop.DelayAsync(2);
        _shop.Separate([1], [2, 3]);
        _shop.IsDnsDown = kind == "dns";
        await _shop.DelayAsync(1);
        await _shop.StartAsync(2, options => kind == "id" ? options with { Peers = [$"{_shop[1].Local.Address}"] } : options);
        var stock = _shop.Map(2);
        await _shop.StayUnreadyAsync(90, 2);
        Assert.Contains($"{named}, where it may exist already", stock.MissingVoters, StringComparison.Ordinal);

        _shop.IsDnsDown = false;
        _shop.World.Transports.Links.Heal();
        await _shop.UntilReadyAsync(2);
        Assert.Equal(3, stock["apples"]);
    });

    [Fact]
    public void Without_WaitForPeers_a_peer_that_never_answers_delays_the_first_start_by_a_minute_and_fails_no_call() => _shop.World.Run(async () =>
    {
        _shop.Separate([1], [2]);
        await _shop.StartAsync(1, static options => options with { Peers = ["dns:10.1.0.2:7001"], WaitForPeers = false });
        var stock = _shop.Map(1);
        var calls = Task.WhenAll(
            stock.SetAsync("apples", 3).AsTask(),
            stock.CatchUpAsync().AsTask(),
            _shop[1].Collections.Table<string, int>("rows").SetAsync("first", 1).AsTask(),
            _shop[1].Jobs.WorkQueue<int>("mails").EnqueueAsync(1).AsTask(),
            _shop[1].Groups.Join(GroupKey.FromSecret("plain")).QueryAsync(default).AsTask());
        await _shop.StayUnreadyAsync(58, 1);
        await calls;
        Assert.Equal(4, _shop.Log.Lines.Count(static line => line.Id == 4351));
    });

    [Fact]
    public void A_peer_with_another_network_key_is_never_taken_for_absent() => _shop.World.Run(async () =>
    {
        await _shop.StartAsync(1, static options => options with { Key = "the key of the shop" });
        await _shop.StartAsync(2, static options => options with { Key = "the key of another shop" });
        _shop.Map(2);
        await _shop.StayUnreadyAsync(120, 2);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_closed_port_is_an_answer_once_most_configured_peers_run(bool isById) => _shop.World.Run(async () =>
    {
        var closed = isById ? $"{SecretKey.Random(new SimulationRandom(7)).PeerId}@10.1.0.9:7001" : "dns:10.1.0.9:7001";
        await _shop.StartAsync(1, options => options with { Peers = ["dns:10.1.0.1:7001", "dns:10.1.0.2:7001", closed] });
        var stock = _shop.Map(1);
        await _shop.StayUnreadyAsync(90, 1);
        Assert.Matches("behind a firewall at 10.1.0.2:7001, .*10.1.0.9:7001, where the port is closed", stock.MissingVoters);

        await _shop.StartAsync(2);
        await _shop.UntilReadyAsync(1);
        await stock.SetAsync("apples", 3);
        Assert.DoesNotContain(_shop.Log.Lines, static line => line.Id == 4351);
    });

    [Fact]
    public void A_first_installation_starts_when_its_name_resolves() => _shop.World.Run(async () =>
    {
        (_shop.Replicas, _shop.IsDnsDown) = (3, true);
        await _shop.DeployAsync([1, 2, 3], "stock");
        await _shop.StayUnreadyAsync(90, 1, 2, 3);
        _shop.IsDnsDown = false;
        await _shop.UntilReadyAsync(1, 2, 3);
        await _shop.Map(1).SetAsync("apples", 3);
    });

    [Theory, InlineData(1), InlineData(3)]
    public void Pods_that_start_in_order_form_a_cluster_and_add_a_collection_while_one_is_down(int replicas) => _shop.World.Run(async () =>
    {
        (_shop.Replicas, _shop.HasVolumes) = (replicas, true);
        for (var pod = 1; pod <= 4; pod++)
        {
            await _shop.DeployAsync([pod], "stock");
            await _shop.UntilReadyAsync(pod);
        }

        await _shop.Map(4).SetAsync("apples", 3);
        _shop.Separate([1, 2, 3], [4]);
        Map<string, int>[] added = [_shop.Map(1, "prices"), _shop.Map(2, "prices"), _shop.Map(3, "prices")];
        await _shop.World.UntilAsync(() => added.All(static map => map.When.Online().IsMet), TimeSpan.FromSeconds(90), "the new map is online");
    });

    [Fact]
    public void A_group_in_memory_starts_again_beside_a_stored_cluster_id() => _shop.World.Run(async () =>
    {
        _shop.HasVolumes = true;
        for (var start = 0; start < 2; start++)
        {
            await _shop.StartAsync(1);
            Assert.Equal(start > 0, _shop.IdOf(1) is not null);
            await _shop[1].Collections.Map<string, int>("sessions", new() { IsStored = false }).SetAsync("alice", 1);
            await _shop.Map(1).SetAsync("apples", 3); // only a stored group makes the node store its id
            await _shop.StopAsync(1);
        }
    });

    [Fact]
    public void The_IPv6_address_of_a_dual_stack_name_does_not_delay_a_node_on_IPv4() => _shop.World.Run(async () =>
    {
        await _shop.StartAsync(1, static options => options with
        {
            HostLookup = static (_, _) => Task.FromResult<IPAddress[]>([ServiceWorld.AddressOf(1), IPAddress.Parse("fd77::1")]),
            PortProbe = null,
        });
        await _shop.Map(1).SetAsync("apples", 3);
    });

    [Fact]
    public void A_node_on_IPv4_with_IPv6_peers_names_the_listen_address() => _shop.World.Run(async () =>
    {
        await _shop.StartAsync(1, static options => options with { Replicas = 3, Peers = ["dns:[fd77::2]:7001"] });
        _shop.Map(1);
        await _shop.StayUnreadyAsync(20, 1);
        Assert.Contains("set Mosaik:Listen to [::]:7001", _shop.Readiness(1), StringComparison.Ordinal);
        Assert.DoesNotContain("Mosaik:Peers", _shop.Readiness(1), StringComparison.Ordinal);
    });
}
