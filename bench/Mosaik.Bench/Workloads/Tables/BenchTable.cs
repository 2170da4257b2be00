using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>
/// A replica of a persistent table with JSON values. The last replica generates the load and is a follower, so that writes cross the
/// network as etcd's do.
/// </summary>
internal sealed record BenchTable(DiskFolder Folder, Network Network, Table<string, string> Table, bool HasCallers) : IAsyncDisposable
{
    public static string Value { get; } = new('v', 64);

    public static async Task<BenchTable> OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all, bool backsUp = false)
    {
        var (folder, hasCallers) = (new DiskFolder(), localEndPoint.Equals(all[^1]));

        // Only the leader uploads, so a separate destination for each replica costs the same, and is deleted with the replica's folder.
        if (backsUp)
            await File.WriteAllTextAsync(Path.Combine(folder.Path, "mosaik-backup"), ""); // marks the backup's volume
        var network = await BenchGroup.StartNodeAsync(localEndPoint, Path.Combine(folder.Path, "data"), backsUp ? new Uri(Path.Combine(folder.Path, "backup")).AbsoluteUri : null);
        var table = network.Collections.Table<string, string>("bench", new CollectionOptions { Safety = Safety.Majority(all.Length) });
        await BenchGroup.SyncWithPeersAsync(network, all.Where(other => !other.Equals(localEndPoint)));
        await table.SharedInstance.Group.When.RosterComplete();
        if (hasCallers)
            await table.SharedInstance.Group.StepDownAsync();
        return new BenchTable(folder, network, table, hasCallers);
    }

    public async Task FillAsync(int rows, Func<RowLifetime> lifetime)
    {
        foreach (var chunk in Enumerable.Range(0, rows).Chunk(2000))
            await Table.TransactAsync(transaction => Array.ForEach(chunk, row => transaction.Set(TableKeys.At(row), Value, lifetime())));
    }

    public async ValueTask DisposeAsync()
    {
        await Network.DisposeAsync();
        Folder.Dispose();
    }
}
