using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A migration of a group that has filled the memory quota.</summary>
public sealed class FullMigrationTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_source_stays_writable_until_both_states_fit() => _world.Run(async () =>
    {
        List<Network> nodes = [];
        for (var i = 0; i < 3; i++)
            nodes.Add(await _world.StartAsync("shop", new() { Replicas = 3, MemoryQuota = "4MiB" }));
        var sources = nodes.ConvertAll(static node => node.Groups.Join(StoredWorld.Key, new Text("v1")));
        var tables = nodes.ConvertAll(static node => node.Collections.Table<int, int>("rows"));
        await tables[0].SetAsync(1, 1);
        await sources[0].ExecuteAsync(2_000_000, new CallOptions());
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        await Assert.ThrowsAsync<QuotaExceededException>(() => tables[0].SetAsync(2, 2).AsTask());

        var options = new GroupOptions { Migration = GroupMigration.From(static () => new Text("v1"), static (Text old) => old.State) };
        var targets = nodes.ConvertAll(node => node.Groups.Join(StoredWorld.Key, new Text("v2"), options));
        await _world.DelayAsync(TimeSpan.FromSeconds(60));
        Assert.All(nodes, static node => Assert.False(node.CheckReadiness().IsReady));
        Assert.Contains("needs both states", targets[0].When.Online().WaitReason, StringComparison.Ordinal);

        await sources[0].ExecuteAsync(10);
        await _world.DelayAsync(TimeSpan.FromSeconds(60));
        Assert.All(targets, static target => Assert.True(target.IsOnline, target.When.Online().WaitReason));
        Assert.Equal(10, (await targets[2].QueryAsync(default)).Result);
    });

    private sealed class Text(string signature) : IStateMachine<int, Unit, int>, ISnapshotable<string>
    {
        public string State { get; set; } = "";

        public UniqueId Signature => UniqueId.From(signature);

        public void Apply(int command, in ApplyContext context) => State = new string('x', command);

        public int Query(Unit query) => State.Length;
    }
}
