using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.NetworkInformation;
using System.Reflection;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Groups;
using Mosaik.Mdns;
using Mosaik.Mdns.Driver;
using Mosaik.Mdns.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests mDNS discovery on an in-memory LAN, with nodes that know only their network's name.</summary>
public sealed class LocalNetworkSearchTests
{
    private const string Key = "the first key of this network", OtherKey = "the second key of this network";

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Theory]
    [InlineData(1, 2), InlineData(2, 2), InlineData(3, 8), InlineData(4, 20)]
    public void Nodes_of_one_network_find_each_other(ulong seed, int count)
    {
        using var world = new DiscoveryWorld(seed);
        var lan = new MemoryLan(seed);
        world.Run(async () =>
        {
            var nodes = new List<Network>();
            for (var i = 0; i < count; i++)
                nodes.Add(await StartAsync(world, lan));
            await world.UntilAsync(
                () => nodes.TrueForAll(n => n.Discovery.Catalog.SignedPeersCount == count - 1), 10 * Second, "complete catalogs");
        });
    }

    [Fact]
    public void Hosts_find_each_other_on_an_interface_whose_address_is_not_among_the_published_ones()
    {
        using var world = new DiscoveryWorld();
        var lan = new MemoryLan(1);
        world.Run(async () =>
        {
            Network[] nodes = [await StartHostAsync(), await StartHostAsync()];
            Assert.All(nodes, static node => Assert.DoesNotContain(node.Local.Endpoint.LocalEndPoints[0], node.Local.Address.EndPoints));
            await world.UntilAsync(() => nodes.All(static node => node.Discovery.Catalog.SignedPeersCount == 1), 10 * Second, "complete catalogs");
        });

        Task<Network> StartHostAsync() =>
            StartAsync(world, lan, configure: o => o with { TransportFactory = options => CrowdedHost.Wrap(world.Transports.CreateTransport(options)) });
    }

    [Fact]
    public void Another_network_stays_apart_and_can_be_reached_by_id()
    {
        using var world = new DiscoveryWorld();
        var lan = new MemoryLan(1);
        world.Run(async () =>
        {
            var one = await StartAsync(world, lan);
            var other = await StartAsync(world, lan, "other");
            var error = await Assert.ThrowsAsync<DiscoveryException>(async () => await one.SyncWithAsync(other.Local.Id));
            Assert.Equal(DiscoveryError.DifferentNetwork, error.Error); // it was found and asked
            await world.DelayAsync(30 * Second);
            Assert.Empty(one.Discovery.Catalog.Peers);
            Assert.Empty(other.Discovery.Catalog.Peers);
        });
    }

    [Fact]
    public void A_search_that_fails_to_start_is_retried_when_the_network_changes()
    {
        using var world = new DiscoveryWorld();
        var lan = new MemoryLan(1) { IsDown = true };
        world.Run(async () =>
        {
            var one = await StartAsync(world, lan);
            await StartAsync(world, lan);
            await world.DelayAsync(Second);
            lan.Restore();
            await world.UntilAsync(() => one.Discovery.Catalog.SignedPeersCount == 1, 10 * Second, "a complete catalog");
        });
    }

    [Fact]
    public void A_lookup_of_an_unknown_id_fails()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await StartAsync(world, new MemoryLan(1));
            await Assert.ThrowsAsync<DiscoveryException>(async () => await node.SyncWithAsync(SecretKey.FromText("x").PeerId));
        });
    }

    [Theory]
    [InlineData(1, 0), InlineData(2, 0), InlineData(3, 7), InlineData(4, 8), InlineData(5, 20)]
    public void Nodes_that_start_together_bootstrap_one_group_even_if_they_answer_late(ulong seed, int stallSeconds)
    {
        using var world = new DiscoveryWorld(seed);
        var lan = new MemoryLan(seed);
        world.Run(async () =>
        {
            Network[] nodes = [await StartAsync(world, lan), await StartAsync(world, lan), await StartAsync(world, lan)];
            var hosts = Array.ConvertAll(nodes, GroupWorld.HostOf);
            foreach (var host in hosts)
                world.Transports.Links.Partition([host], hosts.Except([host])); // only multicast arrives
            var groups = Array.ConvertAll(nodes, static node => node.Groups.Join(StoredWorld.Key, static () => new Tally()));
            var writes = Task.WhenAll(groups.Select(static async group =>
            {
                await group.When.Online();
                await group.ExecuteAsync(1, new CallOptions());
            }));
            await world.DelayAsync(stallSeconds * Second);
            world.Transports.Links.Heal();
            await writes;
            await world.DelayAsync(20 * Second);
            foreach (var group in groups)
                Assert.Equal(3, (await group.QueryAsync(default)).Result);
        });
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public void The_first_round_takes_three_queries_unless_multicast_is_unavailable(bool isDown)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await StartAsync(world, new MemoryLan(1) { IsDown = isDown });
            var round = node.Discovery.Driver.FirstRound;
            await world.DelayAsync(2.5 * Second);
            Assert.Equal(isDown, round.RunningSearch is null);
            await world.UntilAsync(() => round.RunningSearch is null, Second, "the end of the round");
        });
    }

    [Theory]
    [InlineData(null), InlineData(OtherKey)]
    public void Nodes_with_a_key_find_each_other_and_announce_nothing_that_the_name_alone_gives(string? nextKey)
    {
        using var world = new DiscoveryWorld();
        var lan = new MemoryLan(1);
        world.Run(async () =>
        {
            var one = await StartAsync(world, lan, configure: static o => o with { Key = Key });
            await StartAsync(world, lan, configure: o => o with { Key = nextKey ?? Key, PreviousKey = nextKey is null ? null : Key });
            await world.UntilAsync(() => one.Discovery.Catalog.SignedPeersCount == 1, 10 * Second, "a complete catalog");
            await world.DelayAsync(30 * Second);
            Assert.Contains(lan.Messages, static message => message.Contains("mosaik-net=", StringComparison.Ordinal));
            Assert.DoesNotContain(lan.Messages, message => message.Contains(GetOpenMarker(one), StringComparison.Ordinal));
        });
    }

    [Fact]
    public void A_node_that_knows_only_the_open_marker_is_contacted()
    {
        using var world = new DiscoveryWorld();
        var lan = new MemoryLan(1);
        world.Run(async () =>
        {
            var one = await StartAsync(world, lan, configure: static o => o with { Key = Key });
            await StartAsync(world, lan, configure: static o => o with { Key = Key });
            await world.DelayAsync(90 * Second);

            // As in release 0.3, this node has the key, announces the open marker, and contacts no node with another marker.
            var old = await world.StartAsync(configure: static o => o with { Key = Key });
            var announcement = new MdnsAnnouncement(Base32.Encode(old.Local.Id.AsSpan()), [.. old.Local.Address.EndPoints], [GetOpenMarker(old)]);
            lan.Connect().Send(1, overIpv6: false, MdnsMessage.WriteResponse("_mosaik._udp.local", announcement));
            await world.UntilAsync(() => old.Discovery.Catalog.SignedPeersCount == 2, 5 * Second, "a complete catalog");
            Assert.Equal(2, one.Discovery.Catalog.SignedPeersCount);
        });
    }

    private static string GetOpenMarker(Network node) => $"mosaik-net={Convert.ToHexStringLower(node.NetworkId.Derive("mosaik.mdns.v1").AsSpan()[..8])}";

    private static Task<Network> StartAsync(
        DiscoveryWorld world, MemoryLan lan, string? network = null, Func<NetworkOptions, NetworkOptions>? configure = null) => world.StartAsync(
        configure: configure,
        network: network is { } name ? NetworkId.From(name) : default(NetworkId?),
        more: n => new MdnsSearch(n.Local, n.Discovery.Driver, lan.Random(), NullLogger.Instance, lan.Connect(n.Local.Endpoint.LocalEndPoints[0].Address)));

    /// <summary>Gives a transport 20 addresses that no peer can reach, and that precede its real address.</summary>
    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives from the class.")]
    internal class CrowdedHost : DispatchProxy
    {
        private ITransport _inner = null!; // set by Wrap

        public static ITransport Wrap(ITransport inner)
        {
            var proxy = Create<ITransport, CrowdedHost>();
            ((CrowdedHost)proxy)._inner = inner;
            return proxy;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => targetMethod?.Name == $"get_{nameof(ITransport.LocalAddresses)}"
            ? Enumerable.Range(0, 20).Select(static i => IPEndPoint.Parse($"172.17.{i}.1:7001")).Concat(_inner.LocalAddresses).ToList()
            : targetMethod?.Invoke(_inner, BindingFlags.DoNotWrapExceptions, binder: null, args, culture: null);
    }

    /// <summary>Carries every message to everybody, its sender included, as a switch and loopback do.</summary>
    private sealed class MemoryLan(ulong seed)
    {
        private readonly SimulationRandom _random = new(seed);
        private readonly List<Port> _ports = [];

        public SimulationRandom Random() => _random.Stream($"{_ports.Count}");

        public List<string> Messages { get; } = [];

        public bool IsDown { get; set; }

        public void Restore()
        {
            IsDown = false;
            _ports.ForEach(static p => p.Change());
        }

        public IMulticastTransport Connect(params IPAddress[] addresses)
        {
            var port = new Port(this, addresses);
            _ports.Add(port);
            return port;
        }

        private sealed class Port(MemoryLan lan, IPAddress[] addresses) : IMulticastTransport
        {
            private Action<MulticastDatagram> _received = static _ => { };
            private Action _changed = static () => { };

            public void Start(Action<MulticastDatagram> onReceived, Action onInterfacesChanged) => (_received, _changed) = (onReceived, onInterfacesChanged);

            public void Change() => _changed();

            public IReadOnlyList<MulticastInterface> JoinGroups() =>
                lan.IsDown ? throw new NetworkInformationException() : [new(1, HasIpv4: true)];

            public IReadOnlyCollection<IPAddress> GetAddresses(int networkInterface) => addresses;

            public void Send(int networkInterface, bool overIpv6, ReadOnlySpan<byte> message)
            {
                lan.Messages.Add(Encoding.Latin1.GetString(message));
                foreach (var port in lan._ports)
                    port._received(new MulticastDatagram(networkInterface, overIpv6, message.ToArray()));
            }

            public ValueTask DisposeAsync() => default;
        }
    }
}
