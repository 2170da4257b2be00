using Mosaik.Groups;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>The backup has the snapshot of a leader whose state was wrong. A restore must not undo the repair of that state.</summary>
public sealed class RepairedBackupTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new();

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
    }

    [Fact]
    public void A_restore_has_the_repaired_state() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Replicas = 3, Backup = new Uri(_store.FullName).AbsoluteUri };
        var members = await StartAsync(options, initialStates: [100, 200, 300]);
        await members[0].Group.ExecuteAsync(1);
        await WaitAsync();
        var source = members.First(static member => !member.Group.IsLeader);
        var expected = (await source.Group.QueryAsync(default)).Result;
        foreach (var (_, group) in members.Except([source]))
        {
            Assert.Null(await group.Driver.RepairAsync(source.Node.Local.Id));
            await WaitAsync();
        }

        Assert.Equal(3, (await members.Single(static member => member.Group.IsLeader).Group.Driver.VerifyAsync())?.Agreeing.Length);
        await WaitAsync();
        members.ForEach(member => _world.Crash(member.Node));

        members = await StartAsync(options.Restoring(), initialStates: [0, 0, 0]);
        Assert.Equal(expected, (await members[0].Group.QueryAsync(default, Consistency.Strong)).Result);
    });

    private async Task<List<(Network Node, Group<long, Unit, long> Group)>> StartAsync(NetworkOptions options, long[] initialStates)
    {
        List<(Network, Group<long, Unit, long>)> members = [];
        foreach (var state in initialStates)
        {
            var node = await _world.StartAsync("shop", options);
            members.Add((node, node.Groups.Join(StoredWorld.Key, new TypedTally { State = state })));
        }

        await WaitAsync();
        return members;
    }

    private Task WaitAsync() => _world.DelayAsync(TimeSpan.FromSeconds(90));
}
