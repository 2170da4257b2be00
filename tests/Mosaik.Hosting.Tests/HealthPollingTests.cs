using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>The background health evaluation in a cluster that has more members than a node may poll.</summary>
public sealed class HealthPollingTests
{
    [Fact]
    public void Every_member_is_polled_by_the_same_number_of_peers()
    {
        using var world = new SimulatedWorld(1);
        world.Run(async () =>
        {
            var watchers = new List<Watcher>();
            for (var i = 0; i < 6; i++)
            {
                var node = await world.StartAsync("shop");
                node.Collections.Map<int, int>("stock");
                watchers.Add(node.Monitor.CreateWatcher(new WatchSettings { PollsOnlyMembers = true, ProbesPeers = false, MaxPolledNodes = 2 }));
                await world.DelayAsync(TimeSpan.FromSeconds(4));
            }

            var polled = watchers.SelectMany(static watcher => watcher.Overview.Nodes).Where(static node => node.State == NodeState.Up);
            Assert.Equal([2, 2, 2, 2, 2, 2], polled.CountBy(static node => node.Id).Select(static count => count.Value));
            Assert.All(watchers, static watcher => Assert.Empty(watcher.Overview.Health.Problems));
        });
    }
}
