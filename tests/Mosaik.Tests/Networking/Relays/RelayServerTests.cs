using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Relay;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>Nodes with a real relay between them, on loopback and in real time.</summary>
public sealed class RelayServerTests
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task Nodes_without_a_port_talk_through_a_relay()
    {
        await using var relay = await StartRelayAsync();
        await using var server = await StartNodeAsync(relay, relayOnly: true);
        await using var client = await StartNodeAsync(relay, relayOnly: true);
        await using var link = await client.Local.OpenLinkAsync(WireProtocol.Ping, server.Local.Address, default, default);
        link.Receiver.MaxPayload = 1_000_000;
        for (var i = 0; i < 20; i++)
        {
            var data = new byte[i * 10_000];
            new SeededRandom((ulong)i).Fill(data);
            await EchoAsync(link, data);
        }

        Assert.Equal(new TransportAddress.Relay(UrlOf(relay)), client.Local.PathTo(server.Local.Id));
    }

    [Fact, Slow]
    public async Task A_restarted_relay_loses_nothing()
    {
        var relay = await StartRelayAsync();
        await using var server = await StartNodeAsync(relay, relayOnly: true);
        await using var client = await StartNodeAsync(relay, relayOnly: true);
        await using var link = await client.Local.OpenLinkAsync(WireProtocol.Ping, server.Local.Address, default, default);
        await EchoAsync(link, new byte[100]);
        var at = relay.EndPoints[0];
        await relay.DisposeAsync();
        var echo = EchoAsync(link, new byte[100_000]);
        await using (await StartRelayAsync(at))
            await echo;
    }

    [Fact]
    public async Task A_private_relay_admits_nodes_with_its_token()
    {
        await using var relay = await StartRelayAsync(token: "open sesame");
        await using var node = await StartNodeAsync(relay, relayOnly: true, token: "open sesame");
        Assert.Equal([UrlOf(relay)], node.Local.Address.Relays);
    }

    [Fact]
    public async Task A_relay_reports_the_observed_address_of_a_node()
    {
        await using var relay = await StartRelayAsync(addressPort: 0);
        await using var node = await StartNodeAsync(relay, relayOnly: false);
        var transport = (QuicTransport)node.Local.Endpoint;
        IReadOnlyList<IPEndPoint> seen = [];
        while (seen.Count == 0) // datagrams may get lost
            seen = await transport.QueryRelaysAsync(TestContext.Current.CancellationToken);
        Assert.Equal([new IPEndPoint(IPAddress.Loopback, transport.LocalEndPoints[0].Port)], seen);
    }

    private static string UrlOf(RelayServer relay) => $"http://{relay.EndPoints[0]}/";

    private static ValueTask<RelayServer> StartRelayAsync(IPEndPoint? at = null, string? token = null, int? addressPort = null) => RelayServer.StartAsync(
        new RelayServerOptions { Listen = [at ?? new IPEndPoint(IPAddress.Loopback, 0)], AddressPort = addressPort, AccessToken = token },
        TestContext.Current.CancellationToken);

    private static ValueTask<Network> StartNodeAsync(RelayServer relay, bool relayOnly, string? token = null) => ProtocolNode.StartAsync(
        "relayed",
        new NetworkOptions
        {
            Relay = RelayMode.Custom(UrlOf(relay)),
            RelayToken = token,
            RelayOnly = relayOnly,
            OnlineTimeout = StartTimeout,
        },
        n => [new EchoSubsystem(n)],
        TestContext.Current.CancellationToken);

    private static async Task EchoAsync(Link link, byte[] data)
    {
        await link.SendRawAsync(data);
        Assert.Equal(data, (await link.ReceiveAsync()).ToArray());
    }
}
