using System.Net;
using Mosaik.Discovery;
using Mosaik.Testing;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Streams;

/// <summary>Real QUIC on datagrams in memory, because the in-memory transport has one queue for all connections of two nodes.</summary>
public sealed class BroadcastFairnessTests
{
    [Fact]
    public void A_large_message_does_not_block_another_broadcast_to_the_same_peer()
    {
        using var world = new DiscoveryWorld(1);
        using var datagrams = new InMemoryDatagramNetwork(world.Scheduler.TimeProvider, new SimulationRandom(1).Stream("datagrams"));
        world.Run(async () =>
        {
            var sender = await StartAsync(datagrams.AddHost(), new DiscoveryOptions());
            var listener = await StartAsync(datagrams.AddHost(), new DiscoveryOptions { BootstrapPeers = [sender.Local.Address] });
            var (bulk, talk) = (sender.Streams.Broadcast<byte[]>("bulk"), sender.Streams.Broadcast<byte[]>("talk"));
            var large = listener.Streams.Broadcast<byte[]>("bulk").FirstAsync().AsTask();
            var small = listener.Streams.Broadcast<byte[]>("talk").FirstAsync().AsTask();
            await bulk.WaitForListenersAsync(1);
            await talk.WaitForListenersAsync(1);

            datagrams.Links.Default = new LinkConditions { Bandwidth = 1_000_000 };
            await bulk.SendAsync(new byte[5_000_000]);
            await world.DelayAsync(TimeSpan.FromSeconds(1));
            await talk.SendAsync([7]);
            await world.DelayAsync(TimeSpan.FromSeconds(1));
            Assert.Equal((true, false), (small.IsCompleted, large.IsCompleted));
            Assert.Equal((1, 5_000_000), ((await small).Datum.Length, (await large).Datum.Length));
        });

        Task<Network> StartAsync(InMemoryHost host, DiscoveryOptions options) => world.StartAsync(
            options, configure: o => o with { TransportFactory = null, SocketFactory = host.OpenSocket, BindAddresses = [new IPEndPoint(host.Address, 4433)] });
    }
}
