using Mosaik.Collections;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Tests.Monitoring;

namespace Mosaik.Tests.Tables;

/// <summary>Replicas with disks, on which a test deploys releases of the <see cref="OrderShop"/>.</summary>
internal sealed class OrderCluster : IDisposable
{
    public WatchedShop Nodes { get; } = new(seed: 1);

    public OrderShop[] Shops { get; private set; } = [];

    public Network this[int index] => Nodes[$"n{index}"];

    public void Dispose() => Nodes.Dispose();

    public async Task<OrderShop> InstallAsync(int replicas, string table, TableOptions? options = null)
    {
        Shops = new OrderShop[replicas];
        for (var i = 0; i < replicas; i++)
        {
            var node = await Nodes.StartAsync($"n{i}", hasDisk: true, configure: settings => settings with { Replicas = replicas });
            Shops[i] = node.Collections.Database("main", schema => new OrderShop(schema, table, options));
        }

        foreach (var shop in Shops)
            await shop.When.Online();
        return Shops[0];
    }

    /// <summary>Restarts one replica with a release, and gives it time to become ready.</summary>
    public async Task<OrderShop> ReplaceAsync(int index, string table, TableOptions? options = null, CollectionOptions? databaseOptions = null)
    {
        await this[index].DisposeAsync();
        var node = await Nodes.RestartAsync($"n{index}");
        Shops[index] = node.Collections.Database("main", schema => new OrderShop(schema, table, options), databaseOptions);
        await Nodes.DelayAsync(8);
        return Shops[index];
    }

    public async Task<OrderShop> DeployAsync(string table, TableOptions? options = null, CollectionOptions? databaseOptions = null)
    {
        for (var i = 0; i < Shops.Length; i++)
        {
            await ReplaceAsync(i, table, options, databaseOptions);
            Assert.True(this[i].CheckReadiness().IsReady, $"{this[i].CheckReadiness()}");
        }

        await Shops[0].When.Online();
        return Shops[0];
    }

    public async Task AssertRefusedAsync(int index, string text)
    {
        var readiness = this[index].CheckReadiness();
        Assert.False(readiness.IsReady);
        Assert.Contains(text, string.Join(' ', readiness.Reasons), StringComparison.Ordinal);
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await Shops[index].Orders.GetAsync(1));
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }

    /// <summary>Returns the problems and notices that <c>mosaik status</c> prints. None of them may advise a drop.</summary>
    public async Task<Problem[]> ReadStatusWithoutAdviceToDropAsync()
    {
        var health = (await Nodes.WatchAsync()).Health;
        await Nodes.Watcher.DisposeAsync();
        await Nodes["laptop"].DisposeAsync();
        Problem[] problems = [.. health.Problems, .. health.Notices];
        Assert.DoesNotContain(problems, static problem => problem.Fix.Contains("drop", StringComparison.Ordinal));
        return problems;
    }

    /// <summary>Drops a table as the CLI does, while the only replica runs no release.</summary>
    public async Task DropAsync(string table)
    {
        await using var database = this[0].Collections.OpenRawDatabase("main", options: null);
        await Shops[0].DisposeAsync();
        var entry = Assert.Single(database.ReadState().Catalog.Tables, entry => entry.Name == table);
        Assert.True(await database.DropAsync([entry.Id], CancellationToken.None));
    }
}
