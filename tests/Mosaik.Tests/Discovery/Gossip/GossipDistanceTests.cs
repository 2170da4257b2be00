using System.Diagnostics.Metrics;
using Mosaik.Discovery;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>On high-latency links, nodes send few redundant payloads, because gossip timers scale with the round-trip time.</summary>
public sealed class GossipDistanceTests : IMeterFactory
{
    private const int Nodes = 12;

    private readonly Meter _meter;

    public GossipDistanceTests() => _meter = new Meter(new MeterOptions("Mosaik") { Scope = this });

    public Meter Create(MeterOptions options) => _meter;

    public void Dispose() => _meter.Dispose();

    [Theory, Slow]
    [InlineData(60), InlineData(100)]
    public void A_payload_reaches_each_node_about_once(int milliseconds)
    {
        long payloads = 0, needed = 0;
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (instrument.Meter == _meter)
                    self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, labels, _) =>
        {
            if (instrument.Name == "mosaik.discovery.peers.updated")
                needed += value;
            else if (instrument.Name == "mosaik.discovery.gossip.messages" && labels is [_, { Value: "out" }, { Value: "gossip" }])
                payloads += value;
        });
        listener.Start();
        using var world = new DiscoveryWorld();
        var delay = TimeSpan.FromMilliseconds(milliseconds);
        world.Transports.Links.Default = new() { MinLatency = delay, MaxLatency = 2 * delay };
        world.Run(async () =>
        {
            var first = await StartAsync(new DiscoveryOptions());
            for (var i = 1; i < Nodes; i++)
                await StartAsync(new DiscoveryOptions { BootstrapPeers = [first.Local.Address] });
            await world.DelayAsync(TimeSpan.FromSeconds(90));
            (payloads, needed) = (0, 0);
            await world.DelayAsync(TimeSpan.FromSeconds(180));
            TestContext.Current.TestOutputHelper!.WriteLine($"{payloads} payloads, {needed} needed");
            Assert.InRange(needed, Nodes * (Nodes - 1) * 10, Nodes * (Nodes - 1) * 14); // one keep-alive in 15 s
            Assert.InRange(payloads, needed * 0.95, needed * 1.15);
        });

        Task<Network> StartAsync(DiscoveryOptions options) => world.StartAsync(options, configure: node => node with { MeterFactory = this });
    }
}
