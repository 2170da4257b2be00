using Mosaik.Testing;

namespace Mosaik.Tests.Collections;

/// <summary>Two members bootstrap a collection separately, make the same number of writes, and then connect.</summary>
public sealed class SeparateBootstrapTests
{
    [Theory]
    [InlineData(1UL), InlineData(2UL), InlineData(3UL), InlineData(4UL), InlineData(5UL)]
    public void They_converge_and_keep_accepting_writes(ulong seed)
    {
        using var world = new SimulatedWorld(seed);
        world.Run(async () =>
        {
            Network one = await world.StartAsync("room"), other = await world.StartAsync("room");
            world.Isolate(other);
            var (first, second) = (one.Collections.Map<string, int>("users"), other.Collections.Map<string, int>("users"));
            await first.When.Online();
            await second.When.Online();
            await first.SetAsync("ann", 1);
            await second.SetAsync("bob", 1);

            world.Heal();
            await world.DelayAsync(TimeSpan.FromMinutes(2));
            await first.When.Online();
            await second.When.Reaches(await first.SetAsync("carl", 1));
            Assert.Equal(["ann", "bob", "carl"], first.Keys.Order());
            Assert.Equal(first, second);
        });
    }
}
