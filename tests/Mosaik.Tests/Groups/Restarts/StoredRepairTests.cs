using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A repair lasts through a restart, although the log would lead to another state.</summary>
public sealed class StoredRepairTests : IDisposable
{
    private readonly StoredWorld _stored = new() { Limits = new() };

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void The_source_of_a_repair_keeps_its_state_too() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var groups = await JoinAsync(hosts, error: 100);
        await groups[0].ExecuteAsync(1);
        foreach (var group in groups)
        {
            await _stored.World.DelayAsync(10);
            Assert.Null(await group.Driver.RepairAsync(hosts[1].Node.Local.Id));
        }

        await _stored.CutPowerAsync(hosts);
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        foreach (var group in await JoinAsync(hosts, error: 0))
            Assert.Equal(101, (await group.QueryAsync(default)).Result);
    });

    private async Task<Group<long, Unit, long>[]> JoinAsync(StoredWorld.Host[] hosts, long error)
    {
        var groups = hosts.Select((host, i) => host.Node.Groups.Join(StoredWorld.Key, new TypedTally { State = i * error }, GroupOptions.Replicas(3))).ToArray();
        await _stored.World.DelayAsync(60);
        return groups;
    }
}
