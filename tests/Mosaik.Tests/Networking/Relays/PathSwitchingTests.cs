using System.Globalization;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using static Mosaik.Tests.Networking.Relays.RelayWorld;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>Connections that change between relays and direct paths while they are used.</summary>
public sealed class PathSwitchingTests
{
    private static readonly RelayMode Two = RelayMode.Custom(First, Second);

    [Fact]
    public void A_relayed_connection_becomes_direct_when_that_is_possible() => InRelayedPair(async (world, server, client, link) =>
    {
        world.Net.Links.Heal();
        await ChatAsync(world, link, seconds: 10);
        Assert.IsType<TransportAddress.Ip>(link.Connection.RemoteAddress);
        Assert.IsType<TransportAddress.Ip>(client.Local.PathTo(server.Local.Id));
        Assert.IsType<TransportAddress.Ip>(server.Local.PathTo(client.Local.Id)); // both directions, or none
        var forwarded = world.Relays.ForwardedBy(First);
        await ChatAsync(world, link, seconds: 60);
        Assert.InRange(world.Relays.ForwardedBy(First) - forwarded, 0, 60 / 5 * 4); // the standby path carries only a PING and its ACK in each direction
    });

    [Fact]
    public void A_connection_falls_back_to_the_relay_and_returns_when_the_direct_path_recovers() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var server = await world.StartServerAsync(RelayMode.Custom(First));
        await using var client = await world.StartAsync(RelayMode.Custom(First));
        await using var link = await OpenAsync(client, server.Local.Address);
        await ChatAsync(world, link, seconds: 1);
        Assert.Equal(0, world.Relays.ForwardedBy(First));
        world.PartitionHosts();
        await ChatAsync(world, link, seconds: 10);
        Assert.Equal(new TransportAddress.Relay(First), link.Connection.RemoteAddress);
        world.Net.Links.Heal();
        await ChatAsync(world, link, seconds: 70);
        Assert.IsType<TransportAddress.Ip>(link.Connection.RemoteAddress);
    });

    [Fact]
    public void An_idle_connection_survives_the_end_of_its_path() => InRelayedPair(async (world, _, _, link) =>
    {
        world.Net.Links.Heal();
        await world.DelayAsync(10);
        Assert.IsType<TransportAddress.Ip>(link.Connection.RemoteAddress);
        world.PartitionHosts();
        await world.DelayAsync(120); // four times the idle timeout
        await EchoAsync(link, "still here");
    });

    [Fact]
    public void A_connection_leaves_a_dead_relay_for_another_one() => InRelayedPair(async (world, _, _, link) =>
    {
        Assert.Equal(new TransportAddress.Relay(First), link.Connection.RemoteAddress);
        world.Relays.Stop(First);
        await ChatAsync(world, link, seconds: 10);
        Assert.Equal(new TransportAddress.Relay(Second), link.Connection.RemoteAddress);
    });

    [Fact]
    public void With_neither_relay_nor_direct_path_it_waits_for_the_first_that_comes_back() => InRelayedPair(async (world, _, _, link) =>
    {
        world.Relays.Stop(First);
        world.Relays.Stop(Second);
        var echo = EchoAsync(link, "patience");
        await world.DelayAsync(15);
        Assert.False(echo.IsCompleted);
        world.Relays.Start(First);
        var before = world.Scheduler.Now;
        await echo;
        Assert.InRange((world.Scheduler.Now - before).TotalSeconds, 0, 5);
    });

    [Fact]
    public void A_server_behind_a_firewall_opens_the_direct_path_by_dialing_back() => InRelayedPair(async (world, server, client, link) =>
    {
        await using var second = await OpenAsync(client, server.Local.Address);
        await EchoAsync(second, "hello");
        await link.CloseAsync(CloseCode.Success); // the server calls back for whichever connection is left
        server.Local.UpdateAddresses((book, now) => // as the catalog does
            book.Add(client.Local.Id, AddressSource.Explicit, client.Local.Address.Addresses, now));
        var (inside, outside) = (server.Local.Endpoint.LocalAddresses[0].Address, client.Local.Endpoint.LocalAddresses[0].Address);
        world.Net.Links.Heal();
        world.Net.Links.Block(outside, inside); // a firewall: blocked until the server sends first
        world.Net.Tap = (from, to, _) =>
        {
            if (from.Address.Equals(inside) && to.Address.Equals(outside))
                world.Net.Links.Unblock(outside, inside);
        };
        await ChatAsync(world, second, seconds: 10);
        Assert.IsType<TransportAddress.Ip>(second.Connection.RemoteAddress);
    });

    [Fact]
    public void A_node_publishes_the_address_at_which_others_see_it() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var server = await world.StartServerAsync(RelayMode.Custom(First));
        await using var client = await world.StartAsync(RelayMode.Custom(First));
        await using var link = await OpenAsync(client, server.Local.Address);
        await EchoAsync(link, "hello");
        await world.DelayAsync(30);
        var own = Assert.Single(client.Local.Address.EndPoints); // no address translation yet
        world.Rebind(1);
        await ChatAsync(world, link, seconds: 30);
        Assert.Equal(2, client.Local.Address.EndPoints.Count());
        Assert.All(client.Local.Address.EndPoints, e => Assert.Equal(own.Address, e.Address));
        Assert.Contains(server.Local.PathTo(client.Local.Id), client.Local.Address.Addresses);
    });

    /// <summary>Runs a test on a relayed link between two partitioned hosts. Both use the first of two relays as their home relay.</summary>
    private static void InRelayedPair(Func<RelayWorld, Network, Network, Link, Task> body) => Run(async world =>
    {
        world.Relays.Start(First, milliseconds: 5);
        world.Relays.Start(Second, milliseconds: 10);
        await using var server = await world.StartServerAsync(Two);
        await using var client = await world.StartServerAsync(Two);
        world.PartitionHosts();
        await using var link = await OpenAsync(client, server.Local.Address);
        await EchoAsync(link, "hello");
        Assert.IsType<TransportAddress.Relay>(link.Connection.RemoteAddress);
        await body(world, server, client, link);
    });

    /// <summary>Echoes messages continuously. Each must arrive, even if the path changes.</summary>
    private static async Task ChatAsync(RelayWorld world, Link link, double seconds)
    {
        var end = world.Scheduler.Now + TimeSpan.FromSeconds(seconds);
        for (var i = 0; world.Scheduler.Now < end; i++)
        {
            await EchoAsync(link, i.ToString(CultureInfo.InvariantCulture));
            await world.DelayAsync(0.01);
        }
    }
}
