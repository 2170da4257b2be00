using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Backups;

/// <summary>A replica with an empty disk learns from the backup that a group's definition has changed.</summary>
public sealed class ChangedDefinitionBackupTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new();

    private NetworkOptions Options => new() { Replicas = 1, Backup = new Uri(_store.FullName).AbsoluteUri };

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
    }

    [Theory]
    [InlineData(false, "other options"), InlineData(true, "another Signature")]
    public void A_restore_does_not_start_a_changed_group_empty(bool changesSignature, string reason) => _world.Run(async () =>
    {
        var options = changesSignature ? new GroupOptions { IsHosted = true, Name = "tally" } : new GroupOptions();
        var node = await _world.StartAsync("shop", Options);
        var group = node.Groups.Join(StoredWorld.Key, new Tally(), options);
        await group.When.Online();
        await group.ExecuteAsync(10);
        await WaitAsync();
        await node.DisposeAsync();

        node = await _world.StartAsync("shop", Options with { RestoreFrom = Options.Backup, Policy = new() { IsStrict = changesSignature } });
        var changed = node.Groups.Join(StoredWorld.Key, new Tally(changesSignature ? "v2" : "v1"), options with { RepeatableCalls = !changesSignature });
        await WaitAsync();
        Assert.False(changed.IsOnline);
        Assert.Contains(reason, changed.MissingVoters, StringComparison.Ordinal);

        // A program that opens both leaves nothing behind.
        group = node.Groups.Join(StoredWorld.Key, new Tally(), options);
        await WaitAsync();
        Assert.Equal((10, true), ((await group.QueryAsync(default)).Result, changed.IsOnline));
    });

    [Theory]
    [InlineData(null, true), InlineData("old", true), InlineData("old", false)]
    public void A_new_replica_of_a_known_cluster_does_not_start_empty_with_another_secret(string? before, bool hasClusterId) => _world.Run(async () =>
    {
        var blue = await _world.StartAsync("shop", Options);
        await Open(blue, "other", secret: null).SetAsync(1, 1);
        await Open(blue, "orders", before).SetAsync(1, 1);
        await WaitAsync();

        var clusterId = hasClusterId ? $"{blue.Groups.Context.Cluster.GetKnownIds()[0]}" : null;
        var green = await _world.StartAsync("shop", Options with { ClusterId = clusterId });
        Open(green, "other", secret: null);
        var orders = Open(green, "orders", "new");
        await WaitAsync();
        Assert.Equal(!hasClusterId, orders.When.Online().IsMet);
        if (hasClusterId)
            Assert.Contains("another Secret", orders.MissingVoters, StringComparison.Ordinal);

        // An application with a secret per tenant opens both.
        Open(green, "orders", before);
        await WaitAsync();
        Assert.True(orders.When.Online().IsMet);
    });

    private static Map<int, int> Open(Network node, string name, string? secret) =>
        node.Collections.Map<int, int>(name, new() { Secret = secret is null ? default(UniqueId?) : UniqueId.From(secret) });

    private Task WaitAsync() => _world.DelayAsync(TimeSpan.FromSeconds(90));
}
