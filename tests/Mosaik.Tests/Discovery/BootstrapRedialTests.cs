using System.Net;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests nodes whose only bootstrap peer starts after them.</summary>
public sealed class BootstrapRedialTests
{
    private const int DatagramsBeforeAnyAnswer = 10;

    private static readonly double[] HandshakeSendTimes = [0, 1, 3, 7];

    [Theory]
    [InlineData(1.2), InlineData(3.2), InlineData(4.9), InlineData(6.5), InlineData(7.2), InlineData(8.7)]
    public void A_late_bootstrap_peer_is_found_within_about_a_second(double lateness)
    {
        using var world = new DiscoveryWorld();
        var key = SecretKey.FromText("way in");
        var endPoint = new IPEndPoint(IPAddress.Parse("10.7.7.7"), 7000);
        var options = DiscoveryWorld.Quiet with
        {
            BootstrapPeers = [new EndpointAddress(key.PeerId, new TransportAddress.Ip(endPoint))],
        };
        world.Run(async () =>
        {
            Network[] early = [await world.StartAsync(options), await world.StartAsync(options), await world.StartAsync(options)];
            await world.DelayAsync(TimeSpan.FromSeconds(lateness));
            var late = await world.StartAsync(key: key, configure: o => o with { BindAddresses = [endPoint] });
            await world.UntilAsync(
                () => early.Append(late).All(static n => n.Discovery.Catalog.SignedPeersCount == 3),
                TimeSpan.FromSeconds(1.5),
                "all know all");
        });
    }

    [Fact]
    public void Redials_are_about_a_second_apart_and_within_the_datagram_limit()
    {
        var random = new SimulationRandom(1);
        for (var i = 0; i < 1000; i++)
        {
            double[] redials = [.. BootstrapRedials.CreateSchedule(random).Select(static t => t.TotalSeconds)];
            Assert.Equal(redials.Order(), redials);
            double[] all = [.. HandshakeSendTimes.Concat(redials).Order()];
            Assert.Equal(DatagramsBeforeAnyAnswer, all.Length);
            Assert.All(all.Zip(all.Skip(1)), static pair => Assert.InRange(pair.Second - pair.First, 0.75, 1.25));
        }
    }
}
