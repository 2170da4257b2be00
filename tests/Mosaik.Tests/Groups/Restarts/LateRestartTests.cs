using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>
/// Without a quorum, flushes are delayed, so after a power failure one disk can have a committed entry that the others lack. If that member
/// returns late, its former peers are the other side, and must not count for its own.
/// </summary>
public sealed class LateRestartTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData(2, false), InlineData(3, false), InlineData(5, false), InlineData(2, true), InlineData(3, true)]
    public void The_late_member_does_not_roll_back_the_running_members(int count, bool leadsAloneFirst) => _stored.Run(async () =>
    {
        var (world, hosts) = (_stored.World, await _stored.StartAsync(count));
        var groups = Array.ConvertAll(hosts, Join);
        await WriteAsync(1);
        var flushedDisks = Array.ConvertAll(hosts, host => _stored.Copy(host.Disk!)); // every host has a disk
        await WriteAsync(10);
        await _stored.CutPowerAsync(hosts);
        for (var i = 1; i < count; i++)
        {
            hosts[i].Disk = flushedDisks[i];
            await _stored.StartAsync(hosts[i]);
            groups[i] = Join(hosts[i]);
        }

        await WriteAsync(50);
        await WriteAsync(50); // between sides of equal size, the logs decide
        await _stored.StartAsync(hosts[0]);
        if (leadsAloneFirst)
            world.Partition([hosts[0].Node], hosts[1..].Select(static host => host.Node));
        groups[0] = Join(hosts[0]);
        await world.DelayAsync(60);
        world.Transports.Links.Heal();
        await world.DelayAsync(90);

        foreach (var group in groups)
            Assert.Equal(101, (await group.QueryAsync(default)).Result);

        async Task WriteAsync(long amount)
        {
            await world.DelayAsync(60);
            await groups[1].ExecuteAsync(amount, new CallOptions());
            await world.DelayAsync(20);
        }
    });

    private static Group<long, Unit, long> Join(StoredWorld.Host host) => host.Node.Groups.Join(StoredWorld.Key, new Tally());
}
