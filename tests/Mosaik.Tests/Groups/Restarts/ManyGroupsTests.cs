using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Storage.Driver;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A node that opens hundreds of groups at once.</summary>
public sealed class ManyGroupsTests
{
    [Fact]
    public async Task A_write_does_not_wait_behind_the_groups_that_are_being_opened()
    {
        const int Groups = 100;
        var workers = new DiskWorkers(TaskScheduler.Default, null);
        using var disk = new ManualResetEventSlim();
        var opened = Enumerable.Range(0, Groups).Select(_ =>
        {
            var done = new TaskCompletionSource();
            workers.Start(new DiskJob(disk.Wait) { OpensGroup = true }, _ => done.SetResult());
            return done.Task;
        }).ToArray();

        await workers.RunAsync(static () => { });
        Assert.Equal(Groups - 4, workers.QueuedOpenCount);
        disk.Set();
        await Task.WhenAll(opened);
        Assert.Equal(0, workers.QueuedOpenCount);
        workers.Close();
    }

    [Fact, Slow]
    public void The_progress_of_many_groups_is_announced_in_a_few_peer_entries()
    {
        const int Maps = 150;
        using var world = new GroupWorld();
        world.Run(async () =>
        {
            var nodes = await world.StartManyAsync(3);
            await world.DiscoverAsync(nodes);
            var options = new CollectionOptions { Safety = Safety.Majority(3) };
            var maps = nodes.SelectMany(node => Enumerable.Range(0, Maps).Select(i => node.Collections.Map<int, int>($"m{i}", options))).ToArray();
            var (local, changes) = (nodes[0].Discovery.Driver.Local, 0);
            local.Changed += () => changes++;
            await world.UntilAsync(() => maps.All(static map => map.When.Online().IsMet), 60, "all maps are online");
            await world.DelayAsync(1);
            Assert.InRange(changes, 1, Maps / 5);
            Assert.All(maps[..Maps], map => Assert.All(
                nodes[1].Groups.Context.Definitions.PeerDefinitionCache.Find(nodes[0].Groups.Context.Definitions.Find(map.GroupId)!.Context.Definition, includeInferred: false),
                static sighting => Assert.True(sighting.HasFlags(Mosaik.Groups.Protocol.Definitions.GroupStateFlags.Bootstrapped))));
        });
    }
}
