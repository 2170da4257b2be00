using Mosaik.Collections;
using Mosaik.Groups;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Only one of three voters has a disk, so the other two are a quorum.</summary>
public sealed class MixedDiskTests : IDisposable
{
    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Theory, InlineData(0), InlineData(1), InlineData(2)]
    public void A_write_is_acknowledged_only_after_the_flush(int writer) => _stored.Run(async () =>
    {
        var hosts = await StartAsync();
        _stored.Latency = 0.2;
        var startedAt = _stored.World.Now;
        await Open(hosts[writer]).SetAsync(-1, -1);
        Assert.True(_stored.World.Now - startedAt >= TimeSpan.FromSeconds(0.2));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_write_waits_until_the_disk_returns_or_is_replaced(bool isReplaced) => _stored.Run(async () =>
    {
        var hosts = await StartAsync();
        await _stored.CutPowerAsync(hosts[0]);
        await _stored.World.DelayAsync(10);
        var map = Open(hosts[1]);
        Assert.Equal(0, (await map.GetAsync(0)).Value);
        var write = map.SetAsync(-1, -1).AsTask();
        await _stored.World.DelayAsync(2);
        Assert.False(write.IsCompleted);

        hosts[0].Disk = isReplaced ? _stored.NewDisk() : hosts[0].Disk;
        await _stored.StartAsync(hosts[0]);
        Open(hosts[0]);
        await write;
        await _stored.World.UntilAsync(() => Array.TrueForAll(hosts, static host => host.Node.Groups.Drivers[0].Status.Current.Core.IsVoterSetComplete), 60, "all replicas are voters");
        Assert.Equal(-1, (await Open(hosts[0]).GetAsync(-1)).Value);
    });

    // The log keeps few entries, so a new member needs a snapshot.
    private static Map<int, int> Open(Host host) => host.Node.Collections.Map<int, int>("keys", new() { Safety = Safety.Majority(3), Sync = new() { RetainedWrites = 5 } });

    private async Task<Host[]> StartAsync()
    {
        var hosts = await _stored.StartAsync(3);
        foreach (var host in hosts[1..])
        {
            await _stored.StopAsync(host);
            host.Disk = null;
            await _stored.StartAsync(host);
        }

        var maps = Array.ConvertAll(hosts, Open);
        for (var key = 0; key < 50; key++)
            await maps[0].SetAsync(key, key);
        await _stored.World.DelayAsync(5);
        return hosts;
    }
}
