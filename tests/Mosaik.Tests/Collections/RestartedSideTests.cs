using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Collections;

/// <summary>One member restarts during a partition, and then cannot merge. The other members yield only if they lose no write by that.</summary>
public sealed class RestartedSideTests : IDisposable
{
    private const int Writes = 60; // enough for a snapshot on disk

    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void The_larger_side_keeps_its_register() => _stored.Run(async () =>
    {
        var value = 100;
        var registers = await ForkAsync(
            static node => node.Collections.Register<int>("value"), async register => await register.WriteAsync(value++),
            static async register => await register.WriteAsync(2));
        foreach (var register in registers)
            Assert.Equal(2, (await register.GetAsync()).Value);
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void The_larger_side_keeps_its_removals_from_a_list_and_merges_its_appends(bool removes) => _stored.Run(async () =>
    {
        var lists = await ForkAsync(
            static node => node.Collections.Vec<int>("list"), static async list => await list.PushBackAsync(list.Count),
            async list => await (removes ? list.PopFrontAsync() : list.PushBackAsync(-1)));
        if (removes)
            Assert.All(lists, static list => Assert.DoesNotContain(0, list));
        else
            Assert.All(lists, static list => Assert.Equal([.. Enumerable.Range(0, Writes + 1), -1], list.ToArray()));
    });

    private async Task<T[]> ForkAsync<T>(Func<Network, T> open, Func<T, Task> write, Func<T, Task> writeOnLargerSide)
    {
        var (world, hosts) = (_stored.World, await _stored.StartAsync(3));
        var handles = Array.ConvertAll(hosts, host => open(host.Node));
        await world.DelayAsync(30);
        await write(handles[1]);
        await world.DelayAsync(30);
        world.Partition([hosts[0].Node], [hosts[1].Node, hosts[2].Node]);
        await world.DelayAsync(30);
        await writeOnLargerSide(handles[1]);
        for (var i = 0; i < Writes; i++)
        {
            await write(handles[0]);
            await world.DelayAsync(1);
        }

        await _stored.StopAsync(hosts[0]);
        world.Transports.Links.Heal();
        await _stored.StartAsync(hosts[0]);
        handles[0] = open(hosts[0].Node);
        await world.DelayAsync(60);
        return handles;
    }
}
