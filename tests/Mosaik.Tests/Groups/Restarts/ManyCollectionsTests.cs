using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A peer entry lists all groups of its node, so nothing may send it once per group.</summary>
public sealed class ManyCollectionsTests
{
    private const int SyncedEvent = 2006;

    // Both numbers make the peer entries too large for gossip. The pause stands for the time that a real host needs to open a collection.
    [Theory, Slow, InlineData(0.0), InlineData(0.003)]
    public void Opening_collections_costs_traffic_in_proportion_to_their_number(double pauseSeconds)
    {
        var (few, many) = (Measure(150, pauseSeconds), Measure(600, pauseSeconds));
        Assert.True(many.Bytes <= 6 * few.Bytes && many.Syncs <= 2 * few.Syncs, $"150 collections need {few}, and 600 need {many}");
    }

    private static (long Bytes, int Syncs) Measure(int count, double pauseSeconds)
    {
        using var world = new StoredWorld();
        (long, int) result = default;
        world.Run(async () =>
        {
            var hosts = await world.StartAsync(3);
            List<Map<int, int>> maps = [];
            for (var i = 0; i < count; i++)
            {
                foreach (var host in hosts)
                    maps.Add(host.Node.Collections.Map<int, int>($"map {i}", new() { Safety = Safety.Majority(3) }));
                if (pauseSeconds > 0)
                    await world.World.DelayAsync(pauseSeconds);
            }

            foreach (var map in maps)
                await map.When.Online();
            await world.World.DelayAsync(3);
            result = (world.World.Transports.SentBytes, hosts.Sum(static host => host.Log.Lines.Count(static line => line.Id == SyncedEvent)));
        });
        return result;
    }
}
