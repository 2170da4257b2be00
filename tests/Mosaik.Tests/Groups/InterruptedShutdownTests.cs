using Mosaik.Testing;

namespace Mosaik.Tests.Groups;

/// <summary>A network outage interrupts the graceful shutdown of a voter. The nodes have no disks, and run in virtual time.</summary>
public sealed class InterruptedShutdownTests
{
    [Theory, InlineData(0), InlineData(3), InlineData(9)]
    public void A_stopping_voter_that_is_cut_off_beside_a_crashed_voter_still_hands_over_its_vote(int secondsAfterCrash)
    {
        using var world = new SimulatedWorld();
        world.Run(
            async () =>
            {
                var options = new NetworkOptions { Replicas = 3, ShutdownTimeout = TimeSpan.FromSeconds(30) };
                var voters = await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => world.StartAsync("shop", options)));
                var tables = Array.ConvertAll(voters, static node => node.Collections.Table<int, int>("orders"));
                foreach (var table in tables)
                    await table.When.Online();
                for (var i = 0; i < 2; i++)
                    await (await world.StartAsync("shop", options)).Collections.Table<int, int>("orders").When.Online();
                await tables[0].SetAsync(1, 1);
                await world.DelayAsync(TimeSpan.FromSeconds(20));
                var leader = Array.FindIndex(voters, static node => node.Monitor.Here.Groups.Any(group => group.Leader == node.Local.Id));
                var (crashed, stopping) = (voters[(leader + 1) % 3], voters[(leader + 2) % 3]);

                world.Crash(crashed);
                await world.DelayAsync(TimeSpan.FromSeconds(secondsAfterCrash));
                world.Isolate(stopping);
                var shutdown = stopping.DisposeAsync().AsTask();
                await world.DelayAsync(TimeSpan.FromSeconds(8));
                world.Heal();
                await shutdown;

                await world.DelayAsync(TimeSpan.FromSeconds(60));
                Assert.True(tables[leader].When.Online().IsMet);
                await tables[leader].SetAsync(2, 2);
            },
            TimeSpan.FromMinutes(10));
    }
}
