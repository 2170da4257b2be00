using System.Net;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol.Routers;

namespace Mosaik.Tests.Networking;

/// <summary>Tests discovery of a node's external address and NAT behavior.</summary>
public sealed class AddressFinderTests
{
    [Fact]
    public void The_external_address_is_queried_again_after_a_network_change()
    {
        using var world = new LinkWorld();
        IPEndPoint atHome = IPEndPoint.Parse("198.51.100.1:5"), elsewhere = IPEndPoint.Parse("203.0.113.1:6");
        IReadOnlyList<IPEndPoint> answers = [atHome];
        var found = new List<IPEndPoint?>();
        var finder = new AddressFinder(
            () => world.Client, static () => [], _ => Task.FromResult(answers), world.Scheduler.TimeProvider, world.Scheduler);
        world.Scheduler.Run(
            async () =>
            {
                using var stop = new CancellationTokenSource();
                var running = finder.RunAsync(all => found.Add(NatObservation.FromReports(all, [], null)?.Address), stop.Token);
                await ExpectAsync([atHome]);
                answers = [elsewhere];
                finder.OnNetworkChanged();
                await ExpectAsync([atHome, elsewhere]);
                answers = [];
                finder.OnNetworkChanged();
                await ExpectAsync([atHome, elsewhere, null]); // the old one would mislead
                stop.Cancel();
                await running;
            },
            TimeSpan.FromMinutes(1));

        async Task ExpectAsync(IPEndPoint?[] expected)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(100), world.Scheduler.TimeProvider);
            Assert.Equal(expected, found);
        }
    }

    /// <summary>
    /// Each answer is an observed address, optionally followed by "by" and the observer. The node listens on 192.168.1.2:5, and port 9 is
    /// mapped.
    /// </summary>
    [Theory]
    [InlineData("192.168.1.2:5, 127.0.0.1:5", null)]
    [InlineData("203.0.113.1:5", "203.0.113.1:5 EndpointIndependent")]
    [InlineData("203.0.113.1:6, 192.168.1.2:5 by 192.168.1.3", "203.0.113.1:6 Unknown")]
    [InlineData("203.0.113.1:6, 203.0.113.1:6 by 198.51.100.1", "203.0.113.1:6 EndpointIndependent")]
    [InlineData("203.0.113.1:5, 203.0.113.1:7 by 198.51.100.1", "203.0.113.1:5 Symmetric")]
    [InlineData("203.0.113.1:5, 203.0.113.1:9 by 198.51.100.1", "203.0.113.1:5 EndpointIndependent")]
    [InlineData("203.0.113.1:5, 192.168.1.1:5 by 203.0.113.1", "203.0.113.1:5 EndpointIndependent")] // by a hairpin
    public void Observed_addresses_reveal_the_NAT_behavior(string answers, string? expected)
    {
        var view = NatObservation.FromReports(
            [.. answers.Split(", ").Select(static a => a.Split(" by ")).Select(static a => (IPEndPoint.Parse(a[0]), a.Length > 1 ? IPAddress.Parse(a[1]) : null))],
            [IPEndPoint.Parse("192.168.1.2:5")],
            IPEndPoint.Parse("203.0.113.1:9"));
        Assert.Equal(expected, view is null ? null : $"{view.Address} {view.Behavior}");
    }
}
