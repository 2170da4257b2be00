using Mosaik.Networking;
using Mosaik.Primitives;
using static Mosaik.Tests.Networking.Relays.RelayWorld;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>Whole nodes that have relays between them.</summary>
public sealed class RelayedNodesTests
{
    private static readonly RelayMode One = RelayMode.Custom(First);
    private static readonly RelayMode Two = RelayMode.Custom(First, Second);

    [Fact]
    public void Nodes_that_cannot_reach_each_other_talk_through_a_relay() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var server = await world.StartServerAsync(One);
        await using var client = await world.StartAsync(One);
        Assert.Equal([First], server.Local.Address.Relays);
        world.PartitionHosts();
        await using var link = await OpenAsync(client, server.Local.Address);
        await EchoAsync(link, "hello");
        Assert.Equal(new TransportAddress.Relay(First), client.Local.PathTo(server.Local.Id));
        Assert.Equal(new TransportAddress.Relay(First), server.Local.PathTo(client.Local.Id));
        Assert.InRange(link.Rtt!.Value.TotalMilliseconds, 15, 60); // four times 5 ms
        Assert.Contains(new TransportAddress.Relay(First), client.Local.GetKnownAddresses(server.Local.Id));
    });

    [Fact]
    public void Large_messages_pass_a_relay_in_batches() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var server = await world.StartServerAsync(One, relayOnly: true);
        await using var client = await world.StartAsync(One);
        await using var link = await OpenAsync(client, server.Local.Address);
        link.Receiver.MaxPayload = 1_000_000;
        await EchoAsync(link, new string('x', 200_000));
    });

    [Fact]
    public void A_direct_path_is_preferred() => Run(async world =>
    {
        world.Relays.Start(First, milliseconds: 0.01); // nearer than the peer itself
        await using var server = await world.StartServerAsync(One);
        await using var client = await world.StartAsync(One);
        await using var link = await OpenAsync(client, server.Local.Address);
        await EchoAsync(link, "hello");
        Assert.IsType<TransportAddress.Ip>(client.Local.PathTo(server.Local.Id));
        Assert.Equal(0, world.Relays.ForwardedBy(First));
    });

    [Fact]
    public void The_relay_of_a_peer_is_used_on_demand_and_closed_after_a_minute() => Run(async world =>
    {
        world.Relays.Start(First);
        world.Relays.Start(Second);
        await using var server = await world.StartServerAsync(RelayMode.Custom(Second));
        await using var client = await world.StartAsync(One);
        world.PartitionHosts();
        await using (var link = await OpenAsync(client, server.Local.Address))
            await EchoAsync(link, "hello");
        Assert.Equal(2, world.Relays.OpenTo(Second));
        await world.DelayAsync(70);
        Assert.Equal(1, world.Relays.OpenTo(Second)); // it is the server's home relay
        Assert.DoesNotContain(server.Local.Id, world.Relays.ClientsOf(First));
    });

    [Fact]
    public void A_node_without_relays_neither_uses_those_of_peers_nor_contacts_any() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var server = await world.StartServerAsync(One);
        await using var client = await world.StartAsync(RelayMode.Disabled);
        world.PartitionHosts();
        await Assert.ThrowsAsync<MosaikTimeoutException>(async () => await OpenAsync(client, server.Local.Address));
        Assert.Equal([server.Local.Id], world.Relays.ClientsOf(First));
        Assert.Empty(client.Local.Address.Relays);
    });

    [Fact]
    public void Nodes_stay_reachable_through_a_second_relay_when_one_fails() => Run(async world =>
    {
        world.Relays.Start(First, milliseconds: 5);
        world.Relays.Start(Second, milliseconds: 10);
        await using var server = await world.StartServerAsync(Two);
        await using var client = await world.StartAsync(Two);
        world.PartitionHosts();
        var address = server.Local.Address;
        Assert.Equal([First], address.Relays);
        await world.DelayAsync(1); // lets the standby relay connect
        world.Relays.Stop(First);
        Assert.Equal([Second], server.Local.Address.Relays);

        // A peer that knows only the old address can still connect.
        await using var link = await OpenAsync(client, address);
        await EchoAsync(link, "hello");
    });

    [Fact]
    public void A_relay_that_starts_later_is_found_and_a_node_is_online_without_it() => Run(async world =>
    {
        var before = world.Scheduler.Now;
        await using var node = await world.StartAsync(One);
        Assert.Equal(5, (world.Scheduler.Now - before).TotalSeconds, 1);
        Assert.True(node.Local.IsOnline);
        Assert.Empty(node.Local.Address.Relays);
        world.Relays.Start(First);
        await world.DelayAsync(40);
        Assert.Equal([First], node.Local.Address.Relays);
    });

    [Fact]
    public void A_restarted_relay_stays_in_the_address_and_one_that_is_gone_does_not() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var node = await world.StartAsync(One);
        world.Relays.Stop(First);
        await world.DelayAsync(0.5);
        Assert.Equal([First], node.Local.Address.Relays);
        world.Relays.Start(First);
        await world.DelayAsync(60);
        Assert.Equal([First], node.Local.Address.Relays);
        world.Relays.Stop(First);
        await world.DelayAsync(60);
        Assert.Empty(node.Local.Address.Relays);
        Assert.True(node.Local.IsOnline);
    });

    [Fact]
    public void A_node_that_is_always_relayed_shows_and_uses_no_address() => Run(async world =>
    {
        world.Relays.Start(First);
        await using var server = await world.StartServerAsync(One);
        await using var client = await world.StartAsync(One, relayOnly: true);
        Assert.Equal([new TransportAddress.Relay(First)], client.Local.Address.Addresses);
        Assert.Empty(client.Local.Endpoint.LocalEndPoints);
        await using var link = await OpenAsync(client, server.Local.Address);
        await EchoAsync(link, "hello");
        Assert.Equal(0, world.Net.Sent);
    });
}
