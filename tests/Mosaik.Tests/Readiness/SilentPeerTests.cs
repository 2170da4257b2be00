using System.Net;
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
        await _shop.StayUnreadyAsync(30, 2);
        Assert.Contains($"{named}, where it may exist already", stock.MissingVoters, StringComparison.Ordinal);

        _shop.IsDnsDown = false;
        _shop.World.Transports.Links.Heal();
        await _shop.UntilReadyAsync(2);
        Assert.Equal(3, stock["apples"]);
    });

    [Fact]
    public void A_peer_that_never_answers_delays_the_first_start_by_a_minute_and_fails_no_call() => _shop.World.Run(async () =>
    {
        _shop.Separate([1], [2]);
        await _shop.StartAsync(1, static options => options with { Peers = ["dns:10.1.0.2:7001"] });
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
    public void A_closed_port_does_not_delay_the_first_start(bool isById) => _shop.World.Run(async () =>
    {
        await _shop.StartAsync(1, options => options with { Peers = [isById ? $"{SecretKey.Random(new SimulationRandom(7)).PeerId}@10.1.0.2:7001" : "dns:10.1.0.2:7001"] });
        await _shop.Map(1).SetAsync("apples", 3);
        Assert.DoesNotContain(_shop.Log.Lines, static line => line.Id == 4351);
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
