using System.Net;
using System.Text;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Mainline.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Mainline.Tests;

/// <summary>Discovery through the DHT. Each node knows only its network's name and one DHT node. Everything runs in memory.</summary>
public sealed class DhtSearchTests
{
    private const string Key = "the first key of this network", OtherKey = "the second key of this network";

    private static readonly NetworkId Name = NetworkId.From("my-app");

    [Theory, Slow]
    [InlineData(1, 2, 15), InlineData(2, 3, 15), InlineData(3, 20, 60)]
    [InlineData(4, 2, 30, DhtScheme.SlotChain), InlineData(5, 3, 30, DhtScheme.SlotChain), InlineData(6, 20, 60, DhtScheme.SlotChain)]
    public void Nodes_of_one_network_find_each_other(ulong seed, int count, int seconds, DhtScheme scheme = DhtScheme.SharedRecord)
    {
        using var net = new DhtTestnet(seed);
        net.Run(async () =>
        {
            await net.AddServersAsync(5);
            var nodes = new List<Network>();
            for (var i = 0; i < count; i++)
                nodes.Add(await StartAsync(net, i, scheme));
            await UntilAsync(net, () => nodes.TrueForAll(n => n.Discovery.Catalog.SignedPeersCount == count - 1), seconds);

            var there = scheme == DhtScheme.SlotChain ? await ReadSlotsAsync(net) : await ReadAsync(net);
            Assert.InRange(there.Count, 1, Math.Min(count, scheme == DhtScheme.SlotChain ? SlotRecord.SlotCount : SharedRecord.MaxEntries));
            Assert.Subset(nodes.Select(static n => n.Local.Id).ToHashSet(), there.ToHashSet());
            Assert.Distinct(there);
            foreach (var node in nodes)
                await node.DisposeAsync();
        });
    }

    [Fact]
    public void Dead_nodes_expire_from_the_record_and_new_nodes_can_join()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(5);
            var (first, second) = (await StartAsync(net, 1), await StartAsync(net, 2));
            var gone = second.Local.Id;
            await UntilAsync(net, () => first.Discovery.Catalog.SignedPeersCount == 1, 15);
            await Task.Delay(TimeSpan.FromMinutes(6), net.Scheduler.TimeProvider);
            Assert.Contains(gone, await ReadAsync(net));
            second.Abort();
            await Task.Delay(TimeSpan.FromMinutes(20), net.Scheduler.TimeProvider);
            Assert.Equal([first.Local.Id], await ReadAsync(net));

            await using var third = await StartAsync(net, 3);
            await UntilAsync(net, () => third.Discovery.Catalog.SignedPeersCount == 1, 15);
            await first.DisposeAsync();
        });
    }

    /// <summary>With these seeds, the second node overwrites the slot that the first node has just written.</summary>
    [Theory, Slow]
    [InlineData(36), InlineData(41), InlineData(59)]
    public void Two_nodes_racing_for_a_slot_each_get_one(ulong seed)
    {
        using var net = new DhtTestnet(seed);
        net.Run(async () =>
        {
            await net.AddServersAsync(1);
            await using var one = await StartAsync(net, 1, DhtScheme.SlotChain);
            await Task.Delay(TimeSpan.FromMilliseconds(3), net.Scheduler.TimeProvider);
            await using var other = await StartAsync(net, 2, DhtScheme.SlotChain);
            await Task.Delay(TimeSpan.FromMinutes(1), net.Scheduler.TimeProvider);
            Assert.Equal(2, (await ReadSlotsAsync(net)).Count);
        });
    }

    [Fact]
    public void The_slot_of_a_dead_node_is_taken()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(5);
            await using var client = net.AddClient();
            var where = TransportAddress.Parse("10.99.0.1:1");
            foreach (var (i, slot) in SlotRecord.CreateAll(Name).Index())
            {
                var dead = new EndpointAddress(SecretKey.FromText($"dead {i}").PeerId, where);
                var item = MutableItem.Sign(slot.Key.ExportSeed(), slot.Write(dead), 1);
                Assert.Equal(PutResult.Stored, await client.PutAsync(item, null));
            }

            await using Network one = await StartAsync(net, 1, DhtScheme.SlotChain), other = await StartAsync(net, 2, DhtScheme.SlotChain);
            await UntilAsync(net, () => one.Discovery.Catalog.SignedPeersCount == 1, 60);
            Assert.Equal(SlotRecord.SlotCount, (await ReadSlotsAsync(net)).Count);
        });
    }

    /// <summary>Anyone who knows the network name can overwrite the record. A node can still join by other means.</summary>
    [Theory, Slow]
    [InlineData(long.MaxValue, "nonsense"), InlineData(long.MaxValue, ""), InlineData(long.MinValue, ""), InlineData(1, "nonsense")]
    public void A_garbage_record_is_tolerated(long sequence, string value)
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(3);
            await using var client = net.AddClient();
            var key = new SharedRecord(Name).Key;
            Assert.Equal(PutResult.Stored, await client.PutAsync(MutableItem.Sign(key.ExportSeed(), Encoding.ASCII.GetBytes(value), sequence), null));
            await using Network one = await StartAsync(net, 1), other = await StartAsync(net, 2);
            await Task.Delay(TimeSpan.FromMinutes(3), net.Scheduler.TimeProvider);
            Assert.Equal(sequence == long.MaxValue ? 0 : 1, one.Discovery.Catalog.SignedPeersCount); // the maximum cannot be superseded
            await one.SyncWithAsync(other.Local.Address);
            var sent = net.Network.Sent;
            await Task.Delay(TimeSpan.FromMinutes(3), net.Scheduler.TimeProvider);
            Assert.True(net.Network.Sent > sent);
        });
    }

    [Theory]
    [InlineData(DhtScheme.SharedRecord, null), InlineData(DhtScheme.SharedRecord, OtherKey), InlineData(DhtScheme.SlotChain, null), InlineData(DhtScheme.SlotChain, OtherKey)]
    public void Nodes_with_a_key_publish_nothing_under_the_name_alone(DhtScheme scheme, string? nextKey)
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(3);
            await using var one = await StartAsync(net, 1, scheme, static o => o with { Key = Key });
            await using var other = await StartAsync(net, 2, scheme, o => o with { Key = nextKey ?? Key, PreviousKey = nextKey is null ? null : Key });
            await UntilAsync(net, () => one.Discovery.Catalog.SignedPeersCount == 1, 30);
            await using var client = net.AddClient();
            Assert.Null(await client.GetMostRecentAsync(new SharedRecord(Name).Key.PeerId.ToByteArray()));
            Assert.Empty(await ReadSlotsAsync(net));
        });
    }

    /// <summary>As in release 0.3, the last node has the key, is listed under the name alone, and cannot find the others.</summary>
    [Fact]
    public void A_node_in_the_open_record_is_contacted_each_time_that_it_starts()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(3);
            await using var one = await StartAsync(net, 1, configure: static o => o with { Key = Key });
            await using var other = await StartAsync(net, 2, configure: static o => o with { Key = Key });
            await UntilAsync(net, () => one.Discovery.Catalog.SignedPeersCount == 1, 30);

            var (host, identity, record) = (net.Network.AddHost(), SecretKey.FromText("old"), new SharedRecord(Name));
            var entry = RecordEntry.Create(identity.PeerId, 900, 0, [new TransportAddress.Ip(new IPEndPoint(host.Address, 4433))]);
            await using var client = net.AddClient();
            Assert.Equal(PutResult.Stored, await client.PutAsync(MutableItem.Sign(record.Key.ExportSeed(), record.Write([entry]), 1), null));
            for (var start = 0; start < 2; start++)
            {
                await using (var old = await StartAsync(net, 3 + start, configure: o => o with
                {
                    Key = Key,
                    SecretKey = identity,
                    DhtNodes = [],
                    BindAddresses = [new IPEndPoint(host.Address, 4433)],
                    SocketFactory = host.OpenSocket,
                }))
                {
                    await UntilAsync(net, () => old.Discovery.Catalog.SignedPeersCount == 2, 90);
                }

                await Task.Delay(TimeSpan.FromMinutes(2), net.Scheduler.TimeProvider);
            }
        });
    }

    [Fact]
    public void Dht_bootstrap_nodes_are_empty_by_default_and_validated()
    {
        Assert.Empty(new NetworkOptions().DhtNodes);
        foreach (var wrong in (string[])["example.com", "example.com:0", "[::1]:6881", ":1", "a b:1", ""])
            Assert.Throws<Networking.MosaikConfigurationException>(() => new NetworkOptions { DhtNodes = [wrong] }.Validate());
        new NetworkOptions { DhtNodes = [.. NetworkOptions.PublicDhtNodes, "192.0.2.1:6881"] }.Validate();
    }

    private static async Task<List<PeerId>> ReadSlotsAsync(DhtTestnet net)
    {
        await using var client = net.AddClient();
        var found = new List<PeerId>();
        foreach (var slot in SlotRecord.CreateAll(Name))
        {
            if (await client.GetMostRecentAsync(slot.Key.PeerId.ToByteArray()) is { } item && slot.Read(item.Value.Span) is { } node)
                found.Add(node.Id);
        }

        return found;
    }

    private static async Task<List<PeerId>> ReadAsync(DhtTestnet net)
    {
        await using var client = net.AddClient();
        var record = new SharedRecord(Name);
        var item = await client.GetMostRecentAsync(record.Key.PeerId.ToByteArray());
        return [.. record.Read(item!.Value.Span)!.Select(static e => e.Peer)];
    }

    private static async Task<Network> StartAsync(
        DhtTestnet net, int number, DhtScheme scheme = DhtScheme.SharedRecord, Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        var host = net.Network.AddHost();
        var options = new NetworkOptions
        {
            BindAddresses = [new IPEndPoint(host.Address, 4433)],
            DhtNodes = net.Bootstrap,
            DhtScheme = scheme,
            Discovery = new DiscoveryOptions { RttProbe = RttProbe.Never },
            SocketFactory = host.OpenSocket,
            TimeProvider = net.Scheduler.TimeProvider,
            Scheduler = net.Scheduler,
            Random = net.Random($"node/{number}"),
        };
        return await ProtocolNode.StartAsync(Name, configure?.Invoke(options) ?? options);
    }

    private static async Task UntilAsync(DhtTestnet net, Func<bool> condition, int seconds)
    {
        var end = net.Scheduler.Now + TimeSpan.FromSeconds(seconds);
        while (!condition())
        {
            Assert.True(net.Scheduler.Now < end, $"not within {seconds} s");
            await Task.Delay(TimeSpan.FromMilliseconds(50), net.Scheduler.TimeProvider);
        }
    }
}
