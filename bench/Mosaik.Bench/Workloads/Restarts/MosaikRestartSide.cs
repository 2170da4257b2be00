using Mosaik.Storage.Protocol;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>Fills a cluster once, and kills it. Each round starts from a copy of its directories, whose logs have known sizes.</summary>
internal sealed class MosaikRestartSide : RestartSide
{
    private const int Writer = 0, WithShortLog = 1, WithLongLog = 2;
    private const int RowsPerRequest = 100_000;

    // The size of a log, as a share of its snapshot. The long log has a fifth of all rows.
    private const double ShortLogShare = 1 / 16.0, LongLogShare = 1 / 4.0;

    // A comparison of two releases has two instances of this class, which start from the same files.
    private static (int RowCount, OrdersCluster Cluster)? Filled;

    private OrdersCluster? _cluster;

    public override string Name => "mosaik";

    private OrdersCluster Cluster => _cluster ?? throw new InvalidOperationException("No round is running.");

    public override async ValueTask StopAsync()
    {
        if (Interlocked.Exchange(ref _cluster, null) is { } cluster)
            await cluster.DisposeAsync();
    }

    public override Task CloseAsync() => DeleteFilledClusterAsync();

    protected override async Task PrepareAsync()
    {
        var filled = Filled?.RowCount == RowCount ? Filled.Value.Cluster : await FillAsync(RowCount);
        _cluster = await filled.CopyAsync();
    }

    protected override async Task RestartAsync(bool killsAll)
    {
        if (killsAll)
            await MeasureStartAsync("allKilled", Writer, WithShortLog, WithLongLog);
        else
            await Cluster.StartAsync(Writer, WithShortLog);
        await MeasureCrashAsync("longLog", WithLongLog, LongLogShare);
        await MeasureCrashAsync("shortLog", WithShortLog, ShortLogShare);

        // The planned stop begins with the long log.
        await MeasureAsync("stopSeconds", () => Cluster.StopAsync(WithLongLog));
        RecordSizes("planned", WithLongLog);
        await MeasureStartAsync("planned", WithLongLog);
        foreach (var (name, value) in (await Cluster.SendAsync(WithLongLog, "serve")).Details!) // that request has details
            Figures[name] = value;

        await Cluster.KillAsync(WithLongLog);
        Cluster.Erase(WithLongLog);
        await MeasureStartAsync("empty", WithLongLog);
    }

    private static async Task DeleteFilledClusterAsync()
    {
        if (Filled is var (_, cluster))
            await cluster.DisposeAsync();
        Filled = null;
    }

    private static async Task<OrdersCluster> FillAsync(int rowCount)
    {
        await DeleteFilledClusterAsync();
        var (cluster, insertedCount) = (new OrdersCluster(), 0);
        Filled = (0, cluster); // deleted also if the fill fails
        await cluster.StartAsync(Writer, WithShortLog, WithLongLog);
        await InsertUpToAsync(rowCount / (1 + LongLogShare));
        await Task.WhenAll(cluster.SendAsync(Writer, "save"), cluster.SendAsync(WithLongLog, "save"));
        await InsertUpToAsync(rowCount / (1 + ShortLogShare));
        await cluster.SendAsync(WithShortLog, "save");
        await InsertUpToAsync(rowCount);
        await Task.WhenAll(cluster.SendAsync(WithShortLog, "sync"), cluster.SendAsync(WithLongLog, "sync"));
        await Task.Delay(2 * new JournalLimits().IdleBatchDelay); // the replicas store their commit index
        await cluster.KillAsync(Writer, WithShortLog, WithLongLog);
        Filled = (rowCount, cluster);
        return cluster;

        async Task InsertUpToAsync(double limit)
        {
            while (insertedCount < (int)limit)
            {
                var count = Math.Min(RowsPerRequest, (int)limit - insertedCount);
                await cluster.SendAsync(Writer, FormattableString.Invariant($"insert,{insertedCount},{count}"));
                insertedCount += count;
            }
        }
    }

    private async Task MeasureCrashAsync(string kind, int replica, double expectedShare)
    {
        await Cluster.KillAsync(replica);

        // A replica that has run for five minutes would have replaced its log with a snapshot.
        if (RecordSizes(kind, replica) is var share && Math.Abs((share / expectedShare) - 1) > 0.15)
            throw new InvalidOperationException(FormattableString.Invariant($"The log has {share:F3} of the snapshot's size instead of {expectedShare:F3}."));
        await MeasureStartAsync(kind, replica);
    }

    private double RecordSizes(string kind, int replica)
    {
        var (snapshot, log) = Cluster.MeasureFiles(replica);
        Figures[$"{kind}SnapshotMiB"] = snapshot;
        Figures[$"{kind}ReplayedMiB"] = log;
        return log / snapshot;
    }

    private async Task MeasureStartAsync(string kind, params int[] replicas)
    {
        await MeasureAsync($"{kind}Seconds", () => Cluster.StartAsync(replicas));
        var counts = await Task.WhenAll(replicas.Select(replica => Cluster.SendAsync(replica, "count")));
        if (!Array.TrueForAll(counts, count => count.Operations == RowCount))
            throw new InvalidOperationException("A ready replica lacks rows.");
    }
}
