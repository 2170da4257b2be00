using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Networking.Transport;
using Mosaik.Networking.Transport.Routers;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking.Relays;
using static Mosaik.Tests.Networking.Relays.RelayWorld;

namespace Mosaik.Tests.Networking.Routers;

/// <summary>
/// Tests NAT traversal with real QUIC, for nodes behind each kind of NAT that meet through a relay (docs/protocol/routers.md).
/// </summary>
public sealed class RoutedNodesTests
{
    private static readonly TransportAddress.Relay Relay = new($"http://{RoutedHosts.Stun.Address}/");

    [Theory]
    [InlineData(PortAllocation.Preserved, PortAllocation.Randomized), InlineData(PortAllocation.Randomized, PortAllocation.Preserved), InlineData(PortAllocation.Preserved, PortAllocation.Sequential), InlineData(PortAllocation.Randomized, PortAllocation.Remapped)]
    public void With_one_symmetric_router_a_port_is_guessed_within_two_seconds(PortAllocation ofDialler, PortAllocation ofAcceptor)
    {
        for (var seed = 1ul; seed <= 3; seed++)
        {
            World.Run(seed, async world =>
            {
                await using var client = await world.StartAsync(world.Hosts.AddRouter(ofDialler));
                await using var server = await world.StartAsync(world.Hosts.AddRouter(ofAcceptor));
                await using var link = await DialAsync(client, server);
                await world.DelayAsync(2);
                await world.AssertDirectAsync(link);
                Assert.Equal(3, world.Hosts.OpenSockets);
            });
        }
    }

    [Fact]
    public void The_guessed_port_serves_all_connections_of_the_two_and_is_closed_after_the_last() => World.Run(1, async world =>
    {
        await using var steady = await world.StartAsync(world.Hosts.AddRouter(PortAllocation.Preserved));
        var symmetric = world.Hosts.AddRouter(PortAllocation.Randomized);
        await using var varying = await world.StartAsync(symmetric);
        for (var round = 1; round <= 2; round++)
        {
            // Both dial at once.
            var dials = await Task.WhenAll(DialAsync(steady, varying), DialAsync(varying, steady));
            await world.DelayAsync(5);
            await using (dials[0])
            await using (dials[1])
            await using (var later = await DialAsync(steady, varying))
            {
                await world.DelayAsync(100);
                foreach (var link in (Link[])[.. dials, later])
                    await world.AssertDirectAsync(link);
                Assert.InRange(symmetric.Mappings.Count, round * PortGuessOffer.OpenedPortCount, (round * PortGuessOffer.OpenedPortCount) + 10);
            }

            await world.DelayAsync(100);
            Assert.Equal(2, world.Hosts.OpenSockets);
        }
    });

    [Fact]
    public void Both_roles_are_tried_if_it_is_unknown_which_NAT_is_symmetric() => World.Run(1, async world =>
    {
        await using var client = await world.StartAsync(world.Hosts.AddRouter(PortAllocation.Remapped));
        await using var server = await world.StartAsync(world.Hosts.AddRouter(PortAllocation.Randomized));
        await using var link = await DialAsync(client, server);
        await world.DelayAsync(60);
        await world.AssertDirectAsync(link);
    });

    [Fact]
    public void Between_two_symmetric_routers_attempts_become_rare() => World.Run(1, async world =>
    {
        var (first, second) = (world.Hosts.AddRouter(PortAllocation.Randomized), world.Hosts.AddRouter(PortAllocation.Randomized));
        await using var client = await world.StartAsync(first);
        await using var server = await world.StartAsync(second);
        await using var link = await DialAsync(client, server);
        await world.DelayAsync(900);
        await EchoAsync(link, "through the relay");
        Assert.Equal(Relay, client.Local.PathTo(server.Local.Id));
        Assert.InRange(first.Mappings.Count + second.Mappings.Count, PortGuessOffer.MaxGuesses, 4 * (PortGuessOffer.MaxGuesses + PortGuessOffer.OpenedPortCount + 10));
        Assert.Equal(2, world.Hosts.OpenSockets);
    });

    [Theory, InlineData(PortAllocation.Preserved, true, true), InlineData(PortAllocation.Randomized, false, true), InlineData(PortAllocation.Randomized, true, false)]
    public void Nothing_is_guessed_without_need_or_when_one_end_has_it_off(PortAllocation ofAcceptor, bool diallerGuesses, bool acceptorGuesses) => World.Run(1, async world =>
    {
        var (first, second) = (world.Hosts.AddRouter(PortAllocation.Preserved), world.Hosts.AddRouter(ofAcceptor));
        await using var client = await world.StartAsync(first, diallerGuesses);
        await using var server = await world.StartAsync(second, acceptorGuesses);
        await using var link = await DialAsync(client, server);
        await world.DelayAsync(60);
        await EchoAsync(link, "still there");
        Assert.InRange(first.Mappings.Count + second.Mappings.Count, 1, 10);
        Assert.Equal(ofAcceptor == PortAllocation.Preserved, client.Local.PathTo(server.Local.Id) is TransportAddress.Ip);
    });

    [Theory, InlineData(false, "198.51.100.77", false), InlineData(true, "10.0.0.7", false), InlineData(true, "198.51.100.77", true)]
    public void Guesses_go_out_for_a_connected_peer_and_to_a_public_address_only(bool isConnected, string named, bool guesses) => World.Run(1, async world =>
    {
        var router = world.Hosts.AddRouter(PortAllocation.Preserved);
        await using var client = await world.StartAsync(world.Hosts.AddRouter(PortAllocation.Preserved));
        await using var server = await world.StartAsync(router);
        await using var link = isConnected ? await DialAsync(client, server) : null;
        await world.DelayAsync(1);
        var connection = await client.Local.Endpoint.ConnectAsync(server.Local.Id, [Relay], PortGuesser.Alpn);
        var stream = await connection.OpenStreamAsync(TransportStreamDirection.Bidirectional);
        await stream.WriteAsync((byte[])[.. new PortGuessOffer(new NatObservation(new(IPAddress.Parse(named), 5), NatBehavior.Symmetric), 0).Encode(), 0]);
        await connection.WaitClosedAsync();
        Assert.InRange(router.Mappings.Count - (guesses ? PortGuessOffer.MaxGuesses : 0), 1, 10);
    });

    [Theory]
    [InlineData(true, false, "192.168.1.2:"), InlineData(false, false, "192.168.1.2:"), InlineData(true, true, "203.0.113.1:"), InlineData(false, true, "http:")]
    public void Nodes_behind_one_NAT_use_the_shortest_path_it_allows(bool hairpins, bool keepsHostsApart, string path) => World.Run(1, async world =>
    {
        var router = world.Hosts.AddRouter(PortAllocation.Preserved);
        (router.Hairpins, router.IsolatesHosts) = (hairpins, keepsHostsApart);
        await using var client = await world.StartAsync(router);
        await using var server = await world.StartAsync(router);
        await using var link = await DialAsync(client, server);
        foreach (var seconds in (int[])[1, 60])
        {
            await world.DelayAsync(seconds);
            await EchoAsync(link, "next door");
            Assert.StartsWith(path, client.Local.PathTo(server.Local.Id)?.ToString(), StringComparison.Ordinal);
        }

        Assert.Contains(server.Local.Address.EndPoints, at => at.Address.Equals(router.Address));
        Assert.InRange(router.Mappings.Count, 1, 10);
    });

    private static async Task<Link> DialAsync(Network from, Network to)
    {
        var link = await OpenAsync(from, new EndpointAddress(to.Local.Id, [Relay]));
        await EchoAsync(link, "first");
        return link;
    }

    private sealed class World
    {
        private readonly SimulationScheduler _scheduler = new();
        private readonly SimulationRandom _seed;
        private readonly MemoryRelays _relays;
        private int _nodes;

        private World(ulong seed)
        {
            _seed = new SimulationRandom(seed);
            Hosts = new RoutedHosts(_scheduler, _seed.Stream("routers"));
            _relays = new MemoryRelays(_scheduler) { AddressPort = RoutedHosts.Stun.Port };
            _relays.Start(Relay.Url, milliseconds: 10);
        }

        public RoutedHosts Hosts { get; }

        public static void Run(ulong seed, Func<World, Task> body)
        {
            var world = new World(seed);
            world._scheduler.Run(() => body(world), TimeSpan.FromMinutes(30), "the body");
            world._scheduler.RunFor(TimeSpan.FromMinutes(2));
            Assert.Equal((0, 0), (world._scheduler.PendingTimers, world.Hosts.OpenSockets)); // nothing has leaked
        }

        public ValueTask<Network> StartAsync(RoutedHosts.Router router, bool guesses = true) => ProtocolNode.StartAsync(
            "routed",
            new NetworkOptions
            {
                TimeProvider = _scheduler.TimeProvider,
                Scheduler = _scheduler,
                Random = _seed.Stream($"node/{++_nodes}"),
                SocketFactory = Hosts.AddHost(router),
                Relay = RelayMode.Custom(Relay.Url),
                RelayNetwork = _relays,
                PortGuessing = guesses,
            },
            n => [new EchoSubsystem(n)],
            default);

        public Task DelayAsync(double seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), _scheduler.TimeProvider);

        /// <summary>Asserts a direct path by its round-trip time: 20 ms, compared with 40 ms through the relay.</summary>
        public async Task AssertDirectAsync(Link link)
        {
            var begin = _scheduler.TimeProvider.GetTimestamp();
            await EchoAsync(link, "past the relay");
            Assert.InRange(_scheduler.TimeProvider.GetElapsedTime(begin).TotalMilliseconds, 20, 25);
        }
    }
}
